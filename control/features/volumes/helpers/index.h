/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the index says what the receiver of a copy has: a hash of each block of each file. The sender keeps it from
 *         pass to pass. Without one, the receiver makes it from its disk.
 * Format: for each file a struct index_file, then a struct index_block for each block that is not all zeros, in
 *         ascending order, then one with the number INDEX_END. It is also sent between nodes.
 * Keys:   a small file with one name is known by a hash of its path. All others are known by the sender's inode, so
 *         that renaming them sends no data; the receiver has a link to each of them in its pool.
 * Hashes: UMAC with a random key that no task knows, so nobody can prepare two blocks with one hash.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define INDEX_BLOCK 8192
#define INDEX_END UINT32_MAX
#define INDEX_POOLED_BYTES (1 << 20)

struct index_key {
	uint64_t a, b;
};
/* A file whose stamp is all zeros must be read to know whether it has changed. */
struct index_stamp {
	uint64_t device, inode;
	int64_t ctime, ctime_nsec;
};
struct index_file {
	struct index_key key;
	struct index_stamp stamp;
	int64_t size; /* It is -1 for anything but a regular file. */
};
struct index_block {
	uint32_t number;
	uint8_t hash[12];
};
static_assert(sizeof(struct index_file) == 56 && sizeof(struct index_block) == 16, "the index has no padding");

static inline const struct index_block *index_blocks(const struct index_file *f)
{
	return (const struct index_block *)(f + 1);
}

/* This hash table maps keys to pointers. */
struct index_table {
	struct index_slot {
		struct index_key key;
		const void *value;
	} *slots;
	size_t n, cap;
};
const void *index_get(const struct index_table *t, struct index_key key);
/* value must not be NULL. Returns false if memory runs out. */
bool index_put(struct index_table *t, struct index_key key, const void *value);
/* Puts each struct index_file of these bytes, which are aligned to 8, into t. Returns false if they are no index. */
bool index_decode(struct index_table *t, const void *p, size_t n);

/* Returns the key of a name in the directory with the key parent. The key of the top directory is zeros. */
struct index_key index_key_of(struct index_key parent, const char *name);
/* Each thread that hashes calls it. */
void index_hash_init(const uint8_t secret[16]);
/* n must not exceed INDEX_BLOCK. Returns false if the bytes are all zeros, which have no hash. */
bool index_hash(const uint8_t *p, size_t n, uint32_t number, struct index_block *out);
bool index_zeros(const uint8_t *p, size_t n);
