// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Keeps the tables that the programs write as large as their entries need. A thread of its own enlarges them, which the programs
 * wake: a table can fill within a tenth of a second, and the data plane's thread may be busy for longer.
 */
#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/os/thread.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/drivers/ebpf/tables/opening.h"
#include "dataplane/drivers/ebpf/tables/cgroup.h"

#define RETRY_MS 1000
/* A table shrinks when it has been too large for this long. */
#define TOO_LARGE_NS (60 * NS_PER_SEC)

struct growth {
	struct ebpf *e;
	struct lru_size sizes[ABI_ALL_TABLES]; /* under lru_lock */
	bool told[ABI_ALL_TABLES];             /* the log says that the memory limit keeps it small; under lru_lock */
	bool prepared[TABLE_MAX];              /* of the data plane's thread */
	struct ring_buffer *ring;
	int steps_fd, stop_fd;
	pthread_t thread;
};

static bool lacks_overflow(const struct ebpf *e, unsigned t)
{
	return opening_may_overflow(t) && e->table_fd[ABI_OVERFLOW(t)] < 0;
}

static int set_step(const struct growth *g, uint32_t t)
{
	struct lru_size s = g->sizes[t];

	if (lacks_overflow(g->e, t))
		s.limit = UINT32_MAX;

	uint32_t step = sizes_step(&s, opening_cpus());

	return bpf_map_update_elem(g->steps_fd, &t, &step, BPF_ANY) ? -errno : 0;
}

static int watch_table(struct growth *g, unsigned t)
{
	const struct growing *table = &g->e->lru[t];

	g->sizes[t] = (struct lru_size){ .size = table->size,
		                         .limit = table->limit,
		                         .brief = sizes_is_brief(t),
		                         .inserted = counters_sum(g->e->inserted_fd, t),
		                         .at_ns = clock_mono_ns() };
	return set_step(g, t);
}

static int resize(struct growth *g, unsigned t, uint32_t size)
{
	struct growing *table = &g->e->lru[t];
	struct lru_size *s = &g->sizes[t];
	bool grows = size > s->size;

	/* The larger table takes entries long before the copy has ended. */
	if (t == TABLE_FLOWS)
		opening_set_flows_size(g->e, size);

	int rc = growing_resize(table, size);

	opening_publish(g->e, t);
	s->size = table->size;
	s->needed_ns = clock_mono_ns();
	rc = rc ? rc : set_step(g, t);
	if (!rc)
		log_info("a table has %s table=%s entries=%u", grows ? "grown" : "shrunk", table->name, size);
	return rc;
}

/* The table that is replaced takes its memory until it has been copied. */
static uint32_t affordable(const struct ebpf *e, unsigned t, uint32_t size)
{
	uint64_t bytes = sizes_lru_bytes(cgroup_memory_limit());

	for (unsigned other = TABLE_FLOWS + 1; other < ABI_ALL_TABLES; other++)
		bytes -= MIN(bytes, (uint64_t)e->lru[other].size * opening_entry_bytes(e, other));
	return sizes_within(size, e->lru[t].size, opening_entry_bytes(e, t), bytes);
}

/* Without memory, the table's size is its limit until the next sweep. The limit of "flows" already follows the memory. */
static int enlarge(struct growth *g, unsigned t, uint32_t wanted)
{
	struct lru_size *s = &g->sizes[t];
	uint32_t size = t == TABLE_FLOWS || s->size == UNUSED_SIZE ? wanted : affordable(g->e, t, wanted);

	if (size > s->size)
		return resize(g, t, size);
	if (!g->told[t])
		log_warn("a table stays small for the memory limit of meshd's cgroup, and evicts early table=%s "
		         "entries=%u",
		         g->e->lru[t].name, size);
	g->told[t] = true;
	s->limit = size;
	return set_step(g, t);
}

static int count_entries(const struct growth *g, unsigned t, uint64_t *out)
{
	if (t != TABLE_FLOWS)
		return g->sizes[t].brief ? 0 : growing_used(&g->e->lru[t], out);

	int32_t used = __atomic_load_n(&g->e->runtime->flows_used, __ATOMIC_RELAXED);

	*out = (uint64_t)MAX(used, 0);
	return 0;
}

