/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A daemon has one session at a time. So if two connections of a node both answer a ping, they are of two machines. */
#include <stdio.h>

#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/meshd/manager/clones.h"
#include "control/meshd/manager/manager_int.h"
#include "control/model/wire/hello.h"
#include "control/model/wire/tasks.h"

#define LOOK_MS 50
#define ANSWER_NS NS_PER_SEC /* a session that is silent for so long after a ping is half open */
#define CLAIM_MS 30000       /* then a second connection that has not answered is closed */
#define REMEMBER_MS 20000
#define WAY_OUT "on the clone run 'meshctl swarm leave --force' and join again"

/* A hello of a node that has a session already. */
struct claim {
	struct rpc_request ping;
	struct agent_session *s, *holder; /* holder NULL: its connection has ended */
	struct wire_hello hello;
	bool answered, holder_answered;
	int64_t began; /* turns_now */
};

/* ---- clones that were refused ---- */

static bool recent(const struct meshd *m, const struct clone *t)
{
	return !ID_EMPTY(t->node) && uv_now(m->loop) - t->seen < REMEMBER_MS;
}

static struct clone *clone_of(const struct agent_session *s, const char *addr)
{
	struct meshd *m = s->mgr->m;
	for (size_t i = 0; i < ARRAY_SIZE(m->clones); i++)
		if (recent(m, &m->clones[i]) && ID_EQ(m->clones[i].node, s->node) && streq(m->clones[i].addr, addr))
			return &m->clones[i];
	return NULL;
}

static struct clone *oldest(struct meshd *m)
{
	struct clone *t = m->clones;
	for (size_t i = 1; i < ARRAY_SIZE(m->clones); i++)
		if (m->clones[i].seen < t->seen)
			t = &m->clones[i];
	return t;
}

static char *clone_text(const struct clone *t)
{
	return xasprintf("two machines are node %s: the one at %s keeps its place, its clone at %s is refused",
	                 t->node.s, t->holder, t->addr);
}

/* The empty assignment ends the clone's copies of the node's tasks. */
static void refuse(struct agent_session *s, const struct wire_hello *h, const char *holder)
{
	struct meshd *m = s->mgr->m;
	char addr[64];
	agents_host(s, addr);
	struct clone *known = clone_of(s, addr), *t = known ? known : oldest(m);
	*t = (struct clone){ .node = s->node, .seen = uv_now(m->loop) };
	snprintf(t->addr, sizeof(t->addr), "%s", addr);
	snprintf(t->holder, sizeof(t->holder), "%s", holder ? holder : "?");
	CLEAN_FREE char *text = clone_text(t);
	struct mesh_err err = MESH_ERR(MESH_E_CONFLICT, "%s; " WAY_OUT, text);
	if (!known)
		log_error("refused a node reason=\"%s\"", err.msg);
	if (!h->clone) {
		struct wire_welcome w = { .heartbeat_ns = disp_beat_ns(manager_heartbeat_ns(s->mgr)), .clone = true };
		rpc_session_send(s->conn, WIRE_WELCOME, &w);
		rpc_session_send(s->conn, WIRE_ASSIGN, &(struct wire_assign){ .snapshot = true });
	}
	net_close(s->conn, &err);
}

void clones_report(const struct meshd *m, struct findings *out)
{
	for (size_t i = 0; i < ARRAY_SIZE(m->clones); i++) {
		CLEAN_FREE char *text = recent(m, &m->clones[i]) ? clone_text(&m->clones[i]) : NULL;
		if (text)
			finding_add(out, FINDING_ERROR, FOUND_CLONE, NULL, WAY_OUT, "%s", text);
	}
}

/* ---- a second connection of a node ---- */

static void claim_free(struct claim *c)
{
	rpc_request_stop(&c->ping);
	sch_clear(&wire_hello_schema, &c->hello);
	free(c);
}

/* The node calls again. */
static void on_fail(struct rpc_request *r, const struct mesh_err *why)
{
	net_close(((struct claim *)r)->s->conn, why);
	claim_free((struct claim *)r);
}

static void on_look(struct rpc_request *r)
{
	struct claim *c = (struct claim *)r;
	struct manager *mgr = c->s->mgr;
	const struct agent_session *holder = map_get(&mgr->sessions, c->s->node.s);
	char addr[64];
	if (!mgr->disp || mgr->closing || (holder && holder != c->holder)) {
		on_fail(r, NULL);
	} else if (holder && c->holder_answered && c->answered) {
		agents_host(holder, addr);
		refuse(c->s, &c->hello, addr);
		claim_free(c);
	} else if (c->answered && (!holder || turns_now() - c->began > ANSWER_NS)) {
		agents_admit(c->s, &c->hello);
		claim_free(c);
	}
}

static void claim_begin(struct agent_session *s, struct agent_session *holder, const struct wire_hello *h)
{
	static const struct rpc_request_ops ops = { on_fail, on_look, LOOK_MS };
	struct claim *c = XNEW(struct claim);
	struct buf b = { 0 };
	*c = (struct claim){ .s = s, .holder = holder, .ping.number = mux_next_id(s->mgr->mux), .began = turns_now() };
	sch_copy(&wire_hello_schema, &c->hello, h);
	sch_encode(&wire_call_schema, &(struct wire_call){ .what = (char *)(uintptr_t)WIRE_PING }, &b);
	(void)net_send(s->conn, NET_CALL, c->ping.number, b.data, b.len);
	(void)net_send(holder->conn, NET_CALL, c->ping.number, b.data, b.len);
	buf_fini(&b);
	rpc_request_start(&s->mgr->claims, &c->ping, &ops, CLAIM_MS);
}

bool clones_answered(struct agent_session *s, uint32_t stream)
{
	RPC_EACH(&s->mgr->claims, struct claim, c)
		if (c->ping.number == stream && (c->s == s || c->holder == s)) {
			*(c->s == s ? &c->answered : &c->holder_answered) = true;
			return true;
		}
	return false;
}

void clones_closed(struct agent_session *s)
{
	RPC_EACH(&s->mgr->claims, struct claim, c)
		if (c->s == s)
			claim_free(c);
		else if (c->holder == s)
			c->holder = NULL;
}

/* The machine at the node's last address comes first while it may be on its way: to a new leader, or through a restart. */
static bool must_wait(const struct agent_session *s, const struct md_node *n)
{
	const struct meshd *m = s->mgr->m;
	int64_t led_ns = (int64_t)(uv_now(m->loop) - m->leads_since) * NS_PER_MS;
	char addr[64];
	agents_host(s, addr);
	if (n->status.state != MD_NODE_READY || streq(addr, n->status.addr) || ID_EQ(s->node, m->st.node))
		return false;
	return clone_of(s, addr) || led_ns < disp_config_of(manager_heartbeat_ns(s->mgr)).away_ns;
}

void clones_hello(struct agent_session *s, const struct wire_hello *h)
{
	struct agent_session *holder = map_get(&s->mgr->sessions, s->node.s);
	const struct md_node *n = store_get(s->mgr->store, STORE_NODE, s->node.s);
	struct mesh_err err = { 0 };
	RPC_EACH(&s->mgr->claims, struct claim, c)
		if (c->s == s)
			return; /* a second hello */
	if (n && h->clone) {
		refuse(s, h, n->status.addr);
	} else if (holder) {
		claim_begin(s, holder, h);
	} else if (n && must_wait(s, n)) {
		(void)mesh_fail(&err, MESH_E_CONFLICT,
		                "this node was at %s, and the machine there has some seconds to connect first",
		                n->status.addr);
		net_close(s->conn, &err);
	} else {
		agents_admit(s, h);
	}
}
