// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * A table that is replaced by one of another size while programs use it (bpf/maps/tables.h). The table in use is also pinned
 * under its plain name, with its types, where a hand-over looks for it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/internal.h"

#define BATCH 512

/* Returns the number of entries, of which there is room for n; -ENOENT: the walk has ended. */
static int next_batch(struct map_walk *w, int fd, void *keys, void *values, uint32_t n)
{
	uint32_t next = 0, *cursor = w->begun ? &w->cursor : NULL;

	if (w->ended)
		return -ENOENT;
	if (bpf_map_lookup_batch(fd, cursor, &next, keys, values, &n, NULL)) {
		if (errno != ENOENT)
			return -errno;
		w->ended = true;
	}
	w->begun = true;
	w->cursor = next;
	return (int)n;
}

int map_each_of(struct map_walk *w, int fd, size_t key_size, size_t value_size, entry_fn fn, void *arg)
{
	CLEAN_FREE char *keys = xcalloc(BATCH, key_size), *values = xcalloc(BATCH, value_size);

	for (uint32_t batch = BATCH;;) {
		pthread_mutex_lock(&w->lock);
		int n = next_batch(w, fd, keys, values, batch);
		pthread_mutex_unlock(&w->lock);
		if (n == -ENOSPC) {
			/* One bucket holds more than the batch. */
			batch *= 4;
			keys = xrealloc(keys, batch * key_size);
			values = xrealloc(values, batch * value_size);
			continue;
		}
		if (n < 0)
			return n == -ENOENT ? 0 : n;
		for (int i = 0; i < n; i++)
			fn(arg, keys + i * key_size, values + i * value_size);
	}
}

int map_each(int fd, size_t key_size, size_t value_size, entry_fn fn, void *arg)
{
	return map_each_of(&MAP_WALK, fd, key_size, value_size, fn, arg);
}

int map_put_maps(int fd, const uint32_t *keys, const int *fds, uint32_t n)
{
	uint32_t done = n;

	if (!bpf_map_update_batch(fd, keys, fds, &done, NULL))
		return 0;
	/* Kernels before 5.17 have no batches for maps of maps. */
	for (uint32_t i = 0; i < n; i++)
		if (bpf_map_update_elem(fd, &keys[i], &fds[i], BPF_ANY))
			return -errno;
	return 0;
}

bool growing_is_definition(const struct bpf_map *m)
{
	const char *end = strrchr(bpf_map__name(m), '_');

	return end && streq(end, "_def");
}

void growing_init(struct growing *g, const struct ebpf *e, const char *name)
{
	CLEAN_FREE char *def = xasprintf("%s_def", name), *ref = xasprintf("%s_ref", name);

	*g = (struct growing){ .name = name, .dir = e->map_dir, .def = loaded_map(e, def), .fd = -1 };
	g->ref_fd = loaded_map(e, ref)->fd;
	g->btf_fd = e->btf_fd;
	g->limit = g->def->max_entries;
}

void growing_close(struct growing *g)
{
	if (g->def && g->fd >= 0)
		close(g->fd);
	*g = (struct growing){ .fd = -1 };
}

static int create(const struct growing *g, uint32_t size)
{
	LIBBPF_OPTS(bpf_map_create_opts, o, .map_flags = g->def->map_flags, .btf_fd = (uint32_t)g->btf_fd,
	            .btf_key_type_id = g->def->btf_key_type_id, .btf_value_type_id = g->def->btf_value_type_id);

	return bpf_map_create(g->def->type, g->name, g->def->key_size, g->def->value_size, size, &o);
}

static int pin(const struct growing *g)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", g->dir, g->name), *next = xasprintf("%s_next", path);

	(void)unlink(next); /* left by a daemon that was killed here */
	return bpf_obj_pin(g->fd, next) || rename(next, path) ? -errno : 0;
}

