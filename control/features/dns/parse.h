/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   checks the names, domains and addresses of requests, and gives each its one spelling. Pure.
 * Errors: MESH_E_INVALID. A text may be NULL.
 */
#pragma once

#include "dataplane/state/dns.h"

/* Writes the name in lower case, and without its last dot. */
[[nodiscard]] int dns_parse_name(const char *text, char out[DP_NAME_SIZE], struct mesh_err *err);
/* Adds the domain, or for a range such as 10.8.0.0/16 the domains of its reverse lookups. */
[[nodiscard]] int dns_parse_domains(const char *text, struct str_list *out, struct mesh_err *err);
/* False: it is no single address. */
bool dns_parse_address(const char *text, char out[IP_ADDR_TEXT_MAX]);
/* Adds "10.8.0.1" or "10.8.0.1#5353", unless the list has it. */
[[nodiscard]] int dns_parse_server(const char *text, struct str_list *out, struct mesh_err *err);
