/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   which tasks have interfaces on macvlan and ipvlan networks (wire_lan.h). No driver sees their packets.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/dp.h"
#include "dataplane/netlink/kern.h"

struct dp_task;

struct dp_task_lan {
	struct dp_attach_lan want;
	int parent; /* index of the link that it was made on; 0: it is missing */
};
struct dp_task_lans {
	struct dp_task_lan *v;
	size_t n;
	int ns; /* open while n is not 0: the interfaces are deleted after the task's last process */
};

void dp_attach_lan_clear(struct dp_attach_lan *l);
/* Leaves the kernel as it is. */
void dp_lans_fini(struct dp_task_lans *l);
bool dp_lans_same(const struct dp_task_lans *l, const struct dp_attach *a);
/* Has one of them the default route? */
bool dp_lans_lead_out(const struct dp_task_lans *l);
/* Gives the task the interfaces that a names, and no others. On an error it has those of before. */
int dp_lans_attach(struct dp *d, struct dp_task *t, int ns, const struct dp_attach *a,
                   struct mesh_err *err) MESH_MUST_CHECK;
void dp_lans_detach(struct dp *d, struct dp_task *t);
/* The kernel deletes interfaces with their parent. This makes them again when it is back. */
void dp_lans_repair(struct dp *d, const struct kern_links *links);
/* Deletes what tasks have left that ended while no daemon ran. */
void dp_lans_sweep(struct dp *d);
/* Deletes all interfaces and VLAN links. */
void dp_lans_remove(struct dp *d);
