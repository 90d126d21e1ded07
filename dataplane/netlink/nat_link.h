/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the kernel's objects for paths through NAT: a VXLAN device, the places of its
 *         MAC addresses, a routing table, and the rules that lead there.
 * Errors: -errno. To set what is there, or to delete what is not, is no error.
 */
#pragma once

#include "base/net/ip_addr.h"

struct nat_link;
[[nodiscard]] int nat_link_open(struct nat_link **out);
void nat_link_close(struct nat_link *l);

struct nat_device {
	const char *name;
	uint8_t mac[6];
	uint32_t vni;
	uint16_t port;
	struct ip_addr source; /* of outer headers; none: the kernel chooses */
};
/*
 * Down. It sends without a checksum, from port or from the one before: no range of source ports means a single port to
 * all versions of Linux.
 */
[[nodiscard]] int nat_link_add(struct nat_link *l, const struct nat_device *d);
/* Makes the device copy DSCP to its outer header, also one that is in use. */
[[nodiscard]] int nat_link_inherit_dscp(struct nat_link *l, int ifindex);

/* Frames to mac go to this address and port. to NULL: nowhere. */
[[nodiscard]] int nat_link_place(struct nat_link *l, int ifindex, const uint8_t mac[6], const struct ip_addr *to,
                                 uint16_t port);
/* Packets to node go to mac. NULL: nowhere. */
[[nodiscard]] int nat_link_neighbour(struct nat_link *l, int ifindex, const struct ip_addr *node, const uint8_t *mac);
/* A route of the table. source NULL: it is deleted. */
[[nodiscard]] int nat_link_route(struct nat_link *l, int ifindex, const struct ip_addr *to, unsigned prefix,
                                 const struct ip_addr *source);

/* Chooses the table for packets from or to a range, or else for those of this host to ports of a protocol. */
struct nat_rule {
	struct ip_addr range;
	uint8_t from_prefix, to_prefix;
	uint8_t protocol;
	uint16_t first_port, last_port;
};
[[nodiscard]] int nat_link_rule(struct nat_link *l, const struct nat_rule *r);
/* Deletes all rules that choose the table. */
void nat_link_no_rules(struct nat_link *l);
