/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/map.h"

uint32_t hash32(const void *p, size_t n)
{
	const uint8_t *b = p;
	uint32_t h = 2166136261u;
	for (size_t i = 0; i < n; i++)
		h = (h ^ b[i]) * 16777619u;
	return h;
}

uint64_t hash64(const void *p, size_t n)
{
	const uint8_t *b = p;
	uint64_t h = 14695981039346656037ULL;
	for (size_t i = 0; i < n; i++)
		h = (h ^ b[i]) * 1099511628211ULL;
	return h;
}

/* Of the index only, so it may change: eight bytes a step. */
static uint32_t key_hash(const char *key)
{
	size_t n = strlen(key);
	uint64_t h = n, word;
	for (; n >= sizeof(word); key += sizeof(word), n -= sizeof(word)) {
		memcpy(&word, key, sizeof(word));
		h = (h ^ word) * 0x9e3779b97f4a7c15ULL;
		h ^= h >> 32;
	}
	for (word = 0; n; n--)
		word = word << 8 | (uint8_t)*key++;
	h = (h ^ word) * 0x9e3779b97f4a7c15ULL;
	return (uint32_t)((h ^ h >> 32) * 0x9e3779b97f4a7c15ULL >> 32);
}

void map_fini(struct map *m)
{
	for (size_t i = 0; i < m->len; i++)
		free(m->entries[i].key);
	free(m->entries);
	free(m->index);
	*m = (struct map){ 0 };
}

void map_free_values(struct map *m)
{
	MAP_FOREACH(m, e)
		free(e->value);
	map_fini(m);
}

/* The index slot that holds key, or the free slot where it belongs. */
static size_t slot_of(const struct map *m, const char *key, uint32_t hash)
{
	size_t mask = m->index_cap - 1;
	for (size_t i = hash & mask;; i = (i + 1) & mask) {
		const struct map_slot *s = &m->index[i];
		if (!s->at)
			return i;
		if (s->hash != hash)
			continue;
		const char *found = m->entries[s->at - 1].key;
		if (found && strcmp(found, key) == 0)
			return i;
	}
}

static void index_add(struct map *m, struct map_slot slot)
{
	size_t mask = m->index_cap - 1, i = slot.hash & mask;
	while (m->index[i].at)
		i = (i + 1) & mask;
	m->index[i] = slot;
}

/* Removes deleted entries, and rebuilds the index with room for twice the others. */
static void rebuild(struct map *m)
{
	CLEAN_FREE struct map_slot *old = m->index;
	size_t old_cap = m->index_cap, live = 0;

	m->index_cap = 16;
	while (m->index_cap < (m->count + 1) * 3)
		m->index_cap *= 2;
	m->index = xcalloc(m->index_cap, sizeof(*m->index));
	if (m->count == m->len) { /* no entry moves, so no key has to be read */
		for (size_t i = 0; i < old_cap; i++)
			if (old[i].at)
				index_add(m, old[i]);
		return;
	}
	MAP_FOREACH(m, e) {
		m->entries[live++] = *e;
		index_add(m, (struct map_slot){ (uint32_t)live, key_hash(e->key) });
	}
	m->len = live;
}

static struct map_entry *find(const struct map *m, const char *key)
{
	if (!m->count)
		return NULL;
	uint32_t at = m->index[slot_of(m, key, key_hash(key))].at;
	return at ? &m->entries[at - 1] : NULL;
}

void *map_get(const struct map *m, const char *key)
{
	struct map_entry *e = find(m, key);
	return e ? e->value : NULL;
}

bool map_has(const struct map *m, const char *key)
{
	return find(m, key) != NULL;
}

void *map_put(struct map *m, const char *key, void *value)
{
	uint32_t hash = key_hash(key), at = m->count ? m->index[slot_of(m, key, hash)].at : 0;
	if (at) {
		struct map_entry *e = &m->entries[at - 1];
		void *old = e->value;
		e->value = value;
		return old;
	}
	/* Deleted entries keep their index slot until a rebuild, so len counts towards the load. */
	if ((m->len + 1) * 2 > m->index_cap)
		rebuild(m);
	if (m->len == m->cap) {
		m->cap = m->cap ? m->cap * 2 : 8;
		m->entries = xrealloc(m->entries, m->cap * sizeof(*m->entries));
	}
	m->entries[m->len] = (struct map_entry){ .key = xstrdup(key), .value = value };
	index_add(m, (struct map_slot){ (uint32_t)++m->len, hash });
	m->count++;
	return NULL;
}

void *map_ensure(struct map *m, const char *key, size_t size)
{
	void *value = map_get(m, key);
	if (!value)
		map_put(m, key, value = xcalloc(1, size));
	return value;
}

void *map_del(struct map *m, const char *key)
{
	struct map_entry *e = find(m, key);
	if (!e)
		return NULL;
	void *old = e->value;
	free(e->key);
	*e = (struct map_entry){ 0 };
	if (--m->count == 0) {
		m->len = 0;
		memset(m->index, 0, m->index_cap * sizeof(*m->index));
	}
	return old;
}
