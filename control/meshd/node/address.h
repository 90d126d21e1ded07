/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: this machine's addresses and links. */
#pragma once

#include <stdint.h>

#include "base/core/err.h"

/*
 * "eth0", "10.0.0.1", "10.0.0.1:2377" or "[fd00::1]:2377" to address and port (def without one). local: must be this
 * machine's.
 */
[[nodiscard]] int address_resolve(const char *text, uint16_t def, bool local, char addr[64], uint16_t *port,
                                  struct mesh_err *err);
/*
 * As address_resolve, for an address that other nodes are told: this machine's, or an IPv4 address that a router may
 * translate to it. An address of a network that the machine is on is a neighbour's.
 */
[[nodiscard]] int address_resolve_announced(const char *text, uint16_t def, char addr[64], uint16_t *port,
                                            struct mesh_err *err);
/* The address that this machine has towards far. False: there is no route. */
bool address_towards(const char *far, char addr[64]);
/* Does this machine have the address now? */
bool address_is_local(const char *addr);
/* False for 0.0.0.0, loopback, and the addresses that a machine gives itself while DHCP does not answer. */
bool address_is_usable(const char *addr);
/* The first IPv4 or IPv6 address of a link that other nodes can use; name NULL: of any link but loopback. */
bool address_on_link(const char *name, bool v4, char addr[64]);
/* The name of the link that has the address, or NULL. */
char *address_link_dup(const char *addr);
/* "0.0.0.0" or "::" */
bool address_is_any(const char *addr);
/* The source address of the default route, else the first address of a link that is up. */
[[nodiscard]] int address_default(char addr[64], struct mesh_err *err);
