/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/orphans.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "bpf/abi.h"

#define DELETE_NS (50 * NS_PER_MS)

static const char *const maps[] = { "flows", "reserve" };

void orphans_fini(struct orphans *o)
{
	nft_walk_close(o->walk);
	*o = (struct orphans){ 0 };
}

static bool is_worth_a_walk(size_t orphans, size_t entries)
{
	return orphans * ABI_RESERVE_PART > entries;
}

void orphans_consider(struct orphans *o, const struct rules *in_force, const struct nft_entries *sample)
{
	size_t n = 0;
	if (o->maps_left)
		return;

	VEC_EACH(sample, const struct nft_entry, e)
		n += rules_is_orphan(in_force, e);
	if (is_worth_a_walk(n, sample->len))
		o->maps_left = ARRAY_SIZE(maps);
}

/* Returns how many it has deleted. The next walk finds the others. */
static size_t delete_among(const struct nft_entries *piece, const struct rules *in_force, struct nfnl *l,
                           const struct nft_map *map)
{
	CLEAN_VEC struct nft_entries found = { 0 };
	size_t deleted = 0;

	VEC_EACH(piece, const struct nft_entry, e)
		if (rules_is_orphan(in_force, e))
			vec_push(&found, *e);

	int64_t until = clock_mono_ns() + DELETE_NS;
	for (size_t at = 0; at < found.len && clock_mono_ns() < until; at += NFT_DELETE_MAX) {
		size_t n = MIN(found.len - at, NFT_DELETE_MAX);
		int rc = nft_delete_entries(l, map, found.data + at, n);
		if (rc)
			log_debug("entries of tasks that are gone stay map=%s error=%s", map->name, mesh_code_text(rc));
		else
			deleted += n;
	}
	return deleted;
}

/* A walk that deletes misses entries, so a map is walked until few orphans are left. */
static void end_walk(struct orphans *o)
{
	size_t maps_left = o->maps_left - !is_worth_a_walk(o->deleted, o->seen);

	orphans_fini(o);
	o->maps_left = maps_left;
}

void orphans_delete(struct orphans *o, const struct rules *in_force, struct nfnl *l, const char *table)
{
	CLEAN_VEC struct nft_entries piece = { 0 };
	if (!o->maps_left)
		return;

	const struct nft_map map = { in_force->six, table, maps[ARRAY_SIZE(maps) - o->maps_left] };
	if (!o->walk) {
		if (nft_walk_open(&map, &o->walk))
			end_walk(o);
		return;
	}

	enum nft_piece got = nft_walk_take(o->walk, &piece);
	o->seen += piece.len;
	o->deleted += delete_among(&piece, in_force, l, &map);
	if (got == NFT_PIECE_MORE)
		nft_walk_resume(o->walk);
	else if (got == NFT_PIECE_LAST)
		end_walk(o);
}
