/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/hset.h"

static uint64_t mix(uint64_t h, uint64_t word)
{
	h = (h ^ word) * 0x9e3779b97f4a7c15ULL;
	return h ^ h >> 32;
}

/* Hashes eight bytes a step. Keys are binary and often differ only in their last bytes. */
static uint32_t hash_of(const void *key, size_t n)
{
	const uint8_t *p = key;
	uint64_t h = n, word;

	for (; n >= sizeof(word); p += sizeof(word), n -= sizeof(word)) {
		memcpy(&word, p, sizeof(word));
		h = mix(h, word);
	}
	if (!n)
		return (uint32_t)h;
	for (word = 0; n; n--)
		word = word << 8 | p[n - 1];
	return (uint32_t)mix(h, word);
}

static const void *key_of(const struct hset *h, const void *item)
{
	return (const char *)item + h->offset;
}

/* The slot that holds key, or the free slot where it belongs. */
static size_t place_of(const struct hset *h, const void *key, uint32_t hash)
{
	size_t i = hash & (h->cap - 1);

	while (h->at[i] && (h->hashes[i] != hash || memcmp(key_of(h, h->at[i]), key, h->key_size) != 0))
		i = (i + 1) & (h->cap - 1);
	return i;
}

static void grow(struct hset *h)
{
	CLEAN_FREE void **old = h->at;
	CLEAN_FREE uint32_t *hashes = h->hashes;
	size_t n = h->cap;

	h->cap = n ? 2 * n : 16;
	h->at = xcalloc(h->cap, sizeof(*h->at));
	h->hashes = xcalloc(h->cap, sizeof(*h->hashes));
	for (size_t i = 0; i < n; i++) {
		if (!old[i])
			continue;
		size_t to = place_of(h, key_of(h, old[i]), hashes[i]);
		h->at[to] = old[i];
		h->hashes[to] = hashes[i];
	}
}

void hset_fini(struct hset *h)
{
	free(TAKE(h->at));
	free(TAKE(h->hashes));
	h->cap = h->count = 0;
}

void *hset_get(const struct hset *h, const void *key)
{
	return h->cap ? h->at[place_of(h, key, hash_of(key, h->key_size))] : NULL;
}

void *hset_put(struct hset *h, void *item)
{
	uint32_t hash = hash_of(key_of(h, item), h->key_size);

	if (h->count * 4 >= h->cap * 3)
		grow(h);
	size_t i = place_of(h, key_of(h, item), hash);
	void *old = h->at[i];
	h->at[i] = item;
	h->hashes[i] = hash;
	h->count += !old;
	return old;
}

void *hset_del(struct hset *h, const void *key)
{
	if (!h->cap)
		return NULL;
	size_t hole = place_of(h, key, hash_of(key, h->key_size)), mask = h->cap - 1;
	void *old = h->at[hole];
	if (!old)
		return NULL;
	/*
	 * Move later entries into the hole where their probe sequence allows it; so no marks for deleted entries are
	 * needed.
	 */
	for (size_t i = (hole + 1) & mask; h->at[i]; i = (i + 1) & mask) {
		size_t home = h->hashes[i] & mask;
		if (((i - home) & mask) < ((i - hole) & mask))
			continue;
		h->at[hole] = h->at[i];
		h->hashes[hole] = h->hashes[i];
		hole = i;
	}
	h->at[hole] = NULL;
	h->count--;
	return old;
}
