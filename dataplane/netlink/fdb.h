/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   VXLAN devices over IPv4 that find a frame's tunnel by its MAC address, in their forwarding database.
 * Errors: -errno. To set an entry that is there, or to delete one that is not, is no error.
 */
#pragma once

#include "base/net/ip_addr.h"
#include "dataplane/netlink/rtnl.h"

struct fdb_device {
	const char *name;
	uint8_t mac[6];
	uint32_t vni;
	uint16_t port;         /* that it listens on */
	uint16_t sources[2];   /* the range of its source ports */
	struct ip_addr source; /* of outer headers; none: the kernel chooses */
};
/* The new device is down, learns nothing, and sends without a checksum. */
[[nodiscard]] int fdb_device_add(struct mnl_socket *s, const struct fdb_device *d);

struct fdb_remote {
	struct ip_addr node;
	uint32_t vni; /* 0: the device's */
	uint32_t port;
};
/* With to NULL, the entry is deleted. */
[[nodiscard]] int fdb_set(struct mnl_socket *s, int ifindex, const uint8_t mac[6], const struct fdb_remote *to);
/* Returns the number of the device's entries. */
[[nodiscard]] int fdb_count(struct mnl_socket *s, int ifindex);
