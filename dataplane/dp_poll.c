/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/own_sockets.h"
#include "dataplane/task/ready.h"
#include "dataplane/task/stopping.h"

#define POLL_MIN_NS (10 * NS_PER_MS)
#define POLL_MAX_NS (200 * NS_PER_MS)
#define POLL_CALM_NS (50 * NS_PER_MS)
#define POLL_MISSING_NS (2 * NS_PER_SEC) /* while an update may wait for a port */
#define EAGER_NS (60 * NS_PER_SEC)       /* no task waits longer for a listener */
#define WATCH_NS (600 * NS_PER_SEC)      /* for ports that it opens later */
#define LATE_NS (5 * NS_PER_SEC)         /* until silent ports are reported as late */
#define ALONE_NS (2 * NS_PER_SEC)        /* for open requests, when no other task takes new ones */
/* States in which data or a FIN may still have to reach the peer. In FIN_WAIT2 and TIME_WAIT all is acknowledged. */
#define OPEN_STATES                                                                                                    \
	(1u << TCP_ESTABLISHED | 1u << TCP_SYN_RECV | 1u << TCP_FIN_WAIT1 | 1u << TCP_CLOSE_WAIT |                     \
	 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

static void start_polling(struct dp_task *t, int64_t now)
{
	t->poll_every = POLL_MIN_NS;
	t->poll_at = now;
}

void dp_do_watch_listen(struct dp *d, struct cmd *c, int64_t now)
{
	struct dp_task *t = map_get(&d->tasks, c->task.s);
	if (!t)
		return; /* not attached: nothing listens there */
	t->listen.len = 0;
	for (size_t i = 0; i < c->n_ports; i++)
		vec_push(&t->listen, c->ports[i]);
	t->watch_listen = true;
	t->watched_at = now;
	t->heard_at = 0;
	t->serves = t->late = t->all_heard = false;
	t->eager = true;
	t->listens = (struct dp_listeners){ 0 };
	t->said[0] = '\0';
	t->ingress_said = 0;
	start_polling(t, now);
}

void dp_do_watch_flows(struct dp *d, const task_id *task, int64_t now)
{
	struct dp_task *t = map_get(&d->tasks, task->s);
	if (!t) {
		dp_report_task(d, DP_FLOWS_ENDED, task, 0, "");
		return;
	}
	stopping_refuse_nothing(d, t);
	t->watch_flows = true;
	t->flows_at = now;
	start_polling(t, now);
}

static bool reachable(const struct dp_task *t, const struct sd_sock *s, uint16_t port)
{
	for (size_t i = 0; i < t->nets.n; i++)
		if (sd_accepts(s, &t->nets.v[i].wire.ip, port))
			return true;
	return false;
}

static bool is_listened(const struct dp_task *t, const struct sd_socks *socks, const struct dp_port *p)
{
	/* Ports of other protocols cannot be checked, so they are not waited for. */
	if (p->protocol != IPPROTO_TCP && p->protocol != IPPROTO_UDP)
		return true;
	for (size_t i = 0; i < socks->len; i++)
		if (socks->data[i].protocol == p->protocol && reachable(t, &socks->data[i], (uint16_t)p->target))
			return true;
	return false;
}

struct ports VEC(struct dp_port);

bool dp_is_reached(const struct dp_task *t, const struct sd_sock *s)
{
	struct ip_addr ip;
	LIST_EACH(&t->lans, const struct dp_task_lan, l)
		for (size_t i = 0; i < l->want.addrs.n; i++)
			if (!ip_addr_parse(l->want.addrs.v[i], &ip, NULL) && sd_accepts(s, &ip, s->port))
				return true;
	for (size_t i = 0; i < t->nets.n; i++)
		if (!ip_addr_is_none(&t->nets.v[i].wire.ip6) && sd_accepts(s, &t->nets.v[i].wire.ip6, s->port))
			return true;
	return reachable(t, s, s->port);
}

/* Finds the ports that others can call, and the published ones that nothing listens on. */
static void find_ports(const struct dp_task *t, const struct sd_socks *socks, struct dp_listeners *listens,
                       struct ports *silent, bool *heard)
{
	VEC_EACH(socks, const struct sd_sock, s)
		if (dp_is_reached(t, s))
			listeners_add(listens, s->protocol, s->port);
	*heard = listens->n;
	for (size_t i = 0; i < t->listen.len; i++) {
		if (t->listen.data[i].awaited)
			continue;
		if (t->all_heard || is_listened(t, socks, &t->listen.data[i]))
			*heard = true;
		else
			vec_push(silent, t->listen.data[i]);
	}
}

static int by_target(const void *a, const void *b)
{
	return (int)((const struct dp_port *)a)->target - (int)((const struct dp_port *)b)->target;
}

/* A port has several sockets with SO_REUSEPORT, and one for each family. */
static void format_tcp_ports(const struct sd_socks *socks, const struct ip_addr *ip, char out[SILENT_MAX])
{
	CLEAN_VEC struct ports ports = { 0 };
	size_t n = 0;
	VEC_EACH(socks, const struct sd_sock, s)
		if (s->protocol == IPPROTO_TCP && sd_accepts(s, ip, s->port))
			vec_push(&ports, ((struct dp_port){ .protocol = IPPROTO_TCP, .target = s->port }));
	if (!ports.len) {
		snprintf(out, SILENT_MAX, "none");
		return;
	}
	qsort(ports.data, ports.len, sizeof(*ports.data), by_target);
	for (size_t i = 0; i < ports.len; i++)
		if (!n || ports.data[i].target != ports.data[n - 1].target)
			ports.data[n++] = ports.data[i];
	silent_format(ports.data, n, out);
}

/* Reports where the proxies can call the task. True: an awaited port is not among these. */
static bool report_ingress(struct dp *d, struct dp_task *t, const struct sd_socks *socks)
{
	char text[SILENT_MAX] = "";
	for (size_t i = 0; i < t->nets.n; i++)
		if (t->nets.v[i].ingress)
			format_tcp_ports(socks, &t->nets.v[i].wire.ip, text);
	if (!*text)
		return false;
	uint64_t hash = hash64(text, strlen(text)) | 1;
	if (hash != t->ingress_said)
		dp_report_task(d, DP_INGRESS_PORTS, &t->id, 0, text);
	t->ingress_said = hash;
	VEC_EACH(&t->listen, const struct dp_port, p)
		if (p->awaited && p->protocol == IPPROTO_TCP && p->target && !silent_has(text, IPPROTO_TCP, p->target))
			return true;
	return false;
}

static bool may_serve(const struct dp *d, const struct dp_task *t, const struct dp_listeners *listens,
                      const struct ports *silent, int64_t now)
{
	struct ready_in in = { .desired = &d->desired,
		               .down = &d->down,
		               .task = &t->id,
		               .watched = t->listen.data,
		               .n_watched = t->listen.len,
		               .silent = silent->data,
		               .n_silent = silent->len,
		               .listens = listens,
		               .called_within = t->lans.n > 0,
		               .heard_ns = t->heard_at ? now - t->heard_at : 0 };
	for (size_t i = 0; i < t->nets.n; i++)
		in.called_within |= t->nets.v[i].vni && !t->nets.v[i].ingress;
	return ready_serves(&in);
}

static void poll_listen(struct dp *d, struct dp_task *t, int64_t now)
{
	struct ports silent = { 0 };
	struct dp_report r = { .kind = DP_LISTENING, .task = t->id };
	bool heard;
	CLEAN_VEC struct sd_socks socks = { 0 };
	if (dp_program_listening(t->sd, &socks))
		return;
	bool missing = report_ingress(d, t, &socks);
	if (missing && t->poll_every > POLL_MISSING_NS && now - t->watched_at < WATCH_NS)
		t->poll_every = POLL_MISSING_NS;
	find_ports(t, &socks, &r.listens, &silent, &heard);
	if (!t->heard_at && heard)
		t->heard_at = now;
	r.serves = t->serves || may_serve(d, t, &r.listens, &silent, now);
	r.late = silent.len && now - t->watched_at >= LATE_NS;
	silent_format(silent.data, silent.len, r.text);
	t->all_heard = !silent.len;
	t->eager = silent.len || ((!r.serves || missing) && now - t->watched_at < EAGER_NS);
	t->watch_listen = t->eager || missing || now - t->watched_at < WATCH_NS;
	vec_fini(&silent);
	bool news = r.serves != t->serves || r.late != t->late || strcmp(r.text, t->said) != 0;
	bool other_ports = r.listens.n && memcmp(&r.listens, &t->listens, sizeof(r.listens)) != 0;
	if (!other_ports && (!news || !(r.serves || r.late)))
		return;
	if (t->proxy_at) /* before its first client comes */
		dp_proxy_check(d, t, now);
	t->serves = r.serves;
	t->late = r.late;
	t->listens = r.listens;
	snprintf(t->said, sizeof(t->said), "%s", r.text);
	d->report(d->arg, &r);
}

/* ---- open connections ---------------------------------------------------------------------------- */

static bool is_loopback(const struct ip_addr *ip)
{
	static const struct ip_addr one = { { [15] = 1 } };
	return (ip_addr_is_v4(ip) && ip->b[12] == 127) || memcmp(ip, &one, sizeof(one)) == 0;
}

/* Does the task listen on that port, or was it to? */
static bool serves(const struct dp_task *t, const struct sd_socks *listening, uint16_t port)
{
	for (size_t i = 0; i < listening->len; i++)
		if (listening->data[i].port == port)
			return true;
	for (size_t i = 0; i < t->listen.len; i++)
		if (!t->listen.data[i].awaited && t->listen.data[i].target == port)
			return true;
	for (size_t i = 0; i < t->host_ports.n; i++)
		if (t->host_ports.v[i].target == port)
			return true;
	return false;
}

/* Those whose peer has left the network do not count: nobody would acknowledge their end. */
static size_t open_connections(const struct dp *d, const struct dp_task *t)
{
	struct sd_socks listening = { 0 }, socks = { 0 };
	size_t n = 0;
	int rc = sd_dump(t->sd, IPPROTO_TCP, 1u << TCP_LISTEN, &listening);
	if (!rc)
		rc = sd_dump(t->sd, IPPROTO_TCP, OPEN_STATES, &socks);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));
	for (size_t i = 0; i < socks.len; i++)
		n += !is_loopback(&socks.data[i].local) && serves(t, &listening, socks.data[i].port) &&
		     !dp_stuck_in(d, t, &socks.data[i].peer);
	vec_fini(&listening);
	vec_fini(&socks);
	return rc ? 1 : n;
}

