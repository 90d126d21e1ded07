// SPDX-License-Identifier: GPL-2.0-or-later
#include <errno.h>
#include <sys/mman.h>

#include <bpf/bpf.h>

#include "base/os/thread.h"
#include "dataplane/drivers/ebpf/internal.h"

/* An array with so many segments has its next one made ahead of time. */
#define AHEAD_FROM 8

static size_t bytes_of(const struct segments *s)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), size = (size_t)s->value_size * s->per;

	return (size + page - 1) & ~(page - 1);
}

/* Takes fd. */
static int add(struct segments *s, int fd)
{
	void *p = NULL;

	if (s->flags & BPF_F_MMAPABLE) {
		int populate = s->n >= AHEAD_FROM ? MAP_POPULATE : 0; /* saves a fault for each page */
		p = mmap(NULL, bytes_of(s), PROT_READ | PROT_WRITE, MAP_SHARED | populate, fd, 0);
		int rc = p == MAP_FAILED ? -errno : 0;
		close(fd);
		if (rc)
			return rc;
		fd = -1;
	}
	s->memory = xrealloc(s->memory, (s->n + 1) * sizeof(*s->memory));
	s->fds = xrealloc(s->fds, (s->n + 1) * sizeof(*s->fds));
	s->memory[s->n] = p;
	s->fds[s->n++] = fd;
	return 0;
}

static int add_by_id(struct segments *s, uint32_t id)
{
	int fd = bpf_map_get_fd_by_id(id);

	return fd < 0 ? -errno : add(s, fd);
}

int segments_open(struct segments *s)
{
	int rc = 0;

	for (uint32_t id; !rc && s->n < s->max && !bpf_map_lookup_elem(s->fd, &s->n, &id);)
		rc = add_by_id(s, id);
	return rc;
}

/* Makes an empty segment. Reads only members of s that never change. */
static int put(const struct segments *s, uint32_t at)
{
	LIBBPF_OPTS(bpf_map_create_opts, o, .map_flags = s->flags);
	CLEAN_CLOSE int fd = bpf_map_create(s->type, NULL, sizeof(uint32_t), s->value_size, s->per, &o);

	return fd < 0 ? fd : map_put_maps(s->fd, &at, &fd, 1);
}

/*
 * Writing to a map of maps takes effect at once, and then waits for an RCU grace period of 10 ms or more. Only a replaced
 * map needs that, so a thread makes the call and waits alone.
 */
struct segment_put {
	pthread_t thread;
	const struct segments *into;
	int rc;
	uint32_t at;
	bool done;
};

static void *run_put(void *arg)
{
	struct segment_put *p = arg;

	p->rc = put(p->into, p->at);
	__atomic_store_n(&p->done, true, __ATOMIC_RELEASE);
	return NULL;
}

static bool is_done(const struct segment_put *p)
{
	return __atomic_load_n(&p->done, __ATOMIC_ACQUIRE);
}

static void join_puts(struct segments *s, bool all)
{
	for (size_t i = s->puts.len; i-- > 0;) {
		if (!all && !is_done(s->puts.data[i]))
			continue;
		pthread_join(s->puts.data[i]->thread, NULL);
		free(s->puts.data[i]);
		vec_remove(&s->puts, i);
	}
}

/* The thread that puts a segment behind the last; starts it if there is none. NULL: it cannot start. */
static const struct segment_put *next_put(struct segments *s)
{
	for (size_t i = 0; i < s->puts.len; i++)
		if (s->puts.data[i]->at == s->n)
			return s->puts.data[i];

	CLEAN_FREE struct segment_put *p = XNEW(struct segment_put);
	*p = (struct segment_put){ .into = s, .at = s->n };
	if (thread_start(&p->thread, run_put, p))
		return NULL;
	vec_push(&s->puts, p);
	return TAKE(p);
}

/* Returns when the programs see a segment behind the last. */
static int await_next(struct segments *s, uint32_t *id)
{
	if (!bpf_map_lookup_elem(s->fd, &s->n, id))
		return 0;

	const struct segment_put *p = next_put(s);
	for (; p && !is_done(p); usleep(20))
		if (!bpf_map_lookup_elem(s->fd, &s->n, id))
			return 0;
	int rc = p ? p->rc : put(s, s->n);
	return rc ? rc : bpf_map_lookup_elem(s->fd, &s->n, id);
}

int segments_grow(struct segments *s)
{
	uint32_t id;

	if (s->n >= s->max)
		return MESH_E_EXHAUSTED;
	join_puts(s, false);
	int rc = await_next(s, &id);
	rc = rc ? rc : add_by_id(s, id);
	if (!rc && s->n >= AHEAD_FROM && s->n < s->max)
		(void)next_put(s); /* after a failure the next call tries again */
	return rc;
}

void segments_fini(struct segments *s)
{
	join_puts(s, true);
	vec_fini(&s->puts);
	for (uint32_t i = 0; i < s->n; i++) {
		if (s->memory[i])
			munmap(s->memory[i], bytes_of(s));
		if (s->fds[i] >= 0)
			close(s->fds[i]);
	}
	free(s->memory);
	free(s->fds);
	*s = (struct segments){ .fd = -1 };
}
