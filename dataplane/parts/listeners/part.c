/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/part.h"

#include <netinet/in.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/node/peer.h"
#include "dataplane/node/sockets.h"
#include "dataplane/parts/listeners/clients.h"
#include "dataplane/parts/listeners/delivery.h"
#include "dataplane/parts/listeners/on_host.h"
#include "dataplane/parts/listeners/proxy.h"
#include "dataplane/parts/listeners/ready.h"
#include "dataplane/parts/listeners/stopping.h"
#include "dataplane/parts/sleep/part.h"
#include "dataplane/sockets/own_sockets.h"

#define POLL_MIN_NS (10 * NS_PER_MS)
#define POLL_MAX_NS (200 * NS_PER_MS)
#define POLL_CALM_NS (50 * NS_PER_MS)
#define POLL_MISSING_NS (2 * NS_PER_SEC)  /* while an update may wait for a port */
#define POLL_OVERDUE_NS (20 * NS_PER_SEC) /* the same after READY_WATCH_NS */
#define EAGER_NS (60 * NS_PER_SEC)        /* no task waits longer for a listener */
#define LATE_NS (5 * NS_PER_SEC)          /* until silent ports are reported as late */
#define ALONE_NS (2 * NS_PER_SEC)         /* for open requests, when no other task takes new ones */
#define TELL_AFTER_NS NS_PER_SEC
#define TELL_EVERY_NS (2 * NS_PER_SEC) /* Each new text is a write to the managers' store. */
#define SESSION_IN_USE_S 3             /* A task that stops waits for a UDP session until it pauses for so long. */
/* States in which data or a FIN may still have to reach the peer. In FIN_WAIT2 and TIME_WAIT all is acknowledged. */
#define OPEN_STATES                                                                                                    \
	(1u << TCP_ESTABLISHED | 1u << TCP_SYN_RECV | 1u << TCP_FIN_WAIT1 | 1u << TCP_CLOSE_WAIT |                     \
	 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

struct listeners_part {
	struct node *node;
	const struct sleep_part *sleep;
	struct host_tasks on_host;
};

static void start_polling(struct dp_task *t, int64_t now)
{
	t->watch.poll_every = POLL_MIN_NS;
	t->watch.poll_at = now;
}

void listeners_watch(struct listeners_part *self, const task_id *task, const struct dp_port *ports, size_t n,
                     int64_t now)
{
	struct dp_task *t = map_get(&self->node->tasks, task->s);
	if (!t) {
		on_host_watch(&self->on_host, task, ports, n, now);
		return;
	}

	t->watch.ports.len = 0;
	for (size_t i = 0; i < n; i++)
		vec_push(&t->watch.ports, ports[i]);
	t->watch.listen = true;
	t->watch.watched_at = now;
	t->watch.heard_at = 0;
	t->watch.serves = t->watch.late = t->watch.all_heard = false;
	t->watch.eager = true;
	t->watch.listens = (struct dp_listeners){ 0 };
	t->watch.said[0] = '\0';
	t->watch.ingress_said = 0;
	start_polling(t, now);
}

void listeners_watch_flows(struct node *node, const task_id *task, int64_t now)
{
	struct dp_task *t = map_get(&node->tasks, task->s);
	if (!t) {
		node_report_task(node, DP_FLOWS_ENDED, task, 0, "");
		return;
	}

	stopping_refuse_nothing(node, t);
	t->watch.flows = true;
	t->watch.flows_at = now;
	t->watch.tell_at = now + TELL_AFTER_NS;
	start_polling(t, now);
}

static bool is_listened(const struct dp_task *t, const struct sd_socks *socks, const struct dp_port *p)
{
	/* Ports of other protocols cannot be checked, so they are not waited for. */
	if (p->protocol != IPPROTO_TCP && p->protocol != IPPROTO_UDP)
		return true;
	for (size_t i = 0; i < socks->len; i++)
		if (socks->data[i].protocol == p->protocol && task_accepts(t, &socks->data[i], (uint16_t)p->target))
			return true;
	return false;
}

struct ports VEC(struct dp_port);

static struct dp_listeners reached_ports(const struct dp_task *t, const struct sd_socks *socks)
{
	CLEAN_VEC struct sd_socks reached = { 0 };
	VEC_EACH(socks, const struct sd_sock, s)
		if (task_is_reached(t, s))
			vec_push(&reached, *s);
	if (t->member)
		return listeners_of_member(&reached, t->watch.ports.data, t->watch.ports.len);

	struct dp_listeners listens = { 0 };
	VEC_EACH(&reached, const struct sd_sock, s)
		listeners_add(&listens, s->protocol, s->port);
	return listens;
}

/* Finds the ports that others can call, and the published ones that nothing listens on. */
static void find_ports(const struct dp_task *t, const struct sd_socks *socks, struct dp_listeners *listens,
                       struct ports *silent, bool *heard)
{
	*listens = reached_ports(t, socks);
	*heard = listens->n;
	for (size_t i = 0; i < t->watch.ports.len; i++) {
		if (t->watch.ports.data[i].awaited)
			continue;
		if (t->watch.all_heard || is_listened(t, socks, &t->watch.ports.data[i]))
			*heard = true;
		else
			vec_push(silent, t->watch.ports.data[i]);
	}
}

/* Does a published port lack its listener? While another has one, those of a range may be opened on demand. */
static bool is_missing(const struct dp_task *t, const struct sd_socks *socks, const struct ports *silent)
{
	bool heard = false, single = false;
	for (size_t i = 0; silent->len && i < t->watch.ports.len; i++) {
		const struct dp_port *p = &t->watch.ports.data[i];
		bool listened = is_listened(t, socks, p);
		heard |= !p->awaited && listened;
		single |= !p->awaited && !listened && !LISTENER_IN_RANGE(t->watch.ports.data, t->watch.ports.len, i);
	}
	return silent->len && (single || !heard);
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
static bool report_ingress(struct node *node, struct dp_task *t, const struct sd_socks *socks)
{
	char text[SILENT_MAX] = "";
	for (size_t i = 0; i < t->nets.n; i++)
		if (t->nets.v[i].ingress)
			format_tcp_ports(socks, &t->nets.v[i].wire.ip, text);
	if (!*text)
		return false;

	uint64_t hash = hash64(text, strlen(text)) | 1;
	if (hash != t->watch.ingress_said)
		node_report_task(node, DP_INGRESS_PORTS, &t->id, 0, text);
	t->watch.ingress_said = hash;
	VEC_EACH(&t->watch.ports, const struct dp_port, p)
		if (p->awaited && p->protocol == IPPROTO_TCP && p->target && !silent_has(text, IPPROTO_TCP, p->target))
			return true;
	return false;
}

static bool may_serve(const struct node *node, const struct dp_task *t, const struct dp_listeners *listens,
                      const struct ports *silent, int64_t now)
{
	struct ready_in in = { .desired = &node->desired,
		               .down = &node->down,
		               .task = &t->id,
		               .watched = t->watch.ports.data,
		               .n_watched = t->watch.ports.len,
		               .silent = silent->data,
		               .n_silent = silent->len,
		               .listens = listens,
		               .called_within = t->lans.n > 0,
		               .heard_ns = t->watch.heard_at ? now - t->watch.heard_at : 0 };

	for (size_t i = 0; i < t->nets.n; i++)
		in.called_within |= t->nets.v[i].vni && !t->nets.v[i].ingress;
	return ready_serves(&in);
}

static void poll_listen(struct node *node, struct dp_task *t, int64_t now)
{
	struct ports silent = { 0 };
	struct dp_report r = { .kind = DP_LISTENING, .task = t->id };
	bool heard;
	CLEAN_VEC struct sd_socks socks = { 0 };
	if (dp_program_listening(t->sd, &socks))
		return;

	bool missing = report_ingress(node, t, &socks);
	find_ports(t, &socks, &r.listens, &silent, &heard);
	missing |= ready_awaits(&r.listens, t->watch.ports.data, t->watch.ports.len);
	int64_t longest = now - t->watch.watched_at < READY_WATCH_NS ? POLL_MISSING_NS : POLL_OVERDUE_NS;
	if (missing && t->watch.poll_every > longest)
		t->watch.poll_every = longest;
	if (!t->watch.heard_at && heard)
		t->watch.heard_at = now;
	r.serves = t->watch.serves || may_serve(node, t, &r.listens, &silent, now);
	r.late = now - t->watch.watched_at >= LATE_NS && is_missing(t, &socks, &silent);
	silent_format(silent.data, silent.len, r.text);
	t->watch.all_heard = !silent.len;
	t->watch.eager = silent.len || ((!r.serves || missing) && now - t->watch.watched_at < EAGER_NS);
	t->watch.listen = t->watch.eager || missing || now - t->watch.watched_at < READY_WATCH_NS;
	vec_fini(&silent);
	bool news = r.serves != t->watch.serves || r.late != t->watch.late || strcmp(r.text, t->watch.said) != 0;
	bool other_ports = r.listens.n && memcmp(&r.listens, &t->watch.listens, sizeof(r.listens)) != 0;
	if (!other_ports && (!news || !(r.serves || r.late)))
		return;

	if (t->watch.proxy_at) /* before its first client comes */
		proxy_check(node, t, now);
	t->watch.serves = r.serves;
	t->watch.late = r.late;
	t->watch.listens = r.listens;
	snprintf(t->watch.said, sizeof(t->watch.said), "%s", r.text);
	node_report(node, &r);
}

/* ---- open connections ----------------------------------------------------------------------------- */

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
	for (size_t i = 0; i < t->watch.ports.len; i++)
		if (!t->watch.ports.data[i].awaited && t->watch.ports.data[i].target == port)
			return true;
	for (size_t i = 0; i < t->host_ports.n; i++)
		if (t->host_ports.v[i].target == port)
			return true;
	return false;
}

/*
 * Lists the connections that a stop waits for. Those whose peer has left the network do not count: nobody would acknowledge their end. Neither do those between
 * members, which stay open as long as both run.
 */
static int open_connections(const struct node *node, const struct dp_task *t, struct sd_socks *out)
{
	struct sd_socks listening = { 0 }, socks = { 0 };

	int rc = sd_dump(t->sd, IPPROTO_TCP, 1u << TCP_LISTEN, &listening);
	if (!rc)
		rc = sd_dump(t->sd, IPPROTO_TCP, OPEN_STATES, &socks);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));
	for (size_t i = 0; i < socks.len; i++)
		if (!is_loopback(&socks.data[i].local) && serves(t, &listening, socks.data[i].port) &&
		    !peer_gone_from(node, t, &socks.data[i].peer) &&
		    !peer_is_fellow_member(node, t, &socks.data[i].peer))
			vec_push(out, socks.data[i]);
	vec_fini(&listening);
	vec_fini(&socks);
	return rc;
}

