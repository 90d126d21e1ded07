/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Watches the TCP ports of this node's tasks whose service has others, and reports those that take no connections. */
#include "dataplane/parts/part.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>

#include "dataplane/node/peer.h"
#include "dataplane/node/sockets.h"
#include "dataplane/parts/outliers/detect.h"

#define SIBLINGS_MAX 8 /* whose ports are watched, too */

struct port_watch {
	struct detect detect;
	struct node *node;
	const struct dp_task *task; /* during a look */
	struct ip_addr at;          /* where its listener was found */
	struct sd_sock marked;      /* port 0: all that wait were reset by their clients */
	int own;                    /* our connection; -1: none */
};
struct task_ports {
	struct VEC(struct port_watch) ports;
	bool wanted, told;
};
struct outliers_part {
	struct node *node;
	struct map tasks; /* id -> struct task_ports */
	uint64_t passes;  /* of the node, when tasks was made */
	int64_t at;
};

/* ---- the sockets of a port ------------------------------------------------------------------------ */

/* An error that says nothing about the listener counts as an empty queue. */
static int64_t queued(void *arg)
{
	struct port_watch *w = arg;
	struct sd_sock s;
	for (size_t i = 0; i < 2 * w->task->nets.n; i++) {
		const struct wire_iface *f = &w->task->nets.v[i / 2].wire;
		w->at = i % 2 ? f->ip6 : f->ip;
		if (i % 2 ? ip_addr_is_none(&f->ip6) : f->ipv6_only)
			continue;
		int rc = sd_find(w->task->sd, &w->at, (uint16_t)w->detect.state.port, NULL, 0, &s);
		if (rc != -ENOENT)
			return rc ? 0 : s.queued;
	}
	return -1;
}

static uint64_t resets(void *arg)
{
	return sd_resets(((struct port_watch *)arg)->task->pid);
}

/* A socket gets its inode when it is accepted. */
static bool waits(const struct sd_sock *s)
{
	return !s->inode && (s->state == TCP_ESTABLISHED || s->state == TCP_CLOSE_WAIT);
}

static void hang_up(struct port_watch *w)
{
	if (w->own >= 0)
		close(TAKE_FD(w->own));
}

static bool mark_oldest(void *arg)
{
	struct port_watch *w = arg;
	CLEAN_VEC struct sd_socks open = { 0 };
	int64_t began = clock_mono_ns();
	if (!sockets_may_walk(w->node))
		return false;
	int rc = sd_dump_open(w->task->sd, &open);
	sockets_walked(w->node, began);

	w->marked = (struct sd_sock){ 0 };
	VEC_EACH(&open, const struct sd_sock, s)
		if (s->port == w->detect.state.port && waits(s) && s->unsent_ms >= w->marked.unsent_ms)
			w->marked = *s;
	/* A queue that has just been emptied has no such connection either. */
	return !rc && (w->marked.port || queued(w) >= w->detect.queued);
}

static void dial(void *arg)
{
	struct port_watch *w = arg;
	struct sockaddr_in6 own = { 0 }; /* the port has the same place in both families */
	socklen_t len = sizeof(own);

	hang_up(w);
	w->marked = (struct sd_sock){ .port = (uint16_t)w->detect.state.port, .local = w->at, .peer = w->at };
	int fd = dp_connect(w->task->pid, IPPROTO_TCP, &w->at, w->marked.port);
	w->own = fd < 0 ? -1 : fd;
	if (fd >= 0 && !getsockname(fd, (struct sockaddr *)&own, &len))
		w->marked.peer_port = ntohs(own.sin6_port);
}

static bool has_connected(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t len = sizeof(info);
	return fd >= 0 && !getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) && info.tcpi_state != TCP_SYN_SENT &&
	       info.tcpi_rtt;
}

static enum detect_marked marked(void *arg)
{
	struct port_watch *w = arg;
	const struct sd_sock *m = &w->marked;
	struct sd_sock is;
	if (w->detect.mark == MARK_OWN && !has_connected(w->own))
		return MARKED_FAILED;
	if (!m->port)
		return MARKED_WAITS;
	bool there = !sd_find(w->task->sd, &m->local, m->port, &m->peer, m->peer_port, &is);
	return there && waits(&is) ? MARKED_WAITS : MARKED_ACCEPTED;
}

/* ---- which ports ---------------------------------------------------------------------------------- */

static struct port_watch *watch_of(struct task_ports *t, uint32_t port)
{
	VEC_EACH(&t->ports, struct port_watch, w)
		if (w->detect.state.port == port)
			return w;
	return NULL;
}

