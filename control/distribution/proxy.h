/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads NO_PROXY as Docker's engine and other programs in Go do. Pure. */
#pragma once

/*
 * Is the server reached without a proxy? That holds for "localhost", for addresses of the loopback, and for what the list
 * no_proxy (nullable) names: "*", a network ("10.0.0.0/8"), an address, a domain with its subdomains ("example.com"), or
 * subdomains alone (".example.com", "*.example.com"). Addresses and domains may have a port. An IPv6 address in host
 * may have brackets.
 */
bool proxy_bypassed(const char *no_proxy, const char *host, const char *port);
