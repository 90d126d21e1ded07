/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connections from this manager to all others. */
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/replaced.h"
#include "control/meshd/manager/versions.h"
#include "control/meshd/node/address.h"

#define TICK_MS 100
#define OPEN_MS 1000 /* for each round trip up to the hello, before the next attempt */
#define AGAIN_MS 250 /* most attempts have only so long: a link that heals is found soon */
#define DEAD_MS 2000 /* without a TCP acknowledgement, before the connection ends */
#define RETRY_MAX_MS 1000
#define SILENT_MS 200 /* a leader sends something every 50 ms */

struct peer {
	struct peers *all;
	node_id node;
	char *addr;      /* from the store, which may be behind */
	char *said;      /* the address in its last hello, NULL before */
	uint64_t member; /* Raft id from its hello, 0 before */
	uint32_t level;
	bool log_lost;
	struct net_conn *conn;
	bool answers, unwanted, full;
	bool known;               /* it has answered before */
	bool calls;               /* it has just connected to this manager: it can be reached */
	bool called_back;         /* this attempt has begun after such a call */
	uint64_t began, next_try; /* uv_now */
	uint64_t heard;           /* when it last sent something on its own connection */
	unsigned failed;
};
struct peers {
	struct manager *mgr;
	struct VEC(struct peer *) v;
	uv_timer_t timer;
	bool closing, timer_gone;
	void (*closed)(void *arg);
	void *closed_arg;
};

static void peers_gone(struct peers *ps)
{
	if (!ps->closing || ps->v.len || !ps->timer_gone)
		return;
	void (*cb)(void *) = ps->closed;
	void *arg = ps->closed_arg;
	vec_fini(&ps->v);
	free(ps);
	cb(arg);
}

static void drop(struct peer *p)
{
	struct peers *ps = p->all;
	for (size_t i = ps->v.len; i-- > 0;)
		if (ps->v.data[i] == p)
			vec_remove(&ps->v, i);
	free(p->addr);
	free(p->said);
	free(p);
}

static const char *addr_of(const struct peer *p)
{
	return p->said && *p->said ? p->said : p->addr;
}

static void set_answers(struct peer *p, bool answers)
{
	if (p->answers == answers)
		return;
	p->answers = answers;
	if (!p->all->closing)
		manager_on_peer(p->all->mgr, p->member, answers);
}

/* ---- the connection ---- */

static void on_open(void *arg, struct net_conn *c, const struct net_peer *)
{
	struct peer *p = arg;
	peers_say_hello(p->all->mgr, c);
}

static void on_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t, const uint8_t *bytes, size_t n)
{
	struct peer *p = arg;
	const struct schema *s = type == NET_PEER && n ? peer_schema(bytes[0]) : NULL;
	struct mesh_err err = { 0 };
	if (!s || p->all->closing)
		return; /* a kind that a later version added */
	void *msg = sch_new(s);
	int rc = sch_decode(s, msg, bytes + 1, n - 1);
	if (rc) {
		(void)mesh_fail(&err, rc, "manager %s sent a message that cannot be read", p->node.s);
		net_close(c, &err);
	} else if (bytes[0] == PEER_HELLO && replaced_by(p->all->mgr, net_peer_of(c), msg)) {
		net_close(c, NULL);
	} else if (bytes[0] == PEER_HELLO && members_too_old(p->all->mgr, net_peer_of(c), msg, &err)) {
		net_close(c, &err);
	} else if (bytes[0] == PEER_HELLO) {
		p->member = ((struct peer_hello *)msg)->member;
		p->level = ((struct peer_hello *)msg)->level;
		p->log_lost = ((struct peer_hello *)msg)->log_lost;
		str_set(&p->said, ((struct peer_hello *)msg)->addr);
		p->failed = 0;
		p->known = true;
		p->calls = false;
		set_answers(p, true);
	} else {
		manager_on_peer_message(p->all->mgr, bytes[0], msg);
	}
	sch_free(s, msg);
}

static void on_drain(void *arg, struct net_conn *)
{
	((struct peer *)arg)->full = false;
}

static void on_tick(uv_timer_t *t);

static void look_now(struct peers *ps)
{
	(void)uv_timer_start(&ps->timer, on_tick, 0, TICK_MS);
}

