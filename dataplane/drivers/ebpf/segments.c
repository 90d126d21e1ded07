// SPDX-License-Identifier: GPL-2.0-or-later
#include <errno.h>
#include <sys/mman.h>

#include <bpf/bpf.h>

#include "base/thread.h"
#include "dataplane/drivers/ebpf/internal.h"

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
		p = mmap(NULL, bytes_of(s), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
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

int segments_open(struct segments *s)
{
	for (uint32_t id; s->n < s->max && !bpf_map_lookup_elem(s->fd, &s->n, &id);) {
		int fd = bpf_map_get_fd_by_id(id), rc = fd < 0 ? -errno : add(s, fd);
		if (rc)
			return rc;
	}
	return 0;
}

/*
 * Writing to a map of maps takes effect at once, and then waits for an RCU grace period of 10 ms or more. Only a replaced
 * map needs that, so a thread makes the call and waits alone.
 */
struct segment_put {
	pthread_t thread;
	int map_fd, fd, rc;
	uint32_t at;
	bool done;
};

static void *run_put(void *arg)
{
	struct segment_put *p = arg;

	p->rc = map_put_maps(p->map_fd, &p->at, &p->fd, 1);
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

/* Puts a segment behind the last. Returns when the programs see it. */
static int put(struct segments *s, int fd)
{
	struct segment_put *p = XNEW(struct segment_put);
	uint32_t id;

	*p = (struct segment_put){ .map_fd = s->fd, .fd = fd, .at = s->n };
	if (thread_start(&p->thread, run_put, p)) {
		free(p);
		return map_put_maps(s->fd, &s->n, &fd, 1);
	}
	vec_push(&s->puts, p);
	while (bpf_map_lookup_elem(s->fd, &s->n, &id) && !is_done(p))
		usleep(20);
	return is_done(p) ? p->rc : 0;
}

int segments_grow(struct segments *s)
{
	LIBBPF_OPTS(bpf_map_create_opts, o, .map_flags = s->flags);

	if (s->n >= s->max)
		return MESH_E_EXHAUSTED;
	join_puts(s, false);
	CLEAN_CLOSE int fd = bpf_map_create(s->type, NULL, sizeof(uint32_t), s->value_size, s->per, &o);
	int rc = fd < 0 ? fd : put(s, fd);
	return rc ? rc : add(s, TAKE_FD(fd));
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
