/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads back a table of ours: names of its chains, how many rules each has, its counters, the counters in sets
 *         of addresses, and the elements of other sets. What other programs stored with them is not looked at.
 * Owner, thread, errors: dataplane/netlink/nfnl.h. A struct nft_found owns its values. What is not there is empty.
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/netlink/nfnl.h"
#include "dataplane/nftables/listed.h"

struct nft_count {
	uint64_t packets, bytes;
};
struct nft_found {
	struct map chains;   /* names */
	struct map rules;    /* chain -> size_t, how many */
	struct map counters; /* name -> struct nft_count */
	struct map elems;    /* "set\naddress" -> struct nft_count */
	struct map devices;  /* those on which a chain has its hook */
	bool stamped;        /* a rule was written by meshd, and is no copy (compare.h) */
	bool counted;        /* the kernel has told the count of a set's elements */
	uint32_t count;
};
void nft_found_fini(struct nft_found *f);

/* All add to out. six: of table ip6. */
[[nodiscard]] int nft_read_chains(struct nfnl *l, bool six, const char *table, struct nft_found *out);
[[nodiscard]] int nft_read_rules(struct nfnl *l, bool six, const char *table, struct nft_found *out);
[[nodiscard]] int nft_read_counters(struct nfnl *l, bool six, const char *table, struct nft_found *out);
[[nodiscard]] int nft_read_elems(struct nfnl *l, bool six, const char *table, const char *set, struct nft_found *out);
/* Adds the chains and rules of a table netdev. */
[[nodiscard]] int nft_read_netdev(struct nfnl *l, const char *table, struct nft_found *out);
[[nodiscard]] int nft_read_netdev_counters(struct nfnl *l, const char *table, struct nft_found *out);
/* Adds the elements of a set to elems, as struct rules has them. MESH_E_PROTOCOL: one is not of this type. */
[[nodiscard]] int nft_read_listed(struct nfnl *l, bool six, const char *table, const char *set,
                                  const struct set_type *type, struct map *elems);
/* Adds one counter. */
[[nodiscard]] int nft_read_counter(struct nfnl *l, bool six, const char *table, const char *name,
                                   struct nft_found *out);
/* -EOPNOTSUPP: the kernel does not tell, as before Linux 6.16. */
[[nodiscard]] int nft_count_elems(struct nfnl *l, bool six, const char *table, const char *set, uint32_t *out);
/* An element of a map of flows. */
struct nft_entry {
	uint8_t key[16];
	uint32_t mark;
};
struct nft_entries VEC(struct nft_entry);
/* Appends a random sample of a map's elements. */
[[nodiscard]] int nft_sample_entries(struct nfnl *l, bool six, const char *table, const char *map,
                                     struct nft_entries *out);

/* The nfnl_fn of these dumps. */
struct nft_reading {
	const char *table;
	struct nft_found *out;
	struct listed *listed;       /* if not NULL, it gets the elements */
	struct nft_entries *entries; /* if not NULL, it gets those of a map of flows */
};
void nft_found_take(void *arg, int type, const void *p, size_t n);
