// SPDX-License-Identifier: GPL-2.0-or-later
#include <errno.h>
#include <fcntl.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/ebpf/internal.h"

/* An empty hash map costs 16 bytes for each entry that it could hold. */
#define GROWTH_FACTOR 8

static struct table_entry *entry_of(const struct table *t, const void *key)
{
	return hset_get(&t->entries, key);
}

static void entry_put(struct table *t, const void *key, const void *value, uint64_t pass)
{
	struct table_entry *en = entry_of(t, key);

	if (!en) {
		en = xcalloc(1, sizeof(*en) + t->value_size);
		memcpy(en->key, key, t->key_size);
		(void)hset_put(&t->entries, en);
	}
	memcpy(en->value, value, t->value_size);
	en->pass = pass;
}

int table_open(struct table *t, int fd, uint32_t key_size, uint32_t value_size, uint32_t max)
{
	uint8_t key[TABLE_KEY_MAX], next[sizeof(key)];
	CLEAN_FREE uint8_t *value = xcalloc(1, value_size);
	bool first = true;

	*t = (struct table){ .fd = fd, .key_size = key_size, .value_size = value_size, .max = max };
	t->entries = HSET(struct table_entry, key);
	t->entries.key_size = key_size;
	while (bpf_map_get_next_key(fd, first ? NULL : key, next) == 0) {
		if (bpf_map_lookup_elem(fd, next, value) == 0)
			entry_put(t, next, value, 0);
		memcpy(key, next, key_size);
		first = false;
	}
	return errno == ENOENT ? 0 : -errno;
}

int table_open_growing(struct table *t)
{
	struct growing g = t->growing;
	int rc = table_open(t, g.fd, bpf_map__key_size(g.def), bpf_map__value_size(g.def), g.limit);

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

/* Makes room for one more entry, unless the map has its largest size. */
static int make_room(struct table *t)
{
	struct growing *g = &t->growing;

	if (!g->def || t->entries.count < g->size || g->size >= g->limit)
		return 0;
	CLEAN_CLOSE int left = fcntl(g->fd, F_DUPFD_CLOEXEC, 0);
	if (left < 0)
		return -errno;
	int rc = growing_resize(g, g->size < g->limit / GROWTH_FACTOR ? g->size * GROWTH_FACTOR : g->limit);
	return rc ? rc : map_each(left, t->key_size, t->value_size, on_left, t);
}

void table_fini(struct table *t)
{
	growing_close(&t->growing);
	HSET_FOREACH(&t->entries, struct table_entry, en)
		free(en);
	hset_fini(&t->entries);
}

const void *table_get(const struct table *t, const void *key)
{
	struct table_entry *en = entry_of(t, key);

	return en ? en->value : NULL;
}

int table_set(struct table *t, const void *key, const void *value, uint64_t pass, const char *what,
              struct mesh_err *err)
{
	struct table_entry *en = entry_of(t, key);

	if (en && memcmp(en->value, value, t->value_size) == 0) {
		en->pass = pass;
		return 0;
	}
	int rc = en ? 0 : make_room(t);
	if (rc)
		return mesh_fail(err, rc, "map '%s' cannot grow", what);
	if (bpf_map_update_elem(t->fd, key, value, BPF_ANY)) {
		rc = errno == E2BIG || errno == ENOSPC ? MESH_E_EXHAUSTED : -errno;
		if (rc == MESH_E_EXHAUSTED)
			return mesh_fail(err, rc, "map '%s' is full: a node holds %u", what, t->max);
		return mesh_fail(err, rc, "map '%s': cannot write", what);
	}
	entry_put(t, key, value, pass);
	return 0;
}

void table_del(struct table *t, const void *key)
{
	/* Fails when it is absent, which is fine. */
	(void)bpf_map_delete_elem(t->fd, key);
	free(hset_del(&t->entries, key));
}

void table_sweep(struct table *t, uint64_t pass, void (*gone)(void *arg, const void *key, const void *value), void *arg)
{
	struct VEC(struct table_entry *) old = {};

	HSET_FOREACH(&t->entries, struct table_entry, en)
		if (en->pass != pass)
			vec_push(&old, en);
	for (size_t i = 0; i < old.len; i++) {
		if (gone)
			gone(arg, old.data[i]->key, old.data[i]->value);
		table_del(t, old.data[i]->key);
	}
	vec_fini(&old);
}
