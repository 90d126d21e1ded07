/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * control/net/net.h in virtual time: connections between simulated machines. As over TCP, frames of a connection arrive in order
 * or not at all; what is sent into a cut arrives when that heals, unless somebody lost patience. Raft's own frames, which need
 * no such thing, are lost, doubled and reordered besides.
 */
#pragma once

#include <errno.h>

#include "control/meshd/node/meshd.h"
#include "control/net/ca.h"
#include "tests/sim/loop.h"

#define HOSTS_MAX 12
#define CONNECT_TIMEOUT (10 * SEC)

struct net_listener {
	net_accept_fn accept;
	void *arg;
};
struct net_identity {
	struct net_peer peer; /* on disk: it outlives the daemon */
};
enum link_state { LINK_BEGINS, LINK_OPEN, LINK_CLOSING, LINK_ENDED };
struct frame {
	struct net_conn *to;
	uint16_t type; /* 0: the other end has closed, why says what it said */
	uint32_t stream;
	struct buf b;
	struct mesh_err why;
};
struct net_conn { /* one end */
	struct process *p;
	struct net_conn *other;
	const struct net_conn_ops *ops;
	void *arg;
	struct net_peer peer;
	char expect[MESH_ID_LEN + 1];
	enum link_state state;
	uint64_t progress_ms;            /* a simulated handshake has one step */
	int64_t last;                    /* when the last frame in order arrives */
	int64_t unheard, patience;       /* since when something it sent is not acknowledged, 0: all is */
	struct VEC(struct frame *) held; /* for this end, behind a cut */
	struct mesh_err err;
};

static struct {
	struct process *host[HOSTS_MAX]; /* NULL: no daemon runs */
	bool on[HOSTS_MAX];              /* the machine */
	struct net_listener *listener[HOSTS_MAX];
	struct net_listener *among_nodes[HOSTS_MAX]; /* at DP_NODE_PORT */
	struct net_identity *id[HOSTS_MAX];
	bool cut[HOSTS_MAX][HOSTS_MAX]; /* from, to */
	unsigned loss, twice;           /* of Raft's frames, per cent */
	int64_t slow;                   /* at most so long is a frame on its way */
	struct VEC(struct net_conn *) all;
} links;

static int64_t latency(void)
{
	return 100000 + (int64_t)below((uint64_t)(chance(90) ? links.slow / 10 : links.slow));
}

static bool path_open(int a, int b)
{
	return !links.cut[a][b] && !links.cut[b][a] && links.on[a] && links.on[b];
}

static struct net_conn *conn_new(struct process *p, const struct net_conn_ops *ops, void *arg)
{
	struct net_conn *c = keep(XNEW(struct net_conn));
	*c = (struct net_conn){ .p = p, .ops = ops, .arg = arg, .patience = 30 * SEC };
	vec_push(&links.all, c);
	return c;
}

/* ---- ends ---- */

static void frame_free(struct frame *f)
{
	buf_fini(&f->b);
	free(f);
}

static void conn_ended(void *arg, uint64_t)
{
	struct net_conn *c = arg;
	if (c->state == LINK_ENDED)
		return;
	c->state = LINK_ENDED;
	for (size_t i = 0; i < c->held.len; i++)
		frame_free(c->held.data[i]);
	vec_fini(&c->held);
	c->ops->on_close(c->arg, c, &c->err);
}

/* Nothing arrives any more; its owner hears of it from the loop. */
static void end_soon(struct net_conn *c, int64_t in, const struct mesh_err *why)
{
	if (c->state >= LINK_CLOSING)
		return;
	c->state = LINK_CLOSING;
	if (why)
		c->err = *why;
	later(c->p, in, conn_ended, c, 0);
}

static struct mesh_err reason(int code, const char *text)
{
	struct mesh_err err = { .code = code };
	snprintf(err.msg, sizeof(err.msg), "%s", text);
	return err;
}

static void reset(void *arg, uint64_t)
{
	struct mesh_err err = reason(-ECONNRESET, "connection lost: Connection reset by peer");
	end_soon(arg, latency(), &err);
}

static void patience_ends(void *arg, uint64_t since)
{
	struct net_conn *c = arg;
	struct mesh_err err = reason(-ETIMEDOUT, "connection lost: Connection timed out");
	if (c->unheard && c->unheard == (int64_t)since)
		end_soon(c, 0, &err);
}

static void note_unheard(struct net_conn *c)
{
	if (c->unheard || !c->other || path_open(c->p->host, c->other->p->host))
		return;
	c->unheard = sim.now;
	later(c->p, c->patience, patience_ends, c, (uint64_t)sim.now);
}