static bool has_session(struct node *node, const struct dp_task *t)
{
	/* One socket is the resolver's. */
	return sd_inuse(t->pid).udp > 1 && node->driver->has_session(node, t, SESSION_IN_USE_S);
}

static void tell_clients(const struct node *node, struct dp_task *t, const struct sd_socks *connections, int64_t now)
{
	CLEAN_FREE char *text = connections->len ? clients_describe(node, connections) : xstrdup("a UDP session");
	t->watch.tell_at = now + TELL_EVERY_NS;
	node_report_task(node, DP_FLOWS_OPEN, &t->id, 0, text);
}

static void poll_flows(struct listeners_part *self, struct dp_task *t)
{
	struct node *node = self->node;
	int64_t began = clock_mono_ns();
	/*
	 * No other task takes new clients: they wait for this one's successor, which matters more than connections at
	 * rest.
	 */
	bool urgent = began - t->watch.flows_at >= ALONE_NS || others_stand_by(&node->desired, &t->id);
	bool alone = urgent && !others_serve(&node->desired, &node->down, &t->id, NULL) &&
	             !nobody_follows(&node->desired, &t->id) && !sleep_takes(self->sleep, t);

	if (!alone) {
		CLEAN_VEC struct sd_socks connections = { 0 };
		int rc = open_connections(node, t, &connections);
		bool open = rc || connections.len || has_session(node, t);
		sockets_walked(node, began);
		if (open && !rc && began >= t->watch.tell_at)
			tell_clients(node, t, &connections, began);
		if (open)
			return;
	}
	t->watch.flows = false;
	node_report_task(node, DP_FLOWS_ENDED, &t->id, 0, "");
}