bool dp_may_walk(const struct dp *d)
{
	return clock_mono_ns() >= d->walk_at;
}

void dp_walked(struct dp *d, int64_t began)
{
	int64_t now = clock_mono_ns();
	d->walk_at = now + 2 * (now - began);
}

static void poll_flows(struct dp *d, struct dp_task *t)
{
	int64_t began = clock_mono_ns();
	/*
	 * No other task takes new clients: they wait for this one's successor, which matters more than connections at
	 * rest.
	 */
	bool alone = began - t->flows_at >= ALONE_NS && !others_serve(&d->desired, &d->down, &t->id, NULL) &&
	             !nobody_follows(&d->desired, &t->id) && !dp_sleeps(d, t);
	if (!alone) {
		size_t open = open_connections(d, t);
		dp_walked(d, began);
		if (open)
			return;
	}
	t->watch_flows = false;
	dp_report_task(d, DP_FLOWS_ENDED, &t->id, 0, "");
}

/* The interval grows with the time waited, so that a change is noticed late by a small part of that. */
static void poll_later(struct dp_task *t, int64_t now)
{
	bool calm = !t->eager && !t->watch_flows;
	t->poll_every += t->poll_every / (calm && (t->heard_at || now - t->watched_at >= EAGER_NS) ? 2 : 8);
	if (calm && t->poll_every < POLL_CALM_NS)
		t->poll_every = POLL_CALM_NS;
	if (!calm && t->poll_every > POLL_MAX_NS)
		t->poll_every = POLL_MAX_NS;
	t->poll_at = now + t->poll_every;
}

static struct dp_task *longest_due(const struct dp *d, int64_t now)
{
	struct dp_task *first = NULL;
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		if (t->watch_flows && now >= t->poll_at && (!first || t->poll_at < first->poll_at))
			first = t;
	}
	return first;
}

void dp_poll_tasks(struct dp *d, int64_t now)
{
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		if (t->proxy_at && now >= t->proxy_at)
			dp_proxy_check(d, t, now);
		if (!t->watch_listen || now < t->poll_at)
			continue;
		poll_listen(d, t, now);
		if (!t->watch_flows)
			poll_later(t, now);
	}
	for (struct dp_task *t; dp_may_walk(d) && (t = longest_due(d, now));) {
		poll_flows(d, t);
		poll_later(t, now);
	}
}