/* -ENOENT: the place is empty. */
static int open_ref(const struct growing *g, uint32_t which)
{
	uint32_t id;

	return bpf_map_lookup_elem(g->ref_fd, &which, &id) ? -errno : bpf_map_get_fd_by_id(id);
}

bool growing_exists(const struct growing *g)
{
	CLEAN_CLOSE int fd = open_ref(g, g->place);

	return fd >= 0;
}

/* The place of the table that is being copied. */
static uint32_t place_before(const struct growing *g)
{
	return g->place + ABI_REF_BEFORE;
}

struct walk {
	const struct growing *g;
	int to, rc;
	uint64_t used;
};

static int walk(struct walk *w, int fd, entry_fn fn)
{
	int rc = map_each(fd, w->g->def->key_size, w->g->def->value_size, fn, w);

	return rc ? rc : w->rc;
}

static bool is_array(const struct growing *g)
{
	return g->def->type == BPF_MAP_TYPE_ARRAY;
}

static bool is_unused(const struct growing *g, const char *value)
{
	return is_array(g) && !value[0] && !memcmp(value, value + 1, g->def->value_size - 1);
}

static void on_entry(void *arg, const void *key, const void *value)
{
	struct walk *w = arg;

	if (!is_unused(w->g, value))
		w->used = is_array(w->g) ? *(const uint32_t *)key + 1 : w->used + 1;
}

int growing_used(const struct growing *g, uint64_t *out)
{
	struct walk w = { .g = g };
	int rc = walk(&w, g->fd, on_entry);

	*out = w.used;
	return rc;
}

static void on_copy(void *arg, const void *key, const void *value)
{
	struct walk *w = arg;

	if (!is_unused(w->g, value) && bpf_map_update_elem(w->to, key, value, is_array(w->g) ? BPF_ANY : BPF_NOEXIST) &&
	    errno != EEXIST)
		w->rc = -errno;
}

/* Entries that a hash map has already are newer, and stay. */
static int copy(const struct growing *g, int from, int to)
{
	return walk(&(struct walk){ .g = g, .to = to }, from, on_copy);
}

/* Copies the table that was replaced, if there is one, and frees it. */
static int finish(const struct growing *g)
{
	uint32_t which = place_before(g);
	CLEAN_CLOSE int before = open_ref(g, which);

	if (before < 0)
		return before == -ENOENT ? 0 : before;
	int rc = copy(g, before, g->fd);
	return bpf_map_delete_elem(g->ref_fd, &which) ? -errno : rc;
}

int growing_open(struct growing *g, uint32_t first)
{
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info), now = g->place;
	int rc = 0;

	g->fd = open_ref(g, now);
	if (g->fd == -ENOENT) {
		g->fd = create(g, first < g->limit ? first : g->limit);
		rc = g->fd < 0 ? 0 : map_put_maps(g->ref_fd, &now, &g->fd, 1);
	}
	if (g->fd < 0 || rc)
		return rc ? rc : g->fd;
	if (bpf_obj_get_info_by_fd(g->fd, &info, &len))
		return -errno;
	g->size = info.max_entries;
	rc = pin(g);
	return rc ? rc : finish(g);
}

int growing_resize(struct growing *g, uint32_t size)
{
	CLEAN_CLOSE int next = create(g, size);
	const uint32_t places[] = { place_before(g), g->place };
	const int fds[] = { g->fd, next };
	int rc;

	if (next < 0)
		return next;
	/* Writing to a map of maps returns when no program uses the replaced map any more. */
	if (g->live) {
		rc = map_put_maps(g->ref_fd, places, fds, 2);
	} else {
		rc = copy(g, g->fd, next);
		rc = rc ? rc : map_put_maps(g->ref_fd, &places[1], &next, 1);
	}
	if (rc)
		return rc;
	if (dup3(next, g->fd, O_CLOEXEC) < 0)
		return -errno;
	g->size = size;
	rc = finish(g);
	return rc ? rc : pin(g);
}
