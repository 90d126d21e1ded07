// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Deletes the entries that have ended by time, and tells growth.c what is left. It has a thread of its own and holds no lock
 * while it walks, because a million entries take a second.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include <bpf/bpf.h>

#include "base/os/clock.h"
#include "base/os/thread.h"
#include "dataplane/drivers/ebpf/tables/lifetimes.h"
#include "dataplane/drivers/ebpf/tables/opening.h"

#define EVERY_MS 10000
#define ENTRIES_A_MS 40 /* Walks of large tables take about a hundredth of the time. */

struct expiry {
	struct ebpf *e;
	int64_t began_ns; /* entries without a time count from then */
	int stop_fd;
	bool stopping;
	pthread_t thread;
};

union value {
#define X(id, map, k, v) v map;
	ABI_TABLES(X)
#undef X
};

struct sweep {
	const struct expiry *x;
	unsigned table;
	int fd, other_fd; /* other_fd: the table's overflow, or the table of this overflow; it may be -1 */
	struct swept swept;
	bool crowded;
};

static bool is_over(const struct sweep *s, const void *key, const void *value)
{
	const struct lifetime_entry entry = { s->table, key, value, s->crowded };

	return lifetime_is_over(&entry, s->swept.now, s->x->began_ns);
}

static bool other_direction_lives(const struct sweep *s, const void *key, const void *value)
{
	union lifetime_key other;
	union value found;

	if (!lifetime_other_direction(&(struct lifetime_entry){ s->table, key, value }, &other))
		return false;
	if (bpf_map_lookup_elem(s->fd, &other, &found) &&
	    (s->other_fd < 0 || bpf_map_lookup_elem(s->other_fd, &other, &found)))
		return false;
	return !is_over(s, &other, &found);
}

/* A datagram may have renewed the entry since the walk has read it. Then it is put back. */
static bool delete_if_over(const struct sweep *s, const void *key)
{
	union value last;

	if (bpf_map_lookup_and_delete_elem(s->fd, key, &last))
		return false;
	return is_over(s, key, &last) || bpf_map_update_elem(s->fd, key, &last, BPF_NOEXIST);
}

static void on_entry(void *arg, const void *key, const void *value)
{
	struct sweep *s = arg;

	if (!s->crowded)
		s->swept.found++;
	if (!is_over(s, key, value) || __atomic_load_n(&s->x->stopping, __ATOMIC_RELAXED) ||
	    other_direction_lives(s, key, value) || !delete_if_over(s, key))
		return;
	s->swept.deleted++;
	__atomic_fetch_add(&s->x->e->runtime->removed[s->table], 1, __ATOMIC_RELAXED);
}

/* A table that is still crowded after the first walk gets a second one. */
[[nodiscard]] static int walk(struct sweep *s)
{
	const struct growing *table = &s->x->e->lru[s->table];
	int rc = map_each(s->fd, table->def->key_size, table->def->value_size, on_entry, s);

	s->crowded = lifetime_is_crowded(s->table, s->swept.found - s->swept.deleted, s->swept.size);
	if (rc || !s->crowded)
		return rc;
	rc = map_each(s->fd, table->def->key_size, table->def->value_size, on_entry, s);
	s->swept.found = MAX(s->swept.found, s->swept.deleted);
	return rc;
}

static int duplicate(const struct ebpf *e, unsigned t)
{
	return t >= ABI_ALL_TABLES || e->table_fd[t] < 0 ? -1 : fcntl(e->table_fd[t], F_DUPFD_CLOEXEC, 0);
}

/* Returns the entries that the next walk will meet again. */
static uint64_t sweep_table(const struct expiry *x, unsigned t, int64_t now)
{
	struct ebpf *e = x->e;

	pthread_mutex_lock(&e->lru_lock);
	CLEAN_CLOSE int fd = duplicate(e, t), other_fd = duplicate(e, t < TABLE_MAX ? ABI_OVERFLOW(t) : t - TABLE_MAX);
	struct sweep s = { x, t, fd, other_fd, { .now = now, .size = e->lru[t].size } };
	pthread_mutex_unlock(&e->lru_lock);

	if (fd < 0 || (!lifetime_is_limited(t) && s.swept.size <= opening_first_size(e, t)))
		return 0;
	s.swept.inserted = counters_sum(e->inserted_fd, t);
	if (t == TABLE_FLOWS) {
		int32_t used = __atomic_load_n(&e->runtime->flows_used, __ATOMIC_RELAXED);
		s.swept.found = (uint64_t)MAX(used, 0);
	} else if (walk(&s)) {
		return 0; /* the next sweep tries again */
	}
	growth_swept(e, t, &s.swept);
	return t == TABLE_FLOWS ? 0 : s.swept.found - s.swept.deleted;
}

static uint64_t sweep(const struct expiry *x, int64_t now)
{
	uint64_t left = 0;

	for (unsigned t = 0; t < ABI_ALL_TABLES && !__atomic_load_n(&x->stopping, __ATOMIC_RELAXED); t++)
		left += sweep_table(x, t, now);
	return left;
}

void expiry_sweep(struct ebpf *e, int64_t now)
{
	sweep(&(struct expiry){ .e = e, .began_ns = clock_mono_ns() }, now);
}

static void *run(void *arg)
{
	const struct expiry *x = arg;

	for (;;) {
		uint64_t left = sweep(x, clock_mono_ns());
		if (poll(&(struct pollfd){ x->stop_fd, POLLIN }, 1, (int)MAX(EVERY_MS, left / ENTRIES_A_MS)) > 0)
			return NULL;
	}
}

int expiry_start(struct ebpf *e)
{
	CLEAN_CLOSE int stop_fd = eventfd(0, EFD_CLOEXEC);

	if (stop_fd < 0)
		return -errno;

	CLEAN_FREE struct expiry *x = xmemdup(&(struct expiry){ e, clock_mono_ns(), stop_fd }, sizeof(*x));
	int rc = thread_start(&x->thread, run, x);

	if (rc)
		return rc;
	stop_fd = -1;
	e->expiry = TAKE(x);
	return 0;
}

void expiry_stop(struct ebpf *e)
{
	CLEAN_FREE struct expiry *x = TAKE(e->expiry);

	if (!x)
		return;
	__atomic_store_n(&x->stopping, true, __ATOMIC_RELAXED);
	(void)eventfd_write(x->stop_fd, 1); /* fails only when the counter is full */
	pthread_join(x->thread, NULL);
	close(x->stop_fd);
}
