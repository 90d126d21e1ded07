/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   turns the kernel's forwarding on without making the machine a router. The kernel has one switch for all links,
 *         so where it was off, a table drops what would pass between links that are not ours.
 * Guests: dockerd, libvirt and the like find the switch on if they start later, and no rule of theirs overrules our
 *         drop. So the table accepts what their bridges send, and what they translate.
 * Owner:  the nftables tables "ip <mark>_fwd" and "ip6 <mark>_fwd", and the files forwarding4 and forwarding6 in the run
 *         directory. Either of the two tells a later daemon that the switch was off, and both end with a reboot.
 * Thread: the data plane's; blocks for a few round trips to the kernel.
 */
#pragma once

#include "dataplane/netlink/kern.h"
#include "dataplane/netlink/nfnl.h"

struct forwarding;
/* The pointers are borrowed until forwarding_close. */
struct forwarding_config {
	const char *mark, *nat_name, *run_dir;
	const char *mode; /* as dp_config.forwarding */
	struct kern *k;
	struct nfnl *nfnl;
};

/* The caller closes *out, also after an error. */
[[nodiscard]] int forwarding_open(const struct forwarding_config *c, struct forwarding **out, struct mesh_err *err);
/* The kernel's state stays. NULL is fine. */
void forwarding_close(struct forwarding *f);
/* The switch stays off if the table cannot be made. */
[[nodiscard]] int forwarding_enable(struct forwarding *f, bool six, struct mesh_err *err);
/* Follows the machine's bridges. */
void forwarding_observe(struct forwarding *f, const struct kern_links *links, const struct kern_routes *routes);
/* Writes the rules again after a failure, or if the ruleset has changed and they differ. */
void forwarding_keep(struct forwarding *f, bool ruleset_changed);
/* Turns off what meshd has turned on. Switches and tables stay if the machine has a bridge of guests. */
void forwarding_remove(struct forwarding *f);