static void on_close(void *arg, struct net_conn *, const struct mesh_err *err)
{
	struct peer *p = arg;
	struct peers *ps = p->all;
	uint64_t wait = (uint64_t)TICK_MS << (p->failed < 4 ? p->failed : 4);
	if (p->answers && !ps->closing && !p->unwanted)
		log_warn("lost another manager node=%s addr=%s reason=\"%s\"", p->node.s, p->addr,
		         mesh_err_text(err, MESH_E_CLOSED));
	if (err && err->code == MESH_E_VERSION && !ps->closing)
		versions_refused(ps->mgr, p->node.s, p->addr, err);
	p->conn = NULL;
	p->full = false;
	if (p->answers || p->calls || !p->began) /* !began: it was silent long enough */
		wait = 0;
	p->next_try = uv_now(ps->timer.loop) + (wait > RETRY_MAX_MS ? RETRY_MAX_MS : wait);
	p->failed++;
	set_answers(p, false);
	if (ps->closing || p->unwanted)
		drop(p);
	else if (!wait)
		look_now(ps);
	peers_gone(ps);
}

static const struct net_conn_ops conn_ops = { on_open, on_frame, on_drain, on_close };

static void try_connect(struct peer *p)
{
	struct meshd *m = manager_daemon(p->all->mgr);
	struct mesh_err err = { 0 };
	char host[64];
	uint16_t port;
	p->began = uv_now(m->loop);
	p->called_back = p->calls;
	p->calls = false;
	/* The store's address has its turn too: if both managers have moved, no hello arrives. */
	const char *addr = p->failed % 3 == 2 ? p->addr : addr_of(p);
	int rc = address_resolve(addr, MESH_PORT, false, host, &port, &err);
	if (!rc)
		rc = net_connect(m->loop, m->identity, host, port, ID_EMPTY(p->node) ? NET_EXPECT_MANAGER : p->node.s,
		                 &conn_ops, p, &p->conn, &err);
	if (rc) {
		log_debug("cannot reach another manager addr=%s reason=\"%s\"", addr, mesh_err_text(&err, rc));
		p->next_try = p->began + RETRY_MAX_MS;
		return;
	}
	net_patience(p->conn, DEAD_MS);
}

/* Now and then it has more time, in case the way is long or the machine busy. */
static uint64_t patience(const struct peer *p)
{
	unsigned long_turn = p->known ? 7 : 0;
	return p->called_back || p->failed % 8 == long_turn ? OPEN_MS : AGAIN_MS;
}

/* Nothing arrives there, so the next attempt does not wait for what was sent. */
static void give_up(struct peer *p)
{
	struct mesh_err err = MESH_ERR(MESH_E_TIMEOUT, "no answer");
	net_give_up(p->conn, &err);
}

static void on_tick(uv_timer_t *t)
{
	struct peers *ps = t->data;
	uint64_t now = uv_now(t->loop);
	for (size_t i = 0; i < ps->v.len; i++) {
		struct peer *p = ps->v.data[i];
		if (!p->conn && now >= p->next_try)
			try_connect(p);
		else if (p->conn && !p->answers && p->began && now - net_progress_ms(p->conn) > patience(p)) {
			p->began = 0; /* close only once */
			give_up(p);
		}
	}
}

/* ---- the list of managers ---- */

static struct peer *of_node(const struct peers *ps, const char *node)
{
	for (size_t i = 0; i < ps->v.len; i++)
		if (streq(ps->v.data[i]->node.s, node) && !ps->v.data[i]->unwanted)
			return ps->v.data[i];
	return NULL;
}

static struct peer *of_member(const struct peers *ps, uint64_t member)
{
	for (size_t i = 0; i < ps->v.len; i++)
		if (ps->v.data[i]->member == member && ps->v.data[i]->answers && !ps->v.data[i]->unwanted)
			return ps->v.data[i];
	return NULL;
}

static void unwant(struct peer *p)
{
	p->unwanted = true;
	if (p->conn)
		net_close(p->conn, NULL);
	else
		drop(p);
}

static struct peer *want(struct peers *ps, const char *node, const char *addr)
{
	struct peer *p = of_node(ps, node);
	if (p && addr && *addr && !streq(p->addr, addr)) {
		str_set(&p->addr, addr);
		p->next_try = 0;
		if (p->conn && !p->answers && !p->said)
			net_close(p->conn, NULL);
	}
	if (p || !addr || !*addr)
		return p;
	p = XNEW(struct peer);
	p->all = ps;
	mesh_id_set(p->node.s, node);
	p->addr = xstrdup(addr);
	vec_push(&ps->v, p);
	return p;
}

/*
 * Without a leader the store may be empty or that of the last snapshot, whose managers may all have gone since. So the managers
 * that this node last heard of are looked for as well.
 */