static void task_ports_free(struct task_ports *t)
{
	vec_fini_with(&t->ports, hang_up);
	free(t);
}

/* A port at which the task is ejected begins with that fault: no client would show it again. */
static void add_ports(struct task_ports *t, const struct dp_endpoint *e, bool own)
{
	LIST_EACH(&e->ports, const struct dp_port_state, p) {
		if (!p->port || p->port > UINT16_MAX || watch_of(t, p->port) || t->ports.len == DP_PORT_STATES_MAX)
			continue;
		struct detect d = { { p->port, own ? p->fault : 0 }, own && p->fault != DP_PORT_NEVER_OPENED };
		vec_push(&t->ports, ((struct port_watch){ d, .own = -1 }));
	}
}

/* Ports stay watched while the task serves beside another, also when it has closed them. */
static void watch_task(struct outliers_part *self, const struct dp_task *t, const struct dp_endpoint *own)
{
	char key[DESIRED_KEY_MAX];
	snprintf(key, sizeof(key), "s %s/%s", own->service.s, own->network.s);
	const struct desired_entry *all = desired_entry(&self->node->desired, key);
	if (!all || all->n < 2 || own->state != DP_SERVING || t->sd < 0 || map_has(&self->node->ended, t->id.s))
		return;

	struct task_ports *ports = MAP_ENSURE(&self->tasks, t->id.s, struct task_ports);
	add_ports(ports, own, true);
	ports->wanted = own->ports.n;
	for (size_t i = 0; i < all->n && i < SIBLINGS_MAX; i++) {
		const struct dp_endpoint *other = all->by[all->n - 1 - i];
		add_ports(ports, other, false);
		ports->wanted |= other->ports.n > 0;
	}
}

static void tell(const struct node *node, const char *task, const struct task_ports *t)
{
	struct dp_report r = { .kind = DP_PORT_FAULTS };
	size_t n = 0;
	mesh_id_set(r.task.s, task);
	for (size_t i = 0; t && i < t->ports.len; i++)
		if (t->ports.data[i].detect.state.fault || !t->ports.data[i].detect.closed)
			r.faults[n++] = t->ports.data[i].detect.state;
	node_report(node, &r);
}

static void choose_tasks(struct outliers_part *self)
{
	struct node *node = self->node;
	MAP_FOREACH(&self->tasks, e)
		((struct task_ports *)e->value)->wanted = false;

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		const struct dp_endpoint *own = NULL;
		for (size_t i = 0; !own && !ID_EMPTY(t->service) && i < t->nets.n; i++)
			own = peer_endpoint(node, &t->id, &t->nets.v[i].network);
		if (own)
			watch_task(self, t, own);
	}

	MAP_FOREACH(&self->tasks, e) {
		struct task_ports *t = e->value;
		if (t->wanted)
			continue;
		if (t->told)
			tell(node, e->key, NULL);
		task_ports_free(map_del(&self->tasks, e->key));
	}
	self->passes = node->passes;
}

/* The first look is always reported: the task's status may have faults from before a restart. */
static void look(struct node *node, const struct dp_task *task, struct task_ports *t, int64_t now)
{
	static const struct detect_ops ops = { queued, resets, mark_oldest, dial, marked };
	bool news = !t->told;
	VEC_EACH(&t->ports, struct port_watch, w) {
		uint32_t before = w->detect.state.fault;
		bool was_closed = w->detect.closed;
		w->node = node;
		w->task = task;
		detect_look(&w->detect, &ops, w, now);
		if (w->detect.mark != MARK_OWN)
			hang_up(w);
		news |= w->detect.state.fault != before || w->detect.closed != was_closed;
	}

	if (news)
		tell(node, task->id.s, t);
	t->told = true;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int64_t on_due(void *arg)
{
	struct outliers_part *self = arg;
	return self->tasks.count || self->passes != self->node->passes ? self->at : 0;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct outliers_part *self = arg;
	struct node *node = self->node;
	if (turn->now < self->at)
		return;

	self->at = turn->now + DETECT_EVERY_NS;
	if (self->passes != node->passes)
		choose_tasks(self);
	MAP_FOREACH(&self->tasks, e) {
		const struct dp_task *t = map_get(&node->tasks, e->key);
		if (t && !map_has(&node->ended, e->key))
			look(node, t, e->value, turn->now);
	}
}

static void on_close(void *arg)
{
	struct outliers_part *self = arg;
	map_fini_with(&self->tasks, task_ports_free);
}

const struct part outliers_part = {
	.size = sizeof(struct outliers_part),
	.due = on_due,
	.poll = on_poll,
	.close = on_close,
};
