/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   containers: a hash map from strings to pointers, and typed growable arrays.
 * Owner:  the map owns its keys, never its values.
 * Order:  iteration is in insertion order (deletions keep it), so decisions over a map are
 *         deterministic.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/mem.h"

struct map_entry {
	char *key; /* NULL: deleted */
	void *value;
};
struct map_slot {
	uint32_t at;   /* entry number + 1, 0 = free */
	uint32_t hash; /* here, so that a search reads no entry of another key */
};
struct map {
	struct map_entry *entries; /* dense, insertion order */
	size_t len, cap;           /* used slots including deleted ones */
	size_t count;              /* entries that are not deleted */
	struct map_slot *index;    /* open addressing */
	size_t index_cap;          /* power of two */
};

void map_fini(struct map *m);
#define CLEAN_MAP __attribute__((cleanup(map_fini)))
/* Calls free() on each value, then map_fini. */
void map_free_values(struct map *m);
/* NULL when absent. */
void *map_get(const struct map *m, const char *key);
bool map_has(const struct map *m, const char *key);
/* Inserts or replaces. Returns the old value or NULL. */
void *map_put(struct map *m, const char *key, void *value);
/* Removes the key. Returns its value or NULL. Allowed in MAP_FOREACH for the current entry. */
void *map_del(struct map *m, const char *key);

/* The value of key. If there is none, it gets a new, zeroed one of that type. */
#define MAP_ENSURE(m, key, type) ((type *)map_ensure(m, key, sizeof(type)))
void *map_ensure(struct map *m, const char *key, size_t size);

/* MAP_FOREACH(m, e) { use e->key, e->value; }  Inserting during iteration is not allowed. */
#define MAP_FOREACH(m, e)                                                                                              \
	for (struct map_entry *e = (m)->entries, *e##_end = (m)->entries + (m)->len; e < e##_end; e++)                 \
		if (e->key)

/* Calls fn on each value, then map_fini. */
#define map_fini_with(m, fn)                                                                                           \
	do {                                                                                                           \
		MAP_FOREACH(m, map_at)                                                                                 \
			fn(map_at->value);                                                                             \
		map_fini(m);                                                                                           \
	} while (0)

/* A doubly linked list of structs with the members prev and next. head points to the first. */
#define dlist_push(head, x)                                                                                            \
	do {                                                                                                           \
		(x)->next = (head);                                                                                    \
		if (head)                                                                                              \
			(head)->prev = (x);                                                                            \
		(head) = (x);                                                                                          \
	} while (0)
#define dlist_remove(head, x)                                                                                          \
	do {                                                                                                           \
		*((x)->prev ? &(x)->prev->next : &(head)) = (x)->next;                                                 \
		if ((x)->next)                                                                                         \
			(x)->next->prev = (x)->prev;                                                                   \
	} while (0)

/* A typed array: struct VEC(int) v = {0}; vec_push(&v, 3); v.data[0]; vec_fini(&v). */
#define VEC(type)                                                                                                      \
	{                                                                                                              \
		type *data;                                                                                            \
		size_t len, cap;                                                                                       \
	}
#define CLEAN_VEC CLEAN_FREE /* data is the first member */
#define vec_push(v, item)                                                                                              \
	do {                                                                                                           \
		if ((v)->len == (v)->cap) {                                                                            \
			(v)->cap = (v)->cap ? (v)->cap * 2 : 8;                                                        \
			(v)->data = xrealloc((v)->data, (v)->cap * sizeof(*(v)->data));                                \
		}                                                                                                      \
		(v)->data[(v)->len++] = (item);                                                                        \
	} while (0)
/* Visits the elements by their addresses. The array must not change meanwhile. */
#define VEC_EACH(v, type, x) for (type *x = (v)->data, *x##_end = x + (v)->len; x != x##_end; x++)
#define vec_fini(v)                                                                                                    \
	do {                                                                                                           \
		free((v)->data);                                                                                       \
		(v)->data = NULL;                                                                                      \
		(v)->len = (v)->cap = 0;                                                                               \
	} while (0)
/* Calls fn with the address of each element, then vec_fini. */
#define vec_fini_with(v, fn)                                                                                           \
	do {                                                                                                           \
		for (size_t vec_at = 0; vec_at < (v)->len; vec_at++)                                                   \
			fn(&(v)->data[vec_at]);                                                                        \
		vec_fini(v);                                                                                           \
	} while (0)
/* Removes an element and keeps the order of the others. */
#define vec_remove(v, i)                                                                                               \
	do {                                                                                                           \
		memmove(&(v)->data[i], &(v)->data[(i) + 1], ((v)->len - (i) - 1) * sizeof(*(v)->data));                \
		(v)->len--;                                                                                            \
	} while (0)
/* Removes the first element that is equal to item, if there is one. */
#define vec_remove_item(v, item)                                                                                       \
	do {                                                                                                           \
		size_t vec_at = 0;                                                                                     \
		while (vec_at < (v)->len && (v)->data[vec_at] != (item))                                               \
			vec_at++;                                                                                      \
		if (vec_at < (v)->len)                                                                                 \
			vec_remove(v, vec_at);                                                                         \
	} while (0)

/* FNV-1a, 32 and 64 bits. */
uint32_t hash32(const void *p, size_t n);
uint64_t hash64(const void *p, size_t n);
