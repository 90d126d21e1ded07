/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads what others (dockerd, ufw, firewalld, an operator) have made of the nftables ruleset, as far as it
 *         affects tasks. nft.h and steer.h change it.
 * Shared: "ip filter" and "ip6 filter" are the tables that iptables and its users share. When a chain FORWARD has the policy "drop",
 *         everybody who forwards needs a rule there; dockerd adds one, too. Ours comes last, so that earlier rules can
 *         still drop.
 * Thread: one at a time; blocks for a few kernel round trips.
 */
#pragma once

#include "dataplane/netlink/nfnl.h"

#define SHARED_TABLE "filter"
#define SHARED_CHAIN "FORWARD"

/* The ruleset's generation, which every change raises. */
int foreign_generation(struct nfnl *l, uint32_t *out) MESH_MUST_CHECK;

struct foreign {
	bool six;        /* in: of "ip6 filter" */
	bool closed;     /* the shared chain has the policy "drop" */
	uint64_t rule;   /* handle of our rule there, 0 = there is none */
	const char *tag; /* in: the comment that our rule carries */
};
int foreign_read(struct nfnl *l, struct foreign *f) MESH_MUST_CHECK;
/* The nfnl_fn of it, over foreign bytes; arg: struct foreign. Pure. */
void foreign_parse(void *arg, int type, const void *p, size_t n);