/* The interval grows with the time waited, so that a change is noticed late by a small part of that. */
static void poll_later(struct dp_task *t, int64_t now)
{
	bool calm = !t->watch.eager && !t->watch.flows;
	t->watch.poll_every +=
		t->watch.poll_every / (calm && (t->watch.heard_at || now - t->watch.watched_at >= EAGER_NS) ? 2 : 8);
	if (calm && t->watch.poll_every < POLL_CALM_NS)
		t->watch.poll_every = POLL_CALM_NS;
	if (!calm && t->watch.poll_every > POLL_MAX_NS)
		t->watch.poll_every = POLL_MAX_NS;
	t->watch.poll_at = now + t->watch.poll_every;
}

static struct dp_task *longest_due(const struct node *node, int64_t now)
{
	struct dp_task *first = NULL;
	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		if (t->watch.flows && now >= t->watch.poll_at && (!first || t->watch.poll_at < first->watch.poll_at))
			first = t;
	}
	return first;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct listeners_part *self = arg;
	self->sleep = others->sleep;
	return 0;
}

static int64_t on_due(void *arg)
{
	struct listeners_part *self = arg;
	struct node *node = self->node;
	int64_t at = 0;

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		at = earliest(earliest(at, t->watch.proxy_at), delivery_at(node, t));
		if (t->watch.flows)
			at = earliest(at, MAX(t->watch.poll_at, node->walk_at));
		else if (t->watch.listen)
			at = earliest(at, t->watch.poll_at);
	}
	return at;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct listeners_part *self = arg;
	struct node *node = self->node;
	int64_t now = turn->now;

	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		if (t->watch.proxy_at && now >= t->watch.proxy_at)
			proxy_check(node, t, now);
		if (!t->watch.listen || now < t->watch.poll_at)
			continue;
		poll_listen(node, t, now);
		if (!t->watch.flows)
			poll_later(t, now);
	}

	for (struct dp_task *t; sockets_may_walk(node) && (t = longest_due(node, now));) {
		poll_flows(self, t);
		poll_later(t, now);
	}
	delivery_step(node);
	if (turn->second)
		on_host_poll(&self->on_host, node, now);
}

static void on_close(void *arg)
{
	struct listeners_part *self = arg;
	map_fini(&self->node->ended);
	on_host_fini(&self->on_host);
}

const struct part listeners_part = {
	.size = sizeof(struct listeners_part),
	.open = on_open,
	.due = on_due,
	.poll = on_poll,
	.close = on_close,
};