/* ---- frames ---- */

static void deliver(struct frame *f)
{
	struct net_conn *c = f->to;
	if (c->state == LINK_OPEN && f->type)
		c->ops->on_frame(c->arg, c, f->type, f->stream, f->b.data, f->b.len);
	else if (!f->type)
		end_soon(c, 0, &f->why);
	frame_free(f);
}

static void arrive(void *arg, uint64_t)
{
	struct frame *f = arg;
	struct net_conn *c = f->to;
	int from = c->other->p->host, to = c->p->host;
	if (c->p->dead || c->state >= LINK_CLOSING) {
		frame_free(f);
		return;
	}
	bool through = !links.cut[from][to] && links.on[to];
	if (f->type == NET_RAFT && !through) {
		frame_free(f);
		return;
	}
	if (f->type != NET_RAFT && (!through || c->held.len)) {
		vec_push(&c->held, f);
		return;
	}
	deliver(f);
}

static void post(struct net_conn *from, struct frame *f)
{
	int64_t at = sim.now + latency();
	f->to = from->other;
	if (f->type != NET_RAFT) {
		at = at > from->last ? at : from->last + 1000;
		from->last = at;
	}
	later(f->to->p, at - sim.now, arrive, f, 0);
	note_unheard(from);
}

static struct frame *frame_new(uint16_t type, uint32_t stream, const void *p, size_t n)
{
	struct frame *f = XNEW(struct frame);
	f->type = type;
	f->stream = stream;
	if (n)
		buf_put(&f->b, p, n);
	return f;
}

bool net_send(struct net_conn *c, uint16_t type, uint32_t stream, const void *p, size_t n)
{
	if (c->state != LINK_OPEN || c->p->dead)
		return false;
	if (type == NET_RAFT && chance(links.loss))
		return true;
	post(c, frame_new(type, stream, p, n));
	if (type == NET_RAFT && chance(links.twice))
		post(c, frame_new(type, stream, p, n));
	return true;
}

/* ---- ways to end ---- */

static void say_goodbye(struct net_conn *c, int code, const char *text)
{
	if (!c->other || c->p->dead)
		return;
	struct frame *f = frame_new(0, 0, NULL, 0);
	f->why = reason(code, text);
	post(c, f);
}

void net_close(struct net_conn *c, const struct mesh_err *why)
{
	if (c->state >= LINK_CLOSING)
		return;
	say_goodbye(c, why ? why->code : MESH_E_CLOSED, why ? why->msg : "the other end closed the connection");
	struct mesh_err own = reason(0, why ? why->msg : "");
	bool goes = !c->other || path_open(c->p->host, c->other->p->host) || c->p->dead;
	end_soon(c, goes ? 2 * MS : 5 * SEC, &own);
}

void net_give_up(struct net_conn *c, const struct mesh_err *why)
{
	say_goodbye(c, -ECONNRESET, "connection lost: Connection reset by peer");
	end_soon(c, 0, why);
}

uint64_t net_progress_ms(const struct net_conn *c)
{
	return c->progress_ms;
}

void net_patience(struct net_conn *c, unsigned ms)
{
	c->patience = (int64_t)ms * MS;
}

const struct net_peer *net_peer_of(const struct net_conn *c)
{
	return &c->peer;
}

struct net_conn *net_ref(struct net_conn *c)
{
	return c; /* they are kept until the run ends */
}

void net_unref(struct net_conn *)
{
}

/* ---- beginnings ---- */

static void on_up(void *arg, uint64_t)
{
	struct net_conn *c = arg;
	if (c->state != LINK_BEGINS || c->p->dead)
		return;
	c->state = LINK_OPEN;
	c->ops->on_open(c->arg, c, &c->peer);
}

