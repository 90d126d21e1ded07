/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   replaces the maps and programs of another layout by ours while packets flow (phases: bpf/maps/handover.h). Entries
 *         are converted field by field. Services and backends get new indexes, also where flows, choices, sockets and
 *         tables refer to them. Counters of drops and events begin at zero.
 * Owner:  the new maps are pinned at MAP_DIR_new, which is renamed to MAP_DIR when the hooks change over. After a crash
 *         before that the old programs go on, after it the new ones; the next start finishes either way.
 * Files:  layout_maps.c (one map), copy.c (the hash maps), ../handover.c (services, backends and the programs).
 */
#pragma once

#include "dataplane/drivers/ebpf/tables/convert.h"
#include "dataplane/drivers/ebpf/internal.h"

/* A pinned map. An array may be one of arrays (segments); then elements are those of the segments, in order. */
struct lmap {
	int fd, segment_fd;
	uint32_t type, key_size, value_size, max; /* of the elements */
	uint32_t per, segment;                    /* elements a segment, 0 = not segmented; the one that is open */
	struct btf *btf;
	struct btype key, value;
};
/* value_struct: the name of the value's type, for segments, of which the kernel does not know it. */
[[nodiscard]] int lmap_open(struct lmap *m, const char *dir, const char *name, const char *value_struct);
void lmap_close(struct lmap *m);
/* Bytes a value takes in user space: per-CPU ones are many. */
size_t lmap_value_bytes(const struct lmap *m);
[[nodiscard]] int lmap_get(struct lmap *m, uint32_t i, void *value);
[[nodiscard]] int lmap_set(struct lmap *m, uint32_t i, const void *value);
/* Every entry of a hash map or a trie, also while it changes. */
[[nodiscard]] int lmap_each(const struct lmap *m, struct map_walk *w, entry_fn fn, void *arg);

/* Old index -> new index; 0 = gone. */
struct renumber {
	uint32_t *backend, *service;
	uint32_t n_backends, n_services;
};
static inline uint32_t renumbered(const uint32_t *map, uint32_t n, uint32_t old)
{
	return old < n ? map[old] : 0;
}

/* The passes that copy the tables which the programs write, from one directory to another. */
struct copying {
	const char *old, *new;
	const struct renumber *r;
	bool empty;        /* the new tables are empty, and no program writes them yet */
	int64_t copied_ns; /* the last pass began then, so older entries need no look */
	size_t n;          /* the entries written */
	size_t found[ABI_ALL_TABLES];
};
/* Makes one pass. If a table fails, which is logged, the others are copied all the same. */
void copy_flows(struct copying *pass);
/* Makes a pass that only shortens a gap of milliseconds. So it leaves out the tables whose walk would take longer. */
void copy_small_tables(struct copying *pass);
/* Copies the hash maps that only the daemon writes. */
[[nodiscard]] int copy_tables(const char *old, const char *new, const struct renumber *r);
void copy_stats(const char *old, const char *new, const struct renumber *r);
