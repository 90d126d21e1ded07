// SPDX-License-Identifier: GPL-2.0-or-later
/* The tables of flows, choices and sockets. The programs fill them; here they are read and purged. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <time.h>

#include <bpf/bpf.h>

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/internal.h"
#include "dataplane/netlink/sockdiag.h"
#include "dataplane/report/stats.h"

/* A handshake that did not finish in this time never will. */
#define SYN_IDLE_NS (60ULL * 1000000000)
#define COUNTED_AT_ONCE 131072 /* entries, which take some tens of ms */

static const struct {
	size_t key, value;
} tables[] = {
#define X(id, map, k, v) { sizeof(k), sizeof(v) },
	ABI_TABLES(X)
#undef X
};

/* t may be an overflow, and need not exist. */
static int each(struct ebpf *e, unsigned t, entry_fn fn, void *arg)
{
	int rc = 0;

	pthread_mutex_lock(&e->lru_lock);
	if (e->table_fd[t] >= 0)
		rc = map_each(e->table_fd[t], tables[t % TABLE_MAX].key, tables[t % TABLE_MAX].value, fn, arg);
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
	rc = rc ? rc : each(e, ABI_OVERFLOW(TABLE_SYNS), on_count, &c);
	*out = c.n;
	return rc;
}

struct session_search {
	__be32 task;
	int64_t since_ns;
	bool found;
};

static void on_session(void *arg, const void *key, const void *value)
{
	const struct abi_flow_key *k = key;
	const struct abi_flow *f = value;
	struct session_search *s = arg;

	s->found |= k->task == s->task && abi_is_session(f) && (int64_t)f->seen_ns >= s->since_ns;
}

bool ebpf_has_session(struct ebpf *e, const struct ip_addr *task, int64_t since_ns)
{
	struct session_search s = { .task = ebpf_addr(task).w[3], .since_ns = since_ns };

	/* After a failure, the task stops without waiting. */
	(void)each(e, TABLE_UDP_FLOWS, on_session, &s);
	if (!s.found)
		(void)each(e, ABI_OVERFLOW(TABLE_UDP_FLOWS), on_session, &s);
	return s.found;
}

struct flow_purge {
	struct ebpf *e;
	unsigned table;
	__be32 task;
};

static void on_purge(void *arg, const void *key, const void *value)
{
	const struct abi_flow_key *k = key;
	const struct flow_purge *p = arg;

	if (k->task != p->task)
		return;
	if (p->table == TABLE_FLOWS)
		flows_delete(p->e, k, value);
	else if (!bpf_map_delete_elem(p->e->table_fd[p->table], key))
		__atomic_fetch_add(&p->e->runtime->removed[p->table], 1, __ATOMIC_RELAXED);
}

/* What stays after a failure is deleted when its room is needed. */
static void purge(struct ebpf *e, enum abi_table t, __be32 task)
{
	(void)each(e, t, on_purge, &(struct flow_purge){ e, t, task });
	(void)each(e, ABI_OVERFLOW(t), on_purge, &(struct flow_purge){ e, ABI_OVERFLOW(t), task });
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
	const int *fd;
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

	if (!is_redirected(r, key, value) || bpf_map_lookup_elem(*r->fd, key, &f) || !is_redirected(r, key, &f))
		return;
	f.node = r->to;
	(void)bpf_map_update_elem(*r->fd, key, &f, BPF_EXIST); /* the flow may have ended */
}

void ebpf_flow_redirect(struct ebpf *e, const struct ip_addr *address, const struct ip_addr *from,
                        const struct ip_addr *to)
{
	struct flow_redirect r = { .address = ebpf_addr(address),
		                   .six = !ip_addr_is_v4(address),
		                   .from = ebpf_addr(from).w[3],
		                   .to = to ? ebpf_addr(to).w[3] : 0 };
	static const unsigned published[] = { TABLE_SYNS, ABI_OVERFLOW(TABLE_SYNS), TABLE_FLOWS, TABLE_UDP_FLOWS,
		                              ABI_OVERFLOW(TABLE_UDP_FLOWS) };

	for (size_t i = 0; i < ARRAY_SIZE(published); i++) {
		r.fd = &e->table_fd[published[i]];
		(void)each(e, published[i], on_redirect, &r); /* else each flow follows its client's next packet */
	}
}

