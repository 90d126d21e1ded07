// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Opens the tables that grow, and enlarges the LRU tables before they evict anything. That is the work of a thread of its
 * own, which the programs wake: a table can fill within a tenth of a second, and the data plane's thread may be busy for
 * longer.
 */
#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/os/thread.h"
#include "dataplane/drivers/ebpf/internal.h"

#define RETRY_MS 1000
/* The size of an optional table until its feature is configured. */
#define UNUSED_SIZE 256
#define FIRST_LRU (TABLE_FLOWS + 1)

static unsigned cpus(void)
{
	long n = sysconf(_SC_NPROCESSORS_ONLN);

	return n > 0 ? (unsigned)n : 1;
}

static bool is_brief(enum abi_table t)
{
	return t == TABLE_SYNS || t == TABLE_SYN_CHOICES || t == TABLE_FRAGMENTS;
}

/* Any task may send UDP to a service address, so the tables for that are not optional. */
static bool is_optional(enum abi_table t)
{
	return t == TABLE_AFFINITY || t == TABLE_ADMITTED || t == TABLE_TALKS || t == TABLE_UDP_FLOWS ||
	       t == TABLE_UDP_CHOICES;
}

static uint32_t first_size(enum abi_table t, uint32_t limit)
{
	return sizes_first(is_brief(t) ? 2048 : 4096, cpus(), limit);
}

/* ---- opening ---- */

struct opening {
	struct growing *table;
	uint32_t first;
	bool shrinks, optional;
	pthread_t thread;
	bool has_thread;
	int rc;
};

static void *open_one(void *arg)
{
	struct opening *o = arg;
	struct growing *g = o->table;
	uint32_t fresh = o->optional ? UNUSED_SIZE : o->first;
	uint64_t used = 0;

	/* No table shrinks to UNUSED_SIZE: the programs run, and the features are not known yet. */
	o->rc = growing_open(g, o->shrinks ? fresh : g->limit);
	if (o->rc || !o->shrinks || g->size <= o->first || growing_used(g, &used))
		return NULL;
	uint32_t size = sizes_for(used, o->first, g->limit);
	int rc = size < g->size ? growing_resize(g, size) : 0;
	if (rc)
		log_warn("a table cannot shrink table=%s error=%s", g->name, mesh_code_text(rc));
	return NULL;
}

/* Each table waits for an RCU grace period. In threads, they all wait for the same one. */
static int open_at_once(struct opening *all, size_t n)
{
	int rc = 0;

	for (size_t i = 0; i < n; i++)
		all[i].has_thread = !thread_start(&all[i].thread, open_one, &all[i]);
	for (size_t i = 0; i < n; i++) {
		if (all[i].has_thread)
			pthread_join(all[i].thread, NULL);
		else
			open_one(&all[i]);
		rc = rc ? rc : all[i].rc;
	}
	return rc;
}

int growth_open_tables(struct ebpf *e, struct growing *const *others, size_t n)
{
	static const char *const names[] = {
#define X(id, map, key, value) #map,
		ABI_TABLES(X)
#undef X
	};
	CLEAN_FREE struct opening *all = xcalloc(TABLE_MAX + n, sizeof(*all));

	for (enum abi_table t = FIRST_LRU; t < TABLE_MAX; t++) {
		struct growing *g = &e->lru[t];
		growing_init(g, e, names[t]);
		all[t] = (struct opening){
			.table = g, .first = first_size(t, g->limit), .shrinks = e->grows, .optional = is_optional(t)
		};
	}
	for (size_t i = 0; i < n; i++)
		all[TABLE_MAX + i] =
			(struct opening){ .table = others[i], .first = others[i]->limit / 32, .shrinks = e->grows };
	int rc = open_at_once(all + FIRST_LRU, TABLE_MAX - FIRST_LRU + n);
	e->table_fd[TABLE_FLOWS] = loaded_map(e, "flows")->fd;
	for (enum abi_table t = FIRST_LRU; t < TABLE_MAX; t++)
		e->table_fd[t] = e->lru[t].fd;
	return rc;
}

/* ---- the thread ---- */

struct growth {
	struct ebpf *e;
	struct lru_size sizes[TABLE_MAX]; /* under lru_lock */
	bool prepared[TABLE_MAX];         /* of the data plane's thread */
	struct ring_buffer *ring;
	int steps_fd, stop_fd;
	pthread_t thread;
};

static int set_step(const struct growth *g, uint32_t t)
{
	uint32_t step = sizes_step(&g->sizes[t], cpus());

	return bpf_map_update_elem(g->steps_fd, &t, &step, BPF_ANY) ? -errno : 0;
}