/* At the machine that is called. */
static void called(void *arg, uint64_t at)
{
	struct net_conn *c = arg, *s;
	uint64_t host = at % HOSTS_MAX;
	struct net_listener *l = at == host ? links.listener[host] : links.among_nodes[host];
	struct mesh_err refused = reason(-ECONNREFUSED, "connection lost: Connection refused");
	struct mesh_err other = reason(MESH_E_TLS, "another node answers than was expected");
	const struct net_conn_ops *ops = NULL;
	void *server_arg = NULL;
	sim.running = links.host[host];
	if (c->state != LINK_BEGINS || c->p->dead)
		return;
	if (!path_open(c->p->host, (int)host))
		return; /* no answer: its time runs out */
	if (!l) {
		end_soon(c, latency(), &refused);
		return;
	}
	c->peer = links.id[host]->peer;
	if (streq(c->expect, NET_EXPECT_MANAGER) ? !c->peer.manager : *c->expect && !streq(c->expect, c->peer.node.s)) {
		end_soon(c, latency(), &other);
		return;
	}
	if (l->accept(l->arg, &links.id[c->p->host]->peer, &ops, &server_arg)) {
		end_soon(c, latency(), &refused);
		return;
	}
	s = conn_new(links.host[host], ops, server_arg);
	s->peer = links.id[c->p->host]->peer;
	s->other = c;
	c->other = s;
	/* The client's end is up first, and nothing that the server says overtakes that. */
	int64_t up = latency();
	c->last = s->last = sim.now + 2 * up;
	later(c->p, up, on_up, c, 0);
	on_up(s, 0);
}

static void no_answer(void *arg, uint64_t)
{
	struct net_conn *c = arg;
	struct mesh_err err = reason(MESH_E_TIMEOUT, "timed out after 10 s (connecting)");
	if (c->state == LINK_BEGINS)
		end_soon(c, 0, &err);
}

int net_connect(uv_loop_t *loop, struct net_identity *, const char *host, uint16_t port, const char *expect,
                const struct net_conn_ops *ops, void *arg, struct net_conn **out, struct mesh_err *)
{
	struct net_conn *c = *out = conn_new(process_of(loop), ops, arg);
	unsigned last = 0;
	c->progress_ms = uv_now(loop);
	snprintf(c->expect, sizeof(c->expect), "%s", expect ? expect : "");
	CHECK(sscanf(host, "10.0.0.%u", &last) == 1 && last && last <= HOSTS_MAX, "a connection to %s", host);
	later(links.host[last - 1], latency(), called, c, last - 1 + (port == DP_NODE_PORT ? HOSTS_MAX : 0));
	later(c->p, CONNECT_TIMEOUT, no_answer, c, 0);
	return 0;
}

int net_listen(uv_loop_t *loop, struct net_identity *, const char *, net_accept_fn accept, void *arg,
               struct net_listener **out, struct mesh_err *)
{
	*out = keep(XNEW(struct net_listener));
	**out = (struct net_listener){ accept, arg };
	links.listener[process_of(loop)->host] = *out;
	return 0;
}

void net_listener_close(struct net_listener *l, void (*cb)(void *arg), void *arg)
{
	for (int i = 0; i < HOSTS_MAX; i++)
		if (links.listener[i] == l)
			links.listener[i] = NULL;
	call_later(0, cb, arg);
}

/* ---- the weather ---- */

static void let_through(void *arg, uint64_t)
{
	struct net_conn *c = arg;
	/* Frames that come meanwhile join the others. */
	while (c->held.len && !links.cut[c->other->p->host][c->p->host]) {
		struct frame *f = c->held.data[0];
		vec_remove(&c->held, 0);
		deliver(f);
	}
}

/* After a cut was made or healed, and after a machine came back. */
static void links_changed(void)
{
	for (size_t i = 0; i < links.all.len; i++) {
		struct net_conn *c = links.all.data[i];
		if (c->state >= LINK_CLOSING || !c->other || !path_open(c->p->host, c->other->p->host))
			continue;
		c->unheard = 0;
		if (c->held.len)
			later(c->p, latency(), let_through, c, 0);
		if (c->other->p->dead || c->other->state == LINK_ENDED)
			later(c->p, c->held.len ? links.slow + MS : 0, reset, c, 0); /* after what was held */
	}
}

/* A daemon died. Its kernel says so, unless that died too. */
static void links_of_dead(struct process *p, bool machine)
{
	for (size_t i = 0; i < links.all.len; i++) {
		struct net_conn *c = links.all.data[i];
		if (c->p != p || c->state >= LINK_CLOSING)
			continue;
		if (!machine)
			say_goodbye(c, MESH_E_CLOSED, "the other end closed the connection");
	}
	links.listener[p->host] = links.among_nodes[p->host] = NULL;
	links.host[p->host] = NULL;
}

static void links_end(void)
{
	for (size_t i = 0; i < links.all.len; i++) {
		struct net_conn *c = links.all.data[i];
		for (size_t k = 0; k < c->held.len; k++)
			frame_free(c->held.data[k]);
		vec_fini(&c->held);
	}
	vec_fini(&links.all);
	memset(&links, 0, sizeof(links));
}
