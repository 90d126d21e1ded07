/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   replaces the maps and programs of another layout by ours while packets flow (phases: bpf/maps/handover.h). Entries
 *         are converted field by field. Services and backends get new indexes, also where flows, choices, sockets and
 *         tables refer to them. Counters of drops and events begin at zero.
 * Owner:  the new maps are pinned at MAP_DIR_new, which is renamed to MAP_DIR when the hooks change over. After a crash
 *         before that the old programs go on, after it the new ones; the next start finishes either way.
 * Files:  layout_maps.c (one map), handover.c (all of them, and the programs).
 */
#pragma once

#include "dataplane/drivers/ebpf/convert.h"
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
int lmap_open(struct lmap *m, const char *dir, const char *name, const char *value_struct) MESH_MUST_CHECK;
void lmap_close(struct lmap *m);
/* Bytes a value takes in user space: per-CPU ones are many. */
size_t lmap_value_bytes(const struct lmap *m);
int lmap_get(struct lmap *m, uint32_t i, void *value) MESH_MUST_CHECK;
int lmap_set(struct lmap *m, uint32_t i, const void *value) MESH_MUST_CHECK;
/* Every entry of a hash map, also while it changes. */
int lmap_each(struct lmap *m, int (*fn)(void *arg, const void *key, const void *value), void *arg) MESH_MUST_CHECK;

/* Old index -> new index; 0 = gone. */
struct renumber {
	uint32_t *backend, *service;
	uint32_t n_backends, n_services;
};
