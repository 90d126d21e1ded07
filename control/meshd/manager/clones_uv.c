/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A daemon has one session at a time. So if two connections of a node both answer a ping, they are of two machines. */
#include <stdio.h>

#include "base/log.h"
#include "base/loop_time.h"
#include "base/mem.h"
#include "control/meshd/manager/clones.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"

#define LOOK_MS 50
#define ANSWER_NS NS_PER_SEC /* a session that is silent for so long after a ping is half open */
#define REMEMBER_MS 20000
#define WAY_OUT "on the clone run 'meshctl swarm leave --force' and join again"

/* A hello of a node that has a session already. */
struct claim {
	struct claim *next;
	struct agent_session *s, *holder; /* holder NULL: its connection has ended */
	struct wire_hello hello;
	uint32_t ping;
	bool answered, holder_answered;
	int64_t began; /* turns_now */
	uv_timer_t timer;
};

static void send_message(struct agent_session *s, enum wire_kind kind, const void *msg)
{
	struct buf b = { 0 };
	wire_encode(kind, wire_schema(kind), msg, &b);
	(void)net_send(s->conn, NET_SESSION, 0, b.data, b.len);
	buf_fini(&b);
}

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

/* The empty assignment ends the clone's copies of the node's tasks, also if it runs an earlier release. */
static void refuse(struct agent_session *s, const struct wire_hello *h, const char *holder)
{
	struct meshd *m = s->mgr->m;
	struct mesh_err err = { 0 };
	char addr[64];
	agents_host(s, addr);
	struct clone *known = clone_of(s, addr), *t = known ? known : oldest(m);
	*t = (struct clone){ .node = s->node, .seen = uv_now(m->loop) };
	snprintf(t->addr, sizeof(t->addr), "%s", addr);
	snprintf(t->holder, sizeof(t->holder), "%s", holder ? holder : "?");
	CLEAN_FREE char *text = clone_text(t);
	(void)mesh_fail(&err, MESH_E_CONFLICT, "%s; " WAY_OUT, text);
	if (!known)
		log_error("refused a node reason=\"%s\"", err.msg);
	if (!h->clone) {
		struct wire_welcome w = { .heartbeat_ns = disp_beat_ns(manager_heartbeat_ns(s->mgr)), .clone = true };
		send_message(s, WIRE_WELCOME, &w);
		send_message(s, WIRE_ASSIGN, &(struct wire_assign){ .snapshot = true });
	}
	net_close(s->conn, &err);
}

void clones_report(const struct meshd *m, struct doctor_report *r)
{
	for (size_t i = 0; i < ARRAY_SIZE(m->clones); i++)
		if (recent(m, &m->clones[i]))
			*LIST_ADD(&r->problems) =
				(struct doctor_problem){ DOCTOR_ERROR, xstrdup("clone"), clone_text(&m->clones[i]),
				                         xstrdup(WAY_OUT) };
}

/* ---- a second connection of a node ---- */

static void on_claim_closed(uv_handle_t *h)
{
	struct claim *c = h->data;
	sch_clear(&wire_hello_schema, &c->hello);
	free(c);
}

/* c stays readable until the loop turns. */
static void claim_end(struct claim *c)
{
	struct claim **at = &c->s->mgr->m->claims;
	while (*at != c)
		at = &(*at)->next;
	*at = c->next;
	uv_close((uv_handle_t *)&c->timer, on_claim_closed);
}

static void on_look(uv_timer_t *t)
{
	struct claim *c = t->data;
	struct manager *mgr = c->s->mgr;
	const struct agent_session *holder = map_get(&mgr->sessions, c->s->node.s);
	char addr[64];
	if (!mgr->disp || mgr->closing || (holder && holder != c->holder)) {
		claim_end(c);
		net_close(c->s->conn, NULL); /* it calls again */
	} else if (holder && c->holder_answered && c->answered) {
		claim_end(c);
		agents_host(holder, addr);
		refuse(c->s, &c->hello, addr);
	} else if (c->answered && (!holder || turns_now() - c->began > ANSWER_NS)) {
		claim_end(c);
		agents_admit(c->s, &c->hello);
	}
}

static void claim_begin(struct agent_session *s, struct agent_session *holder, const struct wire_hello *h)
{
	struct meshd *m = s->mgr->m;
	struct claim *c = XNEW(struct claim);
	struct buf b = { 0 };
	*c = (struct claim){
		.next = m->claims, .s = s, .holder = holder, .ping = mux_next_id(s->mgr->mux), .began = turns_now()
	};
	m->claims = c;
	sch_copy(&wire_hello_schema, &c->hello, h);
	sch_encode(&wire_call_schema, &(struct wire_call){ .what = (char *)(uintptr_t)WIRE_PING }, &b);
	(void)net_send(s->conn, NET_CALL, c->ping, b.data, b.len);
	(void)net_send(holder->conn, NET_CALL, c->ping, b.data, b.len);
	buf_fini(&b);
	(void)uv_timer_init(m->loop, &c->timer); /* cannot fail */
	c->timer.data = c;
	(void)uv_timer_start(&c->timer, on_look, LOOK_MS, LOOK_MS);
}

bool clones_answered(struct agent_session *s, uint32_t stream)
{
	for (struct claim *c = s->mgr->m->claims; c; c = c->next)
		if (c->ping == stream && (c->s == s || c->holder == s)) {
			*(c->s == s ? &c->answered : &c->holder_answered) = true;
			return true;
		}
	return false;
}

void clones_closed(struct agent_session *s)
{
	for (struct claim *c = s->mgr->m->claims; c; c = c->next)
		if (c->s == s)
			claim_end(c);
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
	for (const struct claim *c = s->mgr->m->claims; c; c = c->next)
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
