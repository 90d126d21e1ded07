/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the nftables table around the NAT device, as text. It lets only nodes send through the device, and only to the
 *       ports between nodes. Pure.
 */
#pragma once

#include "dataplane/parts/nat/paths.h"

struct filter {
	const char *table, *device;
	const char *mark;      /* begins the names of tasks' devices */
	uint16_t port;         /* of the NAT device */
	uint16_t vxlan_port;   /* WireGuard's ports follow from it */
	uint16_t node_port;    /* TCP */
	uint32_t self, source; /* they differ where a router translates this node's address */
};

/* Collects the elements of the table's sets, as keys. */
void filter_elements(const struct paths *p, struct map *out);
/* Removes the table, if it is there. */
void filter_remove_text(const char *table, struct buf *out);
/* Replaces the table by one with empty sets. */
void filter_table_text(const struct filter *f, struct buf *out);
void filter_change_text(const char *table, const struct map *have, const struct map *want, struct buf *out);
