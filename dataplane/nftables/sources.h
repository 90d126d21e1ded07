/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the source ports that masquerading may give to connections of tasks: none that is published here, because
 *       answers to it would be taken for new clients. Pure.
 * How:  a connection from a port in [first, last] leaves by one in [low, high]; the entries cover all ports. A free
 *       port is in its own [low, high], so that a connection keeps it if nobody else has it.
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/netlink/reserve.h"

struct source_range {
	uint16_t first, last;
	uint16_t low, high;
};
struct source_ranges VEC(struct source_range);

/* Replaces out, in the order of ports from 1 on. Empty: nothing is published, or everything. */
void sources_plan(const struct port_set *published, struct source_ranges *out);
