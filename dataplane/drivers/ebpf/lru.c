// SPDX-License-Identifier: GPL-2.0-or-later
/* The tables of flows, choices and sockets. The programs fill them; here they are read and purged. */
#include <netinet/in.h>
#include <sys/param.h>
#include <time.h>

#include <bpf/bpf.h>

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/report/stats.h"

/* A handshake that did not finish in this time never will. */
#define SYN_IDLE_NS (60ULL * 1000000000)
#define RECOUNT_NS (10 * NS_PER_SEC)
#define RECOUNT_FACTOR 200 /* Counting takes at most the 200th part of the time. */

static const struct {
	const char *name;
	size_t key, value;
} tables[] = {
#define X(id, map, k, v) { #map, sizeof(k), sizeof(v) },
	ABI_TABLES(X)
#undef X
};

static int each(struct ebpf *e, enum abi_table t, entry_fn fn, void *arg)
{
	pthread_mutex_lock(&e->lru_lock);
	int rc = map_each(e->table_fd[t], tables[t].key, tables[t].value, fn, arg);
	pthread_mutex_unlock(&e->lru_lock);
	return rc;
}

static uint64_t coarse_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC_COARSE, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

/* ---- flows ---- */

struct flow_count {
	__be32 task;
	uint64_t now_ns;
	uint8_t flags; /* that an entry needs */
	size_t n;
};

static void on_count(void *arg, const void *key, const void *value)
{
	const struct abi_flow_key *k = key;
	const struct abi_flow *f = value;
	struct flow_count *c = arg;
	uint64_t idle = c->now_ns > f->seen_ns ? c->now_ns - f->seen_ns : 0;

	if (k->task != c->task || (f->flags & c->flags) != c->flags || f->state == FLOW_CLOSED)
		return;
	if (f->state == FLOW_SYN && (idle > SYN_IDLE_NS || (f->flags & FLOW_REFUSED)))
		return;
	c->n++;
}

int ebpf_flow_count(struct ebpf *e, const struct ip_addr *task, size_t *out)
{
	struct flow_count c = { .task = ebpf_addr(task).w[3], .now_ns = coarse_ns() };
	int rc = each(e, TABLE_FLOWS, on_count, &c);

	c.flags = FLOW_HALF;
	rc = rc ? rc : each(e, TABLE_SYNS, on_count, &c);
	*out = c.n;
	return rc;
}

struct flow_purge {
	__be32 task;
	int fd;
	uint64_t n;
};

static void on_purge(void *arg, const void *key, const void *value)
{
	const struct abi_flow_key *k = key;
	struct flow_purge *p = arg;

	(void)value;
	if (k->task == p->task)
		p->n += !bpf_map_delete_elem(p->fd, key);
}

static void purge(struct ebpf *e, enum abi_table t, __be32 task)
{
	struct flow_purge p = { .task = task, .fd = e->table_fd[t] };

	(void)each(e, t, on_purge, &p); /* what stays is deleted when its room is needed */
	__atomic_fetch_add(&e->runtime->removed[t], p.n, __ATOMIC_RELAXED);
}

void ebpf_flow_purge(struct ebpf *e, const struct ip_addr *task)
{
	static const enum abi_table all[] = { TABLE_FLOWS, TABLE_SYNS, TABLE_UDP_FLOWS, TABLE_VIP_FLOWS,
		                              TABLE_UDP_VIP_FLOWS };

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		purge(e, all[i], ebpf_addr(task).w[3]);
}

struct flow_redirect {
	struct abi_addr address;
	bool six;
	__be32 from, to;
	int fd;
};

static bool is_redirected(const struct flow_redirect *r, const struct abi_flow_key *k, const struct abi_flow *f)
{
	return f->node == r->from && k->v6 == r->six && f->state != FLOW_CLOSED &&
	       (r->six ? memcmp(&f->dst6, &r->address, sizeof(f->dst6)) == 0 : f->dst == r->address.w[3]);
}

/* Entries are read in batches, and the client's next packet may have changed one since. */
static void on_redirect(void *arg, const void *key, const void *value)
{
	const struct flow_redirect *r = arg;
	struct abi_flow f;

	if (!is_redirected(r, key, value) || bpf_map_lookup_elem(r->fd, key, &f) || !is_redirected(r, key, &f))
		return;
	f.node = r->to;
	(void)bpf_map_update_elem(r->fd, key, &f, BPF_EXIST); /* the flow may have ended */
}

void ebpf_flow_redirect(struct ebpf *e, const struct ip_addr *address, const struct ip_addr *from,
                        const struct ip_addr *to)
{
	struct flow_redirect r = { .address = ebpf_addr(address),
		                   .six = !ip_addr_is_v4(address),
		                   .from = ebpf_addr(from).w[3],
		                   .to = to ? ebpf_addr(to).w[3] : 0 };
	static const enum abi_table published[] = { TABLE_SYNS, TABLE_FLOWS, TABLE_UDP_FLOWS };

	for (size_t i = 0; i < ARRAY_SIZE(published); i++) {
		r.fd = e->table_fd[published[i]];
		(void)each(e, published[i], on_redirect, &r); /* else each flow follows its client's next packet */
	}
}

void lru_purge_datagrams(struct ebpf *e, const struct abi_addr *task)
{
	purge(e, TABLE_UDP_FLOWS, task->w[3]);
}

/* ---- occupancy ---- */

static void on_any(void *arg, const void *key, const void *value)
{
	(void)key;
	(void)value;
	++*(uint64_t *)arg;
}

static void on_open(void *arg, const void *key, const void *value)
{
	(void)key;
	*(uint64_t *)arg += ((const struct abi_flow *)value)->state == FLOW_OPEN;
}

/* A count walks the table, so a large one is counted less often. */
uint64_t lru_flows_open(struct ebpf *e, int64_t now)
{
	uint64_t open = 0;
	if (now < e->flows_counted.due)
		return e->flows_counted.open;

	if (!each(e, TABLE_FLOWS, on_open, &open))
		e->flows_counted.open = open;
	e->flows_counted.due = now + MAX(RECOUNT_NS, RECOUNT_FACTOR * (clock_mono_ns() - now));
	return e->flows_counted.open;
}

/* Evicted: what was inserted, is not there any more and was not deleted. */
void lru_stats(struct ebpf *e, struct dp_stats *out)
{
	for (enum abi_table t = 0; t < TABLE_MAX; t++) {
		uint64_t used = 0, in = counters_sum(e->inserted_fd, t);
		if (each(e, t, t == TABLE_FLOWS ? on_open : on_any, &used))
			continue;
		uint64_t gone = e->runtime->removed[t];
		struct dp_table_stats *s = LIST_ADD(&out->tables);
		*s = (struct dp_table_stats){ .name = xstrdup(tables[t].name),
			                      .used = used,
			                      .max = t == TABLE_FLOWS ? e->flows_max : e->lru[t].limit,
			                      .evicted = in > used + gone ? in - used - gone : 0 };
	}
}
