/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the nftables table "ip <mark>", used with the ebpf driver: masquerades what tasks send to the outside, and
 *         lets only answers from outside reach a task's address. Published ports do not pass netfilter there. Once a
 *         task has a way out by IPv6, there is a table "ip6 <mark>" as well.
 * Marks:  accepted packets of tasks carry DP_FORWARD_MARK, so that rules in later tables can accept them, too. An
 *         accept of ours does not overrule a drop there.
 *         Answers to clients that the programs leave to the stack have the mark, too, and are not tracked.
 * Owner:  only these tables are touched, each always in one transaction.
 * Thread: the data plane's; blocks for one kernel round trip.
 */
#pragma once

#include "dataplane/state/state.h"

struct nft;
struct source_ranges;

/* A task that leaves from a given address of the host; IPv4. */
struct nft_snat {
	struct ip_addr task, as;
};
struct nft_snats VEC(struct nft_snat);

/* Addresses of this node's tasks that have a way out. */
struct nft_tasks {
	struct ip_addrs all;
	struct ip_addrs routed; /* those of them that are not masqueraded; IPv6 */
	struct nft_snats snats;
};
static inline void nft_tasks_fini(struct nft_tasks *t)
{
	vec_fini(&t->all);
	vec_fini(&t->routed);
	vec_fini(&t->snats);
}

/* Keeps one socket: closing one waits until the kernel has freed what earlier transactions replaced (20 ms). */
[[nodiscard]] int nft_open(const char *mark, struct nft **out, struct mesh_err *err);
/* The table stays. NULL is fine. */
void nft_close(struct nft *n);

/* Replaces the tables. */
[[nodiscard]] int nft_apply(struct nft *n, const struct nft_tasks *tasks, const struct source_ranges *sources,
                            struct mesh_err *err);
/* Changes only the source ports that masquerading gives. */
[[nodiscard]] int nft_set_sources(struct nft *n, const struct source_ranges *sources, struct mesh_err *err);
/* Changes only the addresses, in a table that nft_apply made. */
[[nodiscard]] int nft_update(struct nft *n, const struct nft_tasks *add, const struct nft_tasks *del,
                             struct mesh_err *err);
/* Are the tables as nft_apply would make them? */
bool nft_stands(struct nft *n, const struct nft_tasks *tasks, const struct source_ranges *sources);
/* A table that is not there is fine. */
[[nodiscard]] int nft_remove(struct nft *n, struct mesh_err *err);
