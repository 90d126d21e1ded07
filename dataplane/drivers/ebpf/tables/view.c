// SPDX-License-Identifier: GPL-2.0-or-later
#include <errno.h>
#include <sys/mman.h>

#include "dataplane/drivers/ebpf/internal.h"

static size_t length(const struct map_view *v, size_t at)
{
	return at + v->part > v->size ? v->size - at : v->part;
}

static bool map_part(struct map_view *v, size_t at)
{
	return mmap(v->base + at, length(v, at), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, v->fd, (off_t)at) !=
	       MAP_FAILED;
}

static bool unmap_part(struct map_view *v, size_t at)
{
	return mmap(v->base + at, length(v, at), PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED, -1,
	            0) != MAP_FAILED;
}

static bool is_zero(const char *p, size_t n)
{
	return !p[0] && memcmp(p, p + 1, n - 1) == 0;
}

int view_open(struct map_view *v, int fd, size_t size)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE);

	*v = (struct map_view){ .fd = fd, .size = (size + page - 1) & ~(page - 1) };
	v->part = (v->size / 64 + page) & ~(page - 1); /* at most 64 parts: a bit each */
	v->base = mmap(NULL, v->size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (v->base == MAP_FAILED) {
		v->base = NULL;
		return -errno;
	}
	for (size_t at = 0, i = 0; at < v->size; at += v->part, i++) {
		if (!map_part(v, at))
			return -errno;
		if (!is_zero(v->base + at, length(v, at)))
			v->mapped |= 1ULL << i;
		else if (!unmap_part(v, at))
			return -errno;
	}
	return 0;
}

bool view_use(struct map_view *v, size_t offset)
{
	size_t i = offset / v->part;

	if (!view_has(v, offset) && map_part(v, i * v->part))
		v->mapped |= 1ULL << i;
	return view_has(v, offset);
}

void view_close(struct map_view *v)
{
	if (v->base)
		munmap(v->base, v->size);
	*v = (struct map_view){};
}

/* What the programs count in a service while it is copied is lost. */
static bool grow_services(struct ebpf *e)
{
	struct growing *g = &e->services_map;
	uint32_t size = g->size;
	struct map_view v;

	/* A failure to pin the new map leaves it in use. */
	if (growing_resize(g, size < g->limit / 8 ? size * 8 : g->limit) && g->size == size)
		return false;
	if (view_open(&v, g->fd, g->size * sizeof(*e->services)))
		abort(); /* as for all memory (docs/internals/contributing.md): the old view writes to a map that no program reads */
	view_close(&e->services_view);
	e->services_view = v;
	e->services = (struct abi_service *)v.base;
	return true;
}

bool service_room(struct ebpf *e, uint32_t i)
{
	return (i < e->services_map.size || grow_services(e)) && view_use(&e->services_view, i * sizeof(*e->services));
}
