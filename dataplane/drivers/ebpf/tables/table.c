// SPDX-License-Identifier: GPL-2.0-or-later
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>

#include <bpf/bpf.h>

#include "dataplane/drivers/ebpf/internal.h"

/* An empty hash map costs 16 bytes for each entry that it could hold. */
#define GROWTH_FACTOR 8
#define BATCH 512

static struct table_entry *entry_of(const struct table *t, const void *key)
{
	return hset_get(&t->entries, key);
}

/* en: the entry of key; NULL makes one. */
static struct table_entry *entry_put(struct table *t, struct table_entry *en, const void *key, const void *value,
                                     uint64_t pass)
{
	if (!en) {
		en = xcalloc(1, t->entries.offset + t->key_size);
		memcpy(table_key(t, en), key, t->key_size);
		(void)hset_put(&t->entries, en);
	}
	memcpy(en->value, value, t->value_size);
	en->pass = pass;
	return en;
}

int table_open(struct table *t, int fd, uint32_t key_size, uint32_t value_size, uint32_t max)
{
	uint8_t key[TABLE_KEY_MAX], next[sizeof(key)];
	CLEAN_FREE uint8_t *value = xcalloc(1, value_size);
	bool first = true;

	*t = (struct table){ .fd = fd, .key_size = key_size, .value_size = value_size, .max = max };
	/* A key is aligned as far as a struct of its size may need. */
	t->entries.offset = sizeof(struct table_entry) + roundup(value_size, key_size % 8 ? 4 : 8);
	t->entries.key_size = key_size;
	while (bpf_map_get_next_key(fd, first ? NULL : key, next) == 0) {
		if (bpf_map_lookup_elem(fd, next, value) == 0)
			entry_put(t, entry_of(t, next), next, value, 0);
		memcpy(key, next, key_size);
		first = false;
	}
	return errno == ENOENT ? 0 : -errno;
}

int table_open_growing(struct table *t)
{
	struct growing g = t->growing;
	int rc = table_open(t, g.fd, g.def->key_size, g.def->value_size, g.limit);

	t->growing = g;
	return rc;
}

/* A program may have changed the entry after it was copied. */
static void on_left(void *arg, const void *key, const void *value)
{
	const struct table *t = arg;
	const struct table_entry *en = entry_of(t, key);

	if (en && memcmp(en->value, value, t->value_size) != 0)
		(void)bpf_map_update_elem(t->fd, key, value, BPF_EXIST); /* on failure the copy stays */
}

/* Makes room for n entries, unless the map has its largest size. */
static int make_room(struct table *t, size_t n)
{
	struct growing *g = &t->growing;
	uint32_t size = g->size;

	while (g->def && size < n && size < g->limit)
		size = size < g->limit / GROWTH_FACTOR ? size * GROWTH_FACTOR : g->limit;
	if (size == g->size)
		return 0;
	CLEAN_CLOSE int left = fcntl(g->fd, F_DUPFD_CLOEXEC, 0);
	if (left < 0)
		return -errno;
	int rc = growing_resize(g, size);
	return rc ? rc : map_each(left, t->key_size, t->value_size, on_left, t);
}

void table_fini(struct table *t)
{
	growing_close(&t->growing);
	HSET_FOREACH(&t->entries, struct table_entry, en)
		free(en);
	hset_fini(&t->entries);
	vec_fini(&t->queue);
}

const void *table_get(const struct table *t, const void *key)
{
	struct table_entry *en = entry_of(t, key);

	return en ? en->value : NULL;
}

static int write_entry(const struct table *t, const void *key, const void *value, const char *what,
                       struct mesh_err *err)
{
	if (!bpf_map_update_elem(t->fd, key, value, BPF_ANY))
		return 0;
	if (errno == E2BIG || errno == ENOSPC)
		return mesh_fail(err, MESH_E_EXHAUSTED, "map '%s' is full: a node holds %u", what, t->max);
	return mesh_fail(err, -errno, "map '%s': cannot write", what);
}

int table_set(struct table *t, const void *key, const void *value, uint64_t pass, const char *what,
              struct mesh_err *err)
{
	struct table_entry *en = entry_of(t, key);
	/* Queued entries have the first claim to the room that is left. */
	int rc = en || t->entries.count < t->max ? 0 : table_flush(t, what, err);

	if (rc)
		return rc;
	rc = en ? 0 : make_room(t, t->entries.count + 1);
	if (rc)
		return mesh_fail(err, rc, "map '%s' cannot grow", what);
	if (!en || (!en->queued && memcmp(en->value, value, t->value_size) != 0))
		rc = write_entry(t, key, value, what, err);
	if (!rc)
		entry_put(t, en, key, value, pass);
	return rc;
}

bool table_queue(struct table *t, const void *key, const void *value, uint64_t pass)
{
	if (t->entries.count >= t->max || entry_of(t, key))
		return false;
	struct table_entry *en = entry_put(t, NULL, key, value, pass);
	en->queued = true;
	vec_push(&t->queue, en);
	return true;
}

/* Writes the last n entries of the queue. */
static int write_batch(struct table *t, uint32_t n, const char *what, struct mesh_err *err)
{
	CLEAN_FREE char *keys = xcalloc(n, t->key_size), *values = xcalloc(n, t->value_size);
	struct table_entry **batch = t->queue.data + t->queue.len - n;
	uint32_t done = n;

	for (size_t i = 0; i < n; i++) {
		memcpy(keys + i * t->key_size, table_key(t, batch[i]), t->key_size);
		memcpy(values + i * t->value_size, batch[i]->value, t->value_size);
	}
	if (bpf_map_update_batch(t->fd, keys, values, &done, NULL))
		return mesh_fail(err, -errno, "map '%s': cannot write", what);
	for (size_t i = 0; i < n; i++)
		batch[i]->queued = false;
	t->queue.len -= n;
	return 0;
}

int table_flush(struct table *t, const char *what, struct mesh_err *err)
{
	int rc = t->queue.len ? make_room(t, t->entries.count) : 0;

	if (rc)
		return mesh_fail(err, rc, "map '%s' cannot grow", what);
	while (t->queue.len && !rc)
		rc = write_batch(t, t->queue.len < BATCH ? (uint32_t)t->queue.len : BATCH, what, err);
	if (!rc)
		vec_fini(&t->queue);
	return rc;
}

void table_del(struct table *t, const void *key)
{
	struct table_entry *en = hset_del(&t->entries, key);

	/* Fails when it is absent, which is fine. */
	(void)bpf_map_delete_elem(t->fd, key);
	if (en && en->queued)
		vec_remove_item(&t->queue, en);
	free(en);
}

void table_sweep(struct table *t, uint64_t pass, void (*gone)(void *arg, const void *key, const void *value), void *arg)
{
	struct VEC(struct table_entry *) old = {};

	HSET_FOREACH(&t->entries, struct table_entry, en)
		if (en->pass != pass)
			vec_push(&old, en);
	for (size_t i = 0; i < old.len; i++) {
		if (gone)
			gone(arg, table_key(t, old.data[i]), old.data[i]->value);
		table_del(t, table_key(t, old.data[i]));
	}
	vec_fini(&old);
}