static int review(struct growth *g, unsigned t, uint64_t inserted)
{
	struct lru_size *s = &g->sizes[t];
	int64_t now = clock_mono_ns();
	uint64_t used = 0;
	int rc = count_entries(g, t, &used);
	uint32_t size = s->size == UNUSED_SIZE ? opening_first_size(g->e, t) : sizes_next(s, used, now);

	if (!rc && size > s->size)
		rc = enlarge(g, t, size);
	if (rc)
		return rc;
	s->used = used;
	s->inserted = inserted;
	s->at_ns = now;
	return 0;
}

static int open_overflow(struct growth *g, unsigned t)
{
	struct growing *overflow = &g->e->lru[ABI_OVERFLOW(t)];
	int rc = growing_open(overflow, opening_first_size(g->e, ABI_OVERFLOW(t)));

	if (rc && overflow->fd >= 0)
		close(TAKE_FD(overflow->fd));
	if (rc)
		return rc;
	opening_publish(g->e, ABI_OVERFLOW(t));
	rc = watch_table(g, ABI_OVERFLOW(t));
	return rc ? rc : set_step(g, t);
}

/* An optional table that has got an entry is needed, whether it was prepared or not. "flows" is counted without a walk. */
static bool is_due(const struct lru_size *s, unsigned t, uint64_t inserted, bool all)
{
	if (s->size == UNUSED_SIZE)
		return inserted > 0;
	return t == TABLE_FLOWS || sizes_is_due(s, inserted) || (all && !s->brief);
}

static int review_table(struct growth *g, unsigned t, bool all)
{
	if (g->e->table_fd[t] < 0)
		return 0;

	uint64_t inserted = counters_sum(g->e->inserted_fd, t);
	int rc = is_due(&g->sizes[t], t, inserted, all) ? review(g, t, inserted) : 0;

	if (!rc && lacks_overflow(g->e, t) && inserted >= sizes_share(g->e->lru[t].limit) / 2)
		rc = open_overflow(g, t);
	return rc;
}

/* all: also the tables that are not due. False: a table that needs to grow cannot. */
static bool review_tables(struct growth *g, bool all, bool quiet)
{
	bool ok = true;

	for (unsigned t = 0; t < ABI_ALL_TABLES; t++) {
		pthread_mutex_lock(&g->e->lru_lock);
		int rc = review_table(g, t, all);
		pthread_mutex_unlock(&g->e->lru_lock);
		if (rc && !quiet)
			log_warn("a table cannot grow, and will be full early table=%s error=%s", g->e->lru[t].name,
			         mesh_code_text(rc));
		ok = ok && !rc;
	}
	return ok;
}

static int on_wake(void *, void *, size_t)
{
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
	for (unsigned t = 0; t < ABI_ALL_TABLES && !rc; t++)
		rc = e->table_fd[t] < 0 ? 0 : watch_table(g, t);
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

static int after_sweep(struct growth *g, unsigned t, const struct swept *w)
{
	struct lru_size *s = &g->sizes[t];

	s->limit = g->e->lru[t].limit;
	if (!s->brief) {
		s->used = w->found - w->deleted;
		s->inserted = w->inserted;
	}

	uint32_t size = sizes_enough(s, w->found, opening_first_size(g->e, t));

	if (size == s->size)
		s->needed_ns = w->now;
	else if (!s->needed_ns || w->now - s->needed_ns >= TOO_LARGE_NS)
		return resize(g, t, size);
	return set_step(g, t);
}

void growth_swept(struct ebpf *e, unsigned t, const struct swept *w)
{
	pthread_mutex_lock(&e->lru_lock);
	int rc = e->growth && e->lru[t].size == w->size ? after_sweep(e->growth, t, w) : 0;
	pthread_mutex_unlock(&e->lru_lock);
	if (rc)
		log_warn("a table cannot shrink table=%s error=%s", e->lru[t].name, mesh_code_text(rc));
}

void growth_stop(struct ebpf *e)
{
	pthread_mutex_lock(&e->lru_lock);
	struct growth *g = TAKE(e->growth);
	pthread_mutex_unlock(&e->lru_lock);

	if (!g)
		return;
	(void)eventfd_write(g->stop_fd, 1); /* fails only when the counter is full */
	pthread_join(g->thread, NULL);
	growth_free(g);
}
