/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds structs by a key of fixed size inside them. Smaller and faster than a map of strings (base/core/map.h).
 * Owner:  the set owns its index, not the structs. While a struct is in the set, it must not move or change its key.
 * Order:  none. Inserting and deleting during HSET_FOREACH is not allowed.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/mem.h"

struct hset {
	size_t offset, key_size; /* of the key within a struct */
	void **at;               /* open addressing, NULL = free */
	uint32_t *hashes;        /* of the keys in at: a search reads no struct with another hash */
	size_t cap, count;       /* cap: a power of two, or 0 */
};

#define HSET(type, key) ((struct hset){ .offset = offsetof(type, key), .key_size = sizeof(((type *)0)->key) })

void hset_fini(struct hset *h);
/* NULL when absent. */
void *hset_get(const struct hset *h, const void *key);
/* Inserts item. Returns the struct with the same key that it replaces, or NULL. */
void *hset_put(struct hset *h, void *item);
/* Removes the struct with this key and returns it, or NULL. */
void *hset_del(struct hset *h, const void *key);

#define HSET_FOREACH(h, type, item)                                                                                    \
	for (size_t item##_i = 0; item##_i < (h)->cap; item##_i++)                                                     \
		for (type *item = (h)->at[item##_i]; item; item = NULL)
