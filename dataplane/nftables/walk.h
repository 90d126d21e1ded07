/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lists a large map of flows piece by piece, and deletes entries of it. The kernel counts from the map's beginning
 *         for each datagram, so another thread reads each piece. After a deletion, the walk misses as many other entries.
 * Owner:  a struct nft_walk has a netlink socket, and a thread while it reads.
 * Thread: one at a time. nft_walk_close waits for one datagram at most.
 * Errors: dataplane/netlink/nfnl.h.
 */
#pragma once

#include "dataplane/nftables/read.h"

struct nft_map {
	bool six;
	const char *table, *name;
};
struct nft_walk;

/* Begins to read the first piece. */
[[nodiscard]] int nft_walk_open(const struct nft_map *map, struct nft_walk **out);
/* NULL is fine. */
void nft_walk_close(struct nft_walk *w);

enum nft_piece { NFT_PIECE_PENDING, NFT_PIECE_MORE, NFT_PIECE_LAST };
/* Moves the piece to the empty out, unless it is pending. An error ends the walk as the map's end does. */
enum nft_piece nft_walk_take(struct nft_walk *w, struct nft_entries *out);
/* Begins to read the next piece, after NFT_PIECE_MORE. */
void nft_walk_resume(struct nft_walk *w);

#define NFT_DELETE_MAX 1024
/* Deletes up to NFT_DELETE_MAX entries. If one is gone already, it deletes none and returns -ENOENT. */
[[nodiscard]] int nft_delete_entries(struct nfnl *l, const struct nft_map *map, const struct nft_entry *v, size_t n);
