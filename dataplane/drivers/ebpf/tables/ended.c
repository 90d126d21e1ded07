/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/ebpf/tables/ended.h"

#include <netinet/in.h>

#include <bpf/bpf.h>

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/internal.h"

#define EVERY_NS (60 * NS_PER_SEC)
#define WORK_NS (50 * NS_PER_MS) /* after it, the other tasks wait for the next call */
/* How long the state of an entry must have been the same: if its task has no such socket, and if that is not known. */
#define NO_SOCKET_NS (2 * NS_PER_SEC)
#define UNKNOWN_NS (5 * 24 * 3600 * NS_PER_SEC)
#define HALF_CLOSED_NS                                                                                                 \
	(120 * NS_PER_SEC) /* the same after the task's FIN or without its answer, while the table has room */

struct entry {
	struct abi_flow_key key;
	uint64_t seen_ns;
	bool open, half_closed, unanswered;
};
struct entries VEC(struct entry);

/* One look at the table. */
struct sweep {
	int64_t now;
	bool full; /* The table was full before the first deletion. */
	ebpf_sockets_fn sockets;
	void *arg;
};

static void on_entry(void *arg, const void *key, const void *value)
{
	const struct abi_flow *f = value;

	vec_push((struct entries *)arg,
	         ((struct entry){ *(const struct abi_flow_key *)key, f->seen_ns, f->state == FLOW_OPEN,
	                          f->flags & FLOW_FIN_TASK, f->flags & FLOW_UNANSWERED }));
}

static int by_task(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;

	return (x->key.task > y->key.task) - (x->key.task < y->key.task);
}

static int by_number(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

/* Keys have only a hash of a client's IPv6 address, so peer is zero for those. */
static uint64_t number_of(__be32 peer, uint16_t port, uint16_t peer_port)
{
	return (uint64_t)peer << 32 | (uint32_t)port << 16 | peer_port;
}

/* Sorted; the caller frees. */
static uint64_t *numbers_of(const struct sd_socks *socks)
{
	uint64_t *all = xcalloc(socks->len + 1, sizeof(*all));

	for (size_t i = 0; i < socks->len; i++) {
		const struct sd_sock *s = &socks->data[i];
		all[i] = number_of(ip_addr_is_v4(&s->peer) ? ebpf_addr(&s->peer).w[3] : 0, s->port, s->peer_port);
	}
	qsort(all, socks->len, sizeof(*all), by_number);
	return all;
}

/* The entry is read again, because a new connection may have taken it. */
static void delete_older(struct ebpf *e, const struct entry *x, int64_t than)
{
	struct abi_flow f;

	if ((int64_t)x->seen_ns >= than)
		return;
	pthread_mutex_lock(&e->lru_lock);
	if (!bpf_map_lookup_elem(e->table_fd[TABLE_FLOWS], &x->key, &f) && f.seen_ns == x->seen_ns)
		flows_delete(e, &x->key, &f);
	pthread_mutex_unlock(&e->lru_lock);
}

/* How long an entry without a socket stays. known: the task's sockets are all its TCP connections. */
static int64_t patience(const struct sweep *s, const struct entry *x, bool known)
{
	if (!x->open || (known && x->key.proto == IPPROTO_TCP))
		return NO_SOCKET_NS;
	if (!x->half_closed && !x->unanswered)
		return UNKNOWN_NS;
	return s->full ? NO_SOCKET_NS : HALF_CLOSED_NS;
}

static void check_task(struct ebpf *e, const struct entry *of, size_t n, const struct sweep *s)
{
	struct ip_addr task = { { [10] = 0xff, 0xff } };
	struct sd_socks socks = { 0 };

	memcpy(task.b + 12, &of->key.task, 4);
	bool known = s->sockets(s->arg, &task, &socks);
	CLEAN_FREE uint64_t *open = numbers_of(&socks);

	for (const struct entry *x = of; x < of + n; x++) {
		uint64_t number = number_of(x->key.v6 ? 0 : x->key.peer, ntohs(x->key.tport), ntohs(x->key.pport));
		if (!bsearch(&number, open, socks.len, sizeof(*open), by_number))
			delete_older(e, x, s->now - patience(s, x, known));
	}
	vec_fini(&socks);
}

/* Goes on at e->ended_task, and leaves it zero when all tasks are done. */
static void check_tasks(struct ebpf *e, struct entries *all, const struct sweep *s)
{
	int64_t until = clock_mono_ns() + WORK_NS;
	size_t first = 0;

	qsort(all->data, all->len, sizeof(*all->data), by_task);
	while (first < all->len && all->data[first].key.task < e->ended_task)
		first++;
	for (bool late = false; first < all->len && !late; late = clock_mono_ns() > until) {
		size_t n = 1;
		while (first + n < all->len && !by_task(&all->data[first], &all->data[first + n]))
			n++;
		check_task(e, &all->data[first], n, s);
		first += n;
	}
	e->ended_task = first < all->len ? all->data[first].key.task : 0;
}

/* This holds before the table grows, and before a service has all the unanswered entries that it may have. */
static bool needs_room(const struct ebpf *e)
{
	uint32_t half = e->runtime->flows_limit / 2;

	return e->runtime->flows_used >= (int32_t)half || e->flows_counted.unanswered >= half / ABI_RESERVE_PART;
}

void ebpf_delete_ended(struct ebpf *e, int64_t now, ebpf_sockets_fn sockets, void *arg)
{
	CLEAN_VEC struct entries all = { 0 };
	const struct sweep s = { now, ebpf_flows_full(e), sockets, arg };
	int64_t began = clock_mono_ns();

	if (now < e->ended_at + (e->ended_task || s.full ? 0 : EVERY_NS))
		return;
	if (!needs_room(e)) {
		e->ended_task = 0;
		return;
	}

	pthread_mutex_lock(&e->lru_lock);
	int rc = map_each(e->table_fd[TABLE_FLOWS], sizeof(struct abi_flow_key), sizeof(struct abi_flow), on_entry,
	                  &all);
	pthread_mutex_unlock(&e->lru_lock);
	if (!rc && all.len)
		check_tasks(e, &all, &s);
	/* A full table gets a tenth of the thread's time. */
	e->ended_at = now + 10 * (clock_mono_ns() - began);
}

bool ebpf_flows_full(const struct ebpf *e)
{
	return __atomic_load_n(&e->runtime->flows_used, __ATOMIC_RELAXED) >= (int32_t)flows_limit(e);
}
