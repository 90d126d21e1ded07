/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   compares tables in the kernel with the transaction that would make them: their chains and policies, the rules
 *         in their order, and the elements of sets. Sets that packets fill are left out, and so are counters.
 * Stamps: each rule of ours carries a hash of its text. nft(8) neither prints nor writes stamps, so a copy that was
 *         saved and loaded differs. It has to, because nft does not print all of our rules as they are.
 * Thread: one at a time; blocks for a kernel round trip for each set.
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/nftables/batch.h"

/* Adds the stamp to a complete message NFT_MSG_NEWRULE. */
void nft_stamp(struct nlmsghdr *rule, uint64_t hash);
/* Reads it from the attributes of a rule; 0: it has none. */
uint64_t nft_stamp_of(const void *p, size_t n);

enum nft_likeness { NFT_SAME, NFT_DIFFERENT, NFT_DORMANT };
/*
 * Compares all tables that an unsent transaction names. One that it only deletes must be absent. A table that cannot be
 * read counts as the same. ignored (nullable): names of chains and sets.
 */
enum nft_likeness nft_compare(struct nfnl *l, const struct batch *wanted, const struct map *ignored);
/* The same for a text of compile.h. */
enum nft_likeness nft_compare_text(struct nfnl *l, const char *text, const struct map *ignored);
static inline bool nft_text_stands(struct nfnl *l, const char *text)
{
	return nft_compare_text(l, text, NULL) == NFT_SAME;
}
/* Deletes the table "FAMILY NAME" if it is there. Returns whether it did. */
bool nft_discard(struct nfnl *l, const char *family, const char *name);

/* The content of one table. */
struct nft_content {
	int family;
	char *name;
	const struct map *ignored;
	bool exists, dormant;
	struct map facts; /* a line of text for each chain, rule and element */
	struct map rules; /* chain -> size_t, how many so far */
	struct map sets;  /* names of those whose elements count */
};
/* Empties it; the family and the name stay. */
void nft_content_clear(struct nft_content *c);
/* The nfnl_fn for requests and for the kernel's dumps, which have the same form. Pure; the message is not trusted. */
void nft_content_take(void *content, int type, const void *p, size_t n);
