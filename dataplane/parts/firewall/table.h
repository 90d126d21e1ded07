/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the tables "ip <mark>_fw" and "ip6 <mark>_fw" of the ebpf driver. They forward the packets that
 *         bpf/published/firewall.h leaves to the stack: translated to a stand-in address as Docker translates them to a
 *         container's, and as they came once they have passed the rules of others.
 * Thread: one at a time; blocks for a few kernel round trips.
 */
#pragma once

#include "dataplane/netlink/nfnl.h"
#include "dataplane/netlink/reserve.h"
#include "dataplane/state/state.h"

struct fw_own {
	const char *mark, *device;
	struct ip_addr stand_in;        /* has a route by device; its protocol is the table's */
	const struct port_set *targets; /* ports of tasks that FORWARD may have to see */
};
/* Makes the table, unless it is there as it should be, and adds the targets. */
[[nodiscard]] int fw_own_apply(struct nfnl *l, const struct fw_own *o, struct mesh_err *err);
/* A table that is not there is fine. */
[[nodiscard]] int fw_own_remove(struct nfnl *l, const char *mark, bool six, struct mesh_err *err);
