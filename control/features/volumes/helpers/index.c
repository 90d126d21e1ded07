/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/index.h"

#include <nettle/sha2.h>
#include <nettle/umac.h>
#include <stdlib.h>
#include <string.h>

#define GOLDEN_RATIO 0x9e3779b97f4a7c15ull
#define SLOTS_MIN 256

static bool key_equal(struct index_key x, struct index_key y)
{
	return x.a == y.a && x.b == y.b;
}

/* Returns the slot that has the key, or the free one where it belongs. */
static struct index_slot *slot_of(const struct index_table *t, struct index_key key)
{
	uint64_t hash = ((key.a * GOLDEN_RATIO) ^ key.b) * GOLDEN_RATIO;
	size_t i = (size_t)(hash >> 24) % t->cap;

	while (t->slots[i].value && !key_equal(t->slots[i].key, key))
		i = (i + 1) % t->cap;
	return &t->slots[i];
}

const void *index_get(const struct index_table *t, struct index_key key)
{
	return t->cap ? slot_of(t, key)->value : NULL;
}

static bool grow(struct index_table *t)
{
	struct index_table grown = { .n = t->n, .cap = t->cap ? 2 * t->cap : SLOTS_MIN };
	grown.slots = calloc(grown.cap, sizeof(*grown.slots));
	if (!grown.slots)
		return false;

	for (size_t i = 0; i < t->cap; i++)
		if (t->slots[i].value)
			*slot_of(&grown, t->slots[i].key) = t->slots[i];

	free(t->slots);
	*t = grown;
	return true;
}

bool index_put(struct index_table *t, struct index_key key, const void *value)
{
	if (2 * t->n >= t->cap && !grow(t))
		return false;

	struct index_slot *s = slot_of(t, key);
	if (!s->value)
		t->n++;
	*s = (struct index_slot){ key, value };
	return true;
}

/* Returns the size of a file's record with its blocks, or 0 if it is malformed or longer than n bytes. */
static size_t record_size(const struct index_file *f, size_t n)
{
	if (n < sizeof(*f) || f->size < -1)
		return 0;

	const struct index_block *b = index_blocks(f);
	size_t blocks_max = (n - sizeof(*f)) / sizeof(*b);
	for (size_t i = 0; i < blocks_max; i++) {
		if (b[i].number == INDEX_END)
			return sizeof(*f) + (i + 1) * sizeof(*b);
		if (i > 0 && b[i].number <= b[i - 1].number)
			return 0;
		if ((int64_t)b[i].number * INDEX_BLOCK >= f->size)
			return 0;
	}
	return 0;
}

bool index_decode(struct index_table *t, const void *p, size_t n)
{
	const char *at = p;
	while (n) {
		const struct index_file *f = (const struct index_file *)at;
		size_t size = record_size(f, n);
		if (!size || !index_put(t, f->key, f))
			return false;

		at += size;
		n -= size;
	}
	return true;
}

struct index_key index_key_of(struct index_key parent, const char *name)
{
	struct sha256_ctx sha;
	struct index_key key;

	sha256_init(&sha);
	sha256_update(&sha, sizeof(parent), (const uint8_t *)&parent);
	sha256_update(&sha, strlen(name), (const uint8_t *)name);
	sha256_digest(&sha, sizeof(key), (uint8_t *)&key);
	return key;
}

static thread_local struct umac96_ctx umac;

void index_hash_init(const uint8_t secret[16])
{
	umac96_set_key(&umac, secret);
}

bool index_zeros(const uint8_t *p, size_t n)
{
	return !n || (!p[0] && !memcmp(p, p + 1, n - 1));
}

/* A short block is hashed with zeros after it, which is what it has when its file grows. */
bool index_hash(const uint8_t *p, size_t n, uint32_t number, struct index_block *out)
{
	static const uint8_t zeros[INDEX_BLOCK];
	if (index_zeros(p, n))
		return false;

	out->number = number;
	umac96_set_nonce(&umac, sizeof(number), (const uint8_t *)&number);
	umac96_update(&umac, n, p);
	umac96_update(&umac, INDEX_BLOCK - n, zeros);
	umac96_digest(&umac, sizeof(out->hash), out->hash);
	return true;
}
