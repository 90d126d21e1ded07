// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Opens the tables that grow, and enlarges those that the programs write before they are full. That is the work of a thread of its
 * own, which the programs wake: a table can fill within a tenth of a second, and the data plane's thread may be busy for
 * longer.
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

#define RETRY_MS 1000
/* The size of an optional table until its feature is configured. */
#define UNUSED_SIZE 256
#define FLOWS_FIRST 131072u /* its buckets take 2 MB */
#define HANDOVER_LEAST 65536u

const char *const ebpf_table_names[ABI_ALL_TABLES] = {
#define X(id, map, key, value) #map,
	ABI_TABLES(X)
#undef X
		"",
	"syns_overflow",
	"vip_flows_overflow",
	"choices_overflow",
	"syn_choices_overflow",
	"affinity_overflow",
	"talks_overflow",
	"udp_flows_overflow",
	"udp_vip_flows_overflow",
	"udp_choices_overflow",
	"udp_socks_overflow",
};

static unsigned cpus(void)
{
	long n = sysconf(_SC_NPROCESSORS_ONLN);

	return n > 0 ? (unsigned)n : 1;
}

static bool may_overflow(unsigned t)
{
	return t != TABLE_FLOWS && t < TABLE_UNSHARED;
}

/* Any task may send UDP to a service address, so the tables for that are not optional. */
static bool is_optional(unsigned t)
{
	return t == TABLE_AFFINITY || t == TABLE_ADMITTED || t == TABLE_TALKS || t == TABLE_UDP_FLOWS ||
	       t == TABLE_UDP_CHOICES;
}

static uint32_t first_size(unsigned t, uint32_t limit)
{
	if (t == TABLE_FLOWS)
		return MIN(FLOWS_FIRST, limit);
	return sizes_first(sizes_is_brief(t, 0, UINT32_MAX) ? 2048 : 4096, cpus(), limit);
}

static void set_flows_size(struct ebpf *e, uint32_t size)
{
	e->runtime->flows_size = size;
	e->runtime->flows_limit = sizes_flows_limit(size, e->flows_max);
}

/* Lets the programs use table t, which is open. */
static void publish(struct ebpf *e, unsigned t)
{
	e->table_fd[t] = e->lru[t].fd;
	if (t == TABLE_FLOWS)
		set_flows_size(e, e->lru[t].size);
	else if (t >= TABLE_MAX)
		e->runtime->shares[t - TABLE_MAX] = sizes_share(e->lru[t - TABLE_MAX].limit);
}

/* ---- opening ---- */

struct opening {
	struct growing *table;
	uint32_t fresh; /* its size if it is made now */
	uint32_t first; /* it does not shrink below this */
	bool shrinks;
	pthread_t thread;
	bool has_thread;
	int rc;
};

