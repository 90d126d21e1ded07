/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: tables that grow (docs/internals/bpf-tables.md). Programs reach a table NAME through NAME_ref, a map of
 *       maps in which userspace replaces it by a larger one. NAME_def is never created: it gives the loader the types
 *       and, of a table that only userspace writes, the largest size.
 * Copy: while userspace copies a table that programs write, the smaller one is at ABI_REF_BEFORE. Programs change entries
 *       in the larger one only, so the copy loses no change.
 */
#pragma once

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>

#include "bpf/abi.h"

/* The inner map has its types too: Linux 6.1 takes a map with BTF only where the first one had it. */
#define GROWING(name_, type_, flags_, k, v, n)                                                                         \
	struct {                                                                                                       \
		__uint(type, type_);                                                                                   \
		__uint(max_entries, n);                                                                                \
		__uint(map_flags, flags_);                                                                             \
		__type(key, k);                                                                                        \
		__type(value, v);                                                                                      \
	} name_##_def SEC(".maps");                                                                                    \
	struct name_##_inner {                                                                                         \
		__uint(type, type_);                                                                                   \
		__uint(max_entries, 1);                                                                                \
		__uint(map_flags, flags_);                                                                             \
		__type(key, k);                                                                                        \
		__type(value, v);                                                                                      \
	};                                                                                                             \
	struct {                                                                                                       \
		__uint(type, BPF_MAP_TYPE_ARRAY_OF_MAPS);                                                              \
		__uint(max_entries, ABI_REF_MAX);                                                                      \
		__type(key, __u32);                                                                                    \
		__array(values, struct name_##_inner);                                                                 \
	} name_##_ref SEC(".maps")
#define GROWING_HASH(name_, k, v, n) GROWING(name_, BPF_MAP_TYPE_HASH, BPF_F_NO_PREALLOC, k, v, n)
#define GROWING_LRU(name_, k, v) GROWING(name_, BPF_MAP_TYPE_LRU_HASH, 0, k, v, 1)

/* By table: the entries that were new. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, ABI_ALL_TABLES);
	__type(key, __u32);
	__type(value, __u64);
} inserted SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, ABI_ALL_TABLES);
	__type(key, __u32);
	__type(value, __u32);
} growth_steps SEC(".maps");
struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, 4096);
} growth_ring SEC(".maps");

/* Keys of arrays that need no room on the stack, which the deepest calls have used up. */
#define CONSTANT_KEY(n)                                                                                                \
	({                                                                                                             \
		static const __u32 _key = n;                                                                           \
		&_key;                                                                                                 \
	})

static __always_inline void *ref_lookup(void *ref, const __u32 *which, const void *key)
{
	void *map = bpf_map_lookup_elem(ref, which);

	return map ? bpf_map_lookup_elem(map, key) : 0;
}

static __always_inline bool ref_delete(void *ref, const __u32 *which, const void *key)
{
	void *map = bpf_map_lookup_elem(ref, which);

	return map && !bpf_map_delete_elem(map, key);
}

static __always_inline void *live_lookup(void *ref, const __u32 *now, const __u32 *before, const void *key)
{
	void *map = bpf_map_lookup_elem(ref, now), *value = map ? bpf_map_lookup_elem(map, key) : 0;

	if (value || !map)
		return value;
	value = ref_lookup(ref, before, key);
	if (__builtin_expect(!value, 1))
		return 0;
	/* It fails if userspace or another CPU has copied the entry first. */
	bpf_map_update_elem(map, key, value, BPF_NOEXIST);
	return bpf_map_lookup_elem(map, key);
}

static __always_inline void *main_lookup(void *ref, const void *key)
{
	return live_lookup(ref, CONSTANT_KEY(ABI_REF_NOW), CONSTANT_KEY(ABI_REF_BEFORE), key);
}

static __always_inline void *lru_lookup(void *ref, const void *key)
{
	void *value = main_lookup(ref, key);

	if (value)
		return value;
	return live_lookup(ref, CONSTANT_KEY(ABI_REF_OVERFLOW), CONSTANT_KEY(ABI_REF_OVERFLOW_BEFORE), key);
}

/* Counts a new entry, and wakes the daemon when this CPU has made the table's step. */
static __always_inline void lru_count(const __u32 *table)
{
	__u64 *n = bpf_map_lookup_elem(&inserted, table);

	if (!n || ++*n % ABI_GROWTH_STEP_MIN)
		return;
	__u32 *step = bpf_map_lookup_elem(&growth_steps, table);
	if (step && *step && !(*n & (*step - 1)))
		bpf_ringbuf_output(&growth_ring, step, sizeof(*step), 0);
}

static __always_inline long lru_update(void *ref, const __u32 *which, const __u32 *table, const void *key,
                                       const void *value)
{
	void *map = bpf_map_lookup_elem(ref, which);

	if (!map)
		return -1;
	if (bpf_map_update_elem(map, key, value, BPF_NOEXIST))
		return bpf_map_update_elem(map, key, value, BPF_ANY);
	lru_count(table);
	return 0;
}

/* The smaller table comes first, or a lookup on another CPU could copy the entry back. */
static __always_inline bool live_delete(void *ref, const __u32 *now, const __u32 *before, const void *key)
{
	bool found = ref_delete(ref, before, key);

	return ref_delete(ref, now, key) || found;
}

static __always_inline bool main_delete(void *ref, const void *key)
{
	return live_delete(ref, CONSTANT_KEY(ABI_REF_NOW), CONSTANT_KEY(ABI_REF_BEFORE), key);
}

static __always_inline bool overflow_delete(void *ref, const void *key)
{
	return live_delete(ref, CONSTANT_KEY(ABI_REF_OVERFLOW), CONSTANT_KEY(ABI_REF_OVERFLOW_BEFORE), key);
}

#define table_get(name, key) ref_lookup(&name##_ref, CONSTANT_KEY(ABI_REF_NOW), key)
#define lru_get(name, key) lru_lookup(&name##_ref, key)
/* Writes an entry and counts it if it is new. 0 or an error. */
#define lru_put(name, table, key, value)                                                                               \
	lru_update(&name##_ref, CONSTANT_KEY(ABI_REF_NOW), CONSTANT_KEY(table), key, value)
