/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the entry of mesh.allow.to that would let a service call a host by its name. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct inquiry;

/*
 * Returns "dns:NAME:PORT", or without a port "dns:NAME". NULL: host, which a node has sent, is NULL or no host name, or
 * no name opens that address.
 */
const char *why_host_entry(struct inquiry *q, const char *host, const char *addr, uint16_t port);
/* The same for a place such as "192.0.2.7:443", "[2001:db8::7]:443", or an address alone. */
const char *why_host_entry_at(struct inquiry *q, const char *host, const char *place);
/* Returns whether the label's value has that entry, or the same one for all ports. entry may be NULL. */
bool why_has_entry(const char *value, const char *entry);