static void *open_one(void *arg)
{
	struct opening *o = arg;
	struct growing *g = o->table;
	uint64_t used = 0;

	/* No table shrinks to UNUSED_SIZE: the programs run, and the features are not known yet. */
	o->rc = growing_open(g, o->fresh);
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

/* The size of the table that a hand-over takes; 0: there is none. */
static uint32_t old_size(const struct ebpf *e, unsigned t)
{
	if (!e->handover)
		return 0;

	CLEAN_FREE char *path = xasprintf("%s/%s", e->old_dir, ebpf_table_names[t]);
	CLEAN_CLOSE int fd = bpf_obj_get(path);
	struct bpf_map_info info = {};
	uint32_t len = sizeof(info);

	return fd < 0 || bpf_obj_get_info_by_fd(fd, &info, &len) ? 0 : info.max_entries;
}

/* No table grows during a hand-over. */
static uint32_t fresh_size(const struct ebpf *e, unsigned t, uint32_t first)
{
	if (e->grows)
		return is_optional(t) ? UNUSED_SIZE : first;
	if (!e->handover)
		return e->lru[t].limit;

	uint32_t old = old_size(e, t);

	return MAX(MAX(first, HANDOVER_LEAST), t == TABLE_FLOWS ? old / 5 * 8 : old);
}

static void init_table(struct ebpf *e, unsigned t)
{
	struct growing *g = &e->lru[t];

	growing_init(g, e, ebpf_table_names[t % TABLE_MAX]);
	g->name = ebpf_table_names[t];
	g->limit = sizes_limit(t, e->flows_max, e->caches_max);
	g->place = t < TABLE_MAX ? ABI_REF_NOW : ABI_REF_OVERFLOW;
	g->live = true;
	e->table_fd[t] = -1;
}

/* An overflow is made when its table has had many entries. */
static bool opens_at_start(const struct ebpf *e, unsigned t)
{
	return t < TABLE_MAX || (may_overflow(t - TABLE_MAX) && (growing_exists(&e->lru[t]) || old_size(e, t)));
}

int growth_open_tables(struct ebpf *e, struct growing *const *others, size_t n)
{
	CLEAN_VEC struct VEC(struct opening) all = { 0 };

	for (unsigned t = 0; t < ABI_ALL_TABLES; t++) {
		init_table(e, t);
		uint32_t first = first_size(t, e->lru[t].limit);
		if (opens_at_start(e, t))
			vec_push(&all, ((struct opening){ &e->lru[t], fresh_size(e, t, first), first, e->grows }));
	}
	for (size_t i = 0; i < n; i++) {
		uint32_t limit = others[i]->limit, first = limit / 32;
		vec_push(&all, ((struct opening){ others[i], e->grows ? first : limit, first, e->grows }));
	}
	int rc = open_at_once(all.data, all.len);

	for (unsigned t = 0; t < ABI_ALL_TABLES && !rc; t++)
		if (e->lru[t].fd >= 0)
			publish(e, t);
	return rc;
}

/* ---- the thread ---- */

struct growth {
	struct ebpf *e;
	struct lru_size sizes[ABI_ALL_TABLES]; /* under lru_lock */
	bool prepared[TABLE_MAX];              /* of the data plane's thread */
	struct ring_buffer *ring;
	int steps_fd, stop_fd;
	pthread_t thread;
};

static bool lacks_overflow(const struct ebpf *e, unsigned t)
{
	return may_overflow(t) && e->table_fd[ABI_OVERFLOW(t)] < 0;
}

static int set_step(const struct growth *g, uint32_t t)
{
	struct lru_size s = g->sizes[t];

	if (lacks_overflow(g->e, t))
		s.limit = UINT32_MAX;

	uint32_t step = sizes_step(&s, cpus());

	return bpf_map_update_elem(g->steps_fd, &t, &step, BPF_ANY) ? -errno : 0;
}

static int watch_table(struct growth *g, unsigned t)
{
	const struct growing *table = &g->e->lru[t];

	g->sizes[t] = (struct lru_size){ .size = table->size,
		                         .limit = table->limit,
		                         .brief = sizes_is_brief(t, table->size, g->e->caches_max),
		                         .inserted = counters_sum(g->e->inserted_fd, t),
		                         .at_ns = clock_mono_ns() };
	return set_step(g, t);
}

static int resize(struct growth *g, unsigned t, uint32_t size)
{
	struct growing *table = &g->e->lru[t];
	struct lru_size *s = &g->sizes[t];

	/* The larger table takes entries long before the copy has ended. */
	if (t == TABLE_FLOWS)
		set_flows_size(g->e, size);

	int rc = growing_resize(table, size);

	publish(g->e, t);
	s->size = table->size;
	s->brief = sizes_is_brief(t, s->size, g->e->caches_max);
	rc = rc ? rc : set_step(g, t);
	if (!rc)
		log_info("a table has grown table=%s entries=%u", table->name, size);
	return rc;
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
	uint32_t size = s->size == UNUSED_SIZE ? first_size(t, s->limit) : sizes_next(s, used, now);

	if (!rc && size != s->size)
		rc = resize(g, t, size);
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
	int rc = growing_open(overflow, first_size(ABI_OVERFLOW(t), overflow->limit));

	if (rc && overflow->fd >= 0)
		close(TAKE_FD(overflow->fd));
	if (rc)
		return rc;
	publish(g->e, ABI_OVERFLOW(t));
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

	if (!rc && lacks_overflow(g->e, t) && inserted >= sizes_share(g->sizes[t].limit) / 2)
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

void growth_stop(struct ebpf *e)
{
	struct growth *g = TAKE(e->growth);

	if (!g)
		return;
	(void)eventfd_write(g->stop_fd, 1); /* fails only when the counter is full */
	pthread_join(g->thread, NULL);
	growth_free(g);
}
