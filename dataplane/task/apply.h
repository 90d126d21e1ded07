/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   applies what the other files of this folder decide, for both drivers, and gives the machine the addresses of
 *         the gateways of bridge networks (docs/internals/packet-path.md).
 * Owner:  the nftables tables "<mark>_udp" and "<mark>_seg", which exist only while they have content; the IPv4
 *         addresses of scope host on the tunnel device; fixed neighbour entries for routers, inside tasks.
 * Thread: the data plane's; blocks.
 */
#pragma once

#include "dataplane/task/gone.h"
#include "dataplane/task/senders.h"

struct dp;

enum task_table { TASK_UDP, TASK_UDP6, TASK_SEG, TASK_FRAMES, TASK_TABLE_MAX };

/* What is in force. All zero is a new one. */
struct task_net {
	struct gone gone;
	struct senders senders;
	struct ip_addrs gateways;
	int gateways_on;             /* the device that has them; 0: not looked at yet */
	char *texts[TASK_TABLE_MAX]; /* "": there is no such table; NULL: not known */
	struct map next_hops;        /* task id -> struct ip_addrs, the routers in its neighbour table */
};
void task_net_fini(struct task_net *n); /* memory only */

/* To be called before an operation is applied. */
void task_net_note(struct dp *d, const struct plan_op *op);
/* After the operations of a pass. Returns the first failure, which the next pass tries again. */
int task_net_pass(struct dp *d, struct str_list *problems) MESH_MUST_CHECK;
/* False: somebody has removed a table, and the next pass makes it again. */
bool task_net_stands(struct dp *d);
/* Removes the tables. */
void task_net_remove(struct dp *d);