void lru_purge_datagrams(struct ebpf *e, const struct abi_addr *task)
{
	purge(e, TABLE_UDP_FLOWS, task->w[3]);
}

/* ---- sockets ---- */

void ebpf_find_unread(int sd, struct ebpf_cookies *out)
{
	CLEAN_VEC struct sd_socks socks = { 0 };

	(void)sd_dump(sd, IPPROTO_UDP, 1u << TCP_CLOSE, &socks); /* the next look comes in time */
	VEC_EACH(&socks, const struct sd_sock, s)
		if (s->queued)
			vec_push(out, sd_cookie(s));
}

struct renewal {
	struct ebpf *e;
	unsigned table;
	const struct ebpf_cookies *cookies;
	uint32_t seen;
};

static int by_cookie(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static void on_renew(void *arg, const void *key, const void *value)
{
	const struct renewal *r = arg;
	struct abi_sock_key k;
	struct abi_sock renewed;

	memcpy(&k, key, sizeof(k));
	memcpy(&renewed, value, sizeof(renewed));
	if (k.kind != SOCK_REVERSE || renewed.seen >= r->seen ||
	    !bsearch(&k.cookie, r->cookies->data, r->cookies->len, sizeof(k.cookie), by_cookie))
		return;
	renewed.seen = r->seen;
	(void)bpf_map_update_elem(r->e->table_fd[r->table], key, &renewed, BPF_EXIST); /* it may have been evicted */
}

void ebpf_renew_sockets(struct ebpf *e, struct ebpf_cookies *cookies, int64_t now)
{
	static const unsigned both[] = { TABLE_UDP_SOCKS, ABI_OVERFLOW(TABLE_UDP_SOCKS) };
	struct renewal r = { .e = e, .cookies = cookies, .seen = (uint32_t)(now >> ABI_SEEN_SHIFT) };

	if (!cookies->len)
		return;
	qsort(cookies->data, cookies->len, sizeof(*cookies->data), by_cookie);
	for (size_t i = 0; i < ARRAY_SIZE(both); i++) {
		r.table = both[i];
		(void)each(e, both[i], on_renew, &r); /* the next call comes in time */
	}
}

/* ---- occupancy ---- */

static void on_any(void *arg, const void *, const void *)
{
	++*(uint64_t *)arg;
}

/* A large table is not walked for each reader of the statistics. */
static struct dp_table_stats stats_of_flows(struct ebpf *e)
{
	if (e->runtime->flows_used < COUNTED_AT_ONCE)
		e->flows_counted.due = 0;
	flows_count(e, clock_mono_ns());
	return (struct dp_table_stats){ .name = xstrdup("flows"), .used = e->flows_counted.open, .max = e->flows_max };
}

/* Evicted: what was inserted, is not there any more and was not deleted. */
void lru_stats(struct ebpf *e, struct dp_stats *out)
{
	*LIST_ADD(&out->tables) = stats_of_flows(e);
	for (unsigned t = TABLE_FLOWS + 1; t < ABI_ALL_TABLES; t++) {
		uint64_t used = 0, in = counters_sum(e->inserted_fd, t);
		if ((t >= TABLE_MAX && !in) || each(e, t, on_any, &used))
			continue;
		uint64_t gone = e->runtime->removed[t];
		struct dp_table_stats *s = LIST_ADD(&out->tables);
		*s = (struct dp_table_stats){ .name = xstrdup(ebpf_table_names[t]),
			                      .used = used,
			                      .max = e->lru[t].limit,
			                      .evicted = in > used + gone ? in - used - gone : 0 };
	}
}
