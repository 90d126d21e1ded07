/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   XDP on the uplinks whose driver supports it. A link that cannot is logged once, and tc does all of the work there.
 * Thread: the data plane's.
 */
#pragma once

#include <net/if.h>

#include "dataplane/drivers/ebpf/ebpf.h"

/* XDP on one uplink. */
struct xdp_uplink {
	int ifindex;
	char name[IF_NAMESIZE];
	char why_not[128]; /* empty: it runs */
};
struct xdp_uplinks VEC(struct xdp_uplink);

void xdp_uplinks_attach(struct xdp_uplinks *all, struct ebpf *e, int ifindex);
/* Forgets the uplink; ebpf_detach() removes the program. */
void xdp_uplinks_forget(struct xdp_uplinks *all, int ifindex);
/* Detaches links that cannot any more. retry: also attaches those that can by now. */
void xdp_uplinks_check(struct xdp_uplinks *all, struct ebpf *e, bool retry);
/* Writes "; XDP on eth0" for each uplink, as snprintf does. */
size_t xdp_uplinks_format(const struct xdp_uplinks *all, char *out, size_t size);