static int review(struct growth *g, enum abi_table t, uint64_t inserted)
{
	struct growing *table = &g->e->lru[t];
	struct lru_size *s = &g->sizes[t];
	int64_t now = clock_mono_ns();
	uint64_t used = 0;
	int rc = s->brief ? 0 : growing_used(table, &used);
	uint32_t size = s->size == UNUSED_SIZE ? first_size(t, s->limit) : sizes_next(s, used, now);

	if (!rc && size != s->size) {
		rc = growing_resize(table, size);
		s->size = table->size;
		rc = rc ? rc : set_step(g, t);
		if (!rc)
			log_info("a table has grown table=%s entries=%u", table->name, size);
	}
	if (rc)
		return rc;
	s->used = used;
	s->inserted = inserted;
	s->at_ns = now;
	return 0;
}

/* An optional table that has got an entry is needed, whether it was prepared or not. */
static bool is_due(const struct lru_size *s, uint64_t inserted, bool all)
{
	return s->size == UNUSED_SIZE ? inserted > 0 : sizes_is_due(s, inserted) || (all && !s->brief);
}

/* all: also the tables that are not due. False: a table that needs to grow cannot. */
static bool review_tables(struct growth *g, bool all, bool quiet)
{
	bool ok = true;

	for (enum abi_table t = FIRST_LRU; t < TABLE_MAX; t++) {
		uint64_t inserted = counters_sum(g->e->inserted_fd, t);
		pthread_mutex_lock(&g->e->lru_lock);
		int rc = is_due(&g->sizes[t], inserted, all) ? review(g, t, inserted) : 0;
		pthread_mutex_unlock(&g->e->lru_lock);
		if (rc && !quiet)
			log_warn("a table cannot grow, and drops its oldest entries when it is full table=%s error=%s",
			         g->e->lru[t].name, mesh_code_text(rc));
		ok = ok && !rc;
	}
	return ok;
}

static int on_wake(void *arg, void *data, size_t n)
{
	(void)arg;
	(void)data;
	(void)n;
	return 0;
}

static void *run(void *arg)
{
	struct growth *g = arg;
	struct pollfd fds[] = { { .fd = g->stop_fd, .events = POLLIN },
		                { .fd = ring_buffer__epoll_fd(g->ring), .events = POLLIN } };

	for (bool ok = review_tables(g, true, false);; ok = review_tables(g, false, !ok)) {
		/* After a failure the programs' calls are not heard, so that memory is not asked for all the time. */
		if (poll(fds, ok ? 2 : 1, ok ? -1 : RETRY_MS) > 0 && fds[0].revents)
			return NULL;
		(void)ring_buffer__consume(g->ring); /* its records say nothing that the counters do not */
	}
}

static void growth_free(struct growth *g)
{
	ring_buffer__free(g->ring);
	if (g->stop_fd >= 0)
		close(g->stop_fd);
	free(g);
}

int growth_start(struct ebpf *e)
{
	struct growth *g = XNEW(struct growth);

	g->e = e;
	g->steps_fd = loaded_map(e, "growth_steps")->fd;
	g->stop_fd = eventfd(0, EFD_CLOEXEC);
	g->ring = g->stop_fd < 0 ? NULL : ring_buffer__new(loaded_map(e, "growth_ring")->fd, on_wake, g, NULL);
	int rc = g->ring ? 0 : -errno;
	for (enum abi_table t = FIRST_LRU; t < TABLE_MAX && !rc; t++) {
		g->sizes[t] = (struct lru_size){ .size = e->lru[t].size,
			                         .limit = e->lru[t].limit,
			                         .brief = is_brief(t),
			                         .inserted = counters_sum(e->inserted_fd, t),
			                         .at_ns = clock_mono_ns() };
		rc = set_step(g, t);
	}
	rc = rc ? rc : thread_start(&g->thread, run, g);
	if (rc)
		growth_free(g);
	else
		e->growth = g;
	return rc;
}

void growth_prepare(struct ebpf *e, enum abi_table t)
{
	struct growth *g = e->growth;

	if (!g || g->prepared[t])
		return;
	g->prepared[t] = true;
	pthread_mutex_lock(&e->lru_lock);
	int rc = g->sizes[t].size == UNUSED_SIZE ? review(g, t, counters_sum(e->inserted_fd, t)) : 0;
	pthread_mutex_unlock(&e->lru_lock);
	if (rc)
		log_warn("a table cannot grow before its first entries table=%s error=%s", e->lru[t].name,
		         mesh_code_text(rc));
}

void growth_stop(struct ebpf *e)
{
	struct growth *g = TAKE(e->growth);

	if (!g)
		return;
	(void)eventfd_write(g->stop_fd, 1); /* fails only when the counter is full */
	pthread_join(g->thread, NULL);
	growth_free(g);
}