void peers_follow(struct peers *ps)
{
	const struct store *s = manager_store(ps->mgr);
	const struct node_state *st = &manager_daemon(ps->mgr)->st;
	for (size_t i = 0; i < st->managers.n && !members_known(ps->mgr); i++)
		if (!ID_EQ(st->managers.v[i].node, st->node))
			(void)want(ps, st->managers.v[i].node.s, st->managers.v[i].addr);
	if (!store_cluster(s))
		return;
	for (size_t i = ps->v.len; i-- > 0 && members_known(ps->mgr);) {
		struct peer *p = ps->v.data[i];
		const struct md_node *n = store_get(s, STORE_NODE, p->node.s);
		/* What this store was last given may be older than the leader's own promotion, and the rest comes from the leader. */
		bool leads = p->member == raft_node_leader(manager_raft(ps->mgr));
		if (!p->unwanted && !leads && (!n || !n->manager))
			unwant(p);
	}
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->manager && !streq(n->meta.id, st->node.s))
			(void)want(ps, n->meta.id, n->manager->addr);
}

/* What it sends arrives, so it can be reached. Only an attempt from before that may be stuck; a later one is just slow. */
static void connect_now(struct peer *p)
{
	struct peers *ps = p->all;
	if (p->answers || p->unwanted || ps->closing)
		return;
	p->next_try = 0;
	p->calls = true;
	if (!p->conn)
		look_now(ps);
	else if (!p->called_back && uv_now(ps->timer.loop) - net_progress_ms(p->conn) > TICK_MS)
		give_up(p);
}

bool peers_elsewhere(struct peers *ps, const char *node, const struct peer_hello *h)
{
	struct peer *p = of_node(ps, node);
	if (!p || !p->answers || !h->addr || streq(addr_of(p), h->addr))
		return false;
	peers_say_hello(ps->mgr, p->conn); /* the answer has its present address */
	return true;
}

bool peers_found(struct peers *ps, const char *node, const struct peer_hello *h)
{
	struct peer *p = of_node(ps, node);
	if (!p && !(p = want(ps, node, h->addr)))
		return false;
	bool moved = h->addr && !streq(addr_of(p), h->addr);
	str_set(&p->said, h->addr);
	p->member = h->member;
	p->log_lost = h->log_lost;
	if (moved)
		p->failed = 0;
	if (moved && p->conn)
		give_up(p);
	connect_now(p);
	return moved;
}

void peers_again(struct peers *ps, const struct mesh_err *why)
{
	for (size_t i = 0; i < ps->v.len; i++)
		if (ps->v.data[i]->conn)
			net_give_up(ps->v.data[i]->conn, why);
}

void peers_heard(struct peers *ps, uint64_t member)
{
	uint64_t now = uv_now(ps->timer.loop);
	for (size_t i = 0; i < ps->v.len; i++) {
		struct peer *p = ps->v.data[i];
		if (p->member != member)
			continue;
		bool silent = now - p->heard > SILENT_MS;
		p->heard = now;
		if (silent)
			connect_now(p);
	}
}

const char *peers_where(const struct peers *ps, uint64_t member)
{
	const struct peer *p = of_member(ps, member);
	return p && !p->log_lost ? addr_of(p) : NULL;
}

bool peers_log_lost(const struct peers *ps, uint64_t member)
{
	for (size_t i = 0; i < ps->v.len; i++)
		if (ps->v.data[i]->member == member && ps->v.data[i]->log_lost)
			return true;
	return false;
}

unsigned peers_level(const struct peers *ps, uint64_t member)
{
	const struct peer *p = of_member(ps, member);
	return p ? p->level : 0;
}

bool peers_send(struct peers *ps, uint64_t member, enum peer_kind kind, const void *msg)
{
	struct peer *p = of_member(ps, member);
	CLEAN_BUF struct buf b = { 0 };
	if (!p)
		return false;
	peer_encode(kind, msg, &b);
	p->full = !net_send(p->conn, NET_PEER, 0, b.data, b.len);
	return true;
}

void peers_send_raft(struct peers *ps, uint64_t member, const void *bytes, size_t n)
{
	struct peer *p = of_member(ps, member);
	if (p && !p->full && !p->log_lost)
		p->full = !net_send(p->conn, NET_RAFT, 0, bytes, n);
}

/* ---- open and close ---- */

struct peers *peers_new(struct manager *mgr)
{
	struct peers *ps = XNEW(struct peers);
	ps->mgr = mgr;
	(void)uv_timer_init(manager_loop(mgr), &ps->timer); /* cannot fail */
	ps->timer.data = ps;
	(void)uv_timer_start(&ps->timer, on_tick, 0, TICK_MS);
	return ps;
}

static void on_timer_closed(uv_handle_t *h)
{
	struct peers *ps = h->data;
	ps->timer_gone = true;
	peers_gone(ps);
}

void peers_close(struct peers *ps, void (*cb)(void *arg), void *arg)
{
	ps->closing = true;
	ps->closed = cb;
	ps->closed_arg = arg;
	uv_close((uv_handle_t *)&ps->timer, on_timer_closed);
	for (size_t i = ps->v.len; i-- > 0;)
		unwant(ps->v.data[i]);
}
