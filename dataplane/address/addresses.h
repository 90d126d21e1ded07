/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the data plane's part in the addresses of the cluster: makes this node take packets for all of them, gives
 *         the holder (holder.h) its view, and reports what that says.
 * Owner:  the local routes of dataplane/netlink/held.h, and the settings of quiet.h.
 * Thread: the data plane's; blocks.
 */
#pragma once

#include "dataplane/netlink/kern.h"

struct dp;

/* One look at the machine, borrowed. */
struct addresses_dump {
	const struct kern_links *links;
	const struct kern_addrs *addrs, *held; /* as held_split() divides them */
	const struct kern_routes *routes;
	struct kern_routes *local; /* is made to agree with the routes that are added and removed */
};
void dp_addresses_observe(struct dp *d, const struct addresses_dump *l);
/* At the start of a pass. True: the addresses have changed, and need a look at the machine first. */
bool dp_addresses_prepare(struct dp *d);
/* At its end, when the driver's tables have the addresses. */
void dp_addresses_pass(struct dp *d, struct str_list *problems);
/* Takes the holder's news. True: d->host has changed. */
bool dp_addresses_step(struct dp *d);
/* Does a task of the cluster reach the outside from one of the addresses? */
bool dp_addresses_have_senders(const struct dp *d);
/* True: this node holds it. Else node is the tunnel's end at the holder, or none if that is not known. */
bool dp_addresses_holder(const struct dp *d, const struct ip_addr *address, struct ip_addr *node);
/* Leaves the kernel as it is. */
void dp_addresses_close(struct dp *d);
/* Removes every trace. */
void dp_addresses_remove(struct dp *d);
