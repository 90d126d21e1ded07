/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node that was away while all managers it knew were replaced asks other nodes who the managers are now, at the node port.
 */
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/meshd/worker/discover.h"
#include "control/meshd/worker/session.h"

#define ANSWER_MS 2000
#define NODES_MAX 16 /* that are remembered to be asked */

/* ---- whom to ask ---- */

static void forget(struct node_state *st, size_t i)
{
	free(st->nodes.v[i].addr);
	memmove(&st->nodes.v[i], &st->nodes.v[i + 1], (--st->nodes.n - i) * sizeof(*st->nodes.v));
}

/* Returns whether anything is new. */
static bool note(struct node_state *st, const struct dp_node *n, bool gone)
{
	size_t i = 0;
	while (i < st->nodes.n && !ID_EQ(st->nodes.v[i].node, n->id))
		i++;
	if (i < st->nodes.n && !gone && streq(st->nodes.v[i].addr, n->addr))
		return false;
	if (i < st->nodes.n)
		forget(st, i);
	else if (gone || i == NODES_MAX || ID_EQ(n->id, st->node))
		return false;
	if (gone)
		return true;
	struct wire_manager *x = LIST_ADD(&st->nodes);
	x->node = n->id;
	x->addr = xstrdup(n->addr);
	return true;
}

static bool has(const struct dp_delta *d, const node_id *node)
{
	for (size_t i = 0; i < d->changes.n; i++)
		if (d->changes.v[i].kind == DP_NODE && !d->changes.v[i].del && ID_EQ(d->changes.v[i].node->id, *node))
			return true;
	return false;
}

void discover_follow(struct meshd *m, const struct dp_delta *d)
{
	struct mesh_err err = { 0 };
	bool news = false;
	for (size_t i = m->st.nodes.n; i-- > 0 && d->snapshot;)
		if (!has(d, &m->st.nodes.v[i].node)) {
			forget(&m->st, i);
			news = true;
		}
	for (size_t i = 0; i < d->changes.n; i++)
		if (d->changes.v[i].kind == DP_NODE && note(&m->st, d->changes.v[i].node, d->changes.v[i].del))
			news = true;
	if (news && state_save(m->opt->state, &m->st, &err))
		log_warn("cannot save the addresses of other nodes reason=\"%s\"", err.msg);
}

/* ---- asking ---- */

static void on_frame(void *arg, uint16_t type, uint32_t, const uint8_t *p, size_t n)
{
	struct discovery *s = arg;
	struct wire_welcome w = { 0 };
	struct mesh_err err = { 0 };
	if (type == NET_DATA && !s->calls && !sch_decode(&wire_welcome_schema, &w, p, n) &&
	    state_take_managers(&s->m->st, w.managers.v, w.managers.n, false)) {
		log_info("another node knows other managers node=%s", net_peer_of(s->dial->conn)->node.s);
		if (state_save(s->m->opt->state, &s->m->st, &err))
			log_warn("cannot save the addresses of the managers reason=\"%s\"", err.msg);
	}
	sch_clear(&wire_welcome_schema, &w);
	discover_close(s);
}

static void on_end(void *arg, enum rpc_dial_state, const struct mesh_err *)
{
	((struct discovery *)arg)->dial = NULL;
}

static bool dial(struct discovery *s, struct meshd *m, const char *node, const char *addr)
{
	static const struct rpc_dial_ops ops = { on_frame, on_end, ANSWER_MS, ANSWER_MS };
	struct wire_call call = { (char *)(uintptr_t)DISCOVER_MANAGERS,
		                  .args = { .v = &m->st.announced, .n = s->calls && m->st.announced } };
	struct mesh_err err = { 0 };
	if (s->dial)
		return false;
	s->m = m;
	s->dial = rpc_dial(&m->port, node, addr, &call, &ops, s, &err);
	if (!s->dial)
		log_debug("cannot ask another node for the managers addr=%s reason=\"%s\"", addr, err.msg);
	return true;
}

void discover_ask(struct discovery *s, struct meshd *m)
{
	if (!m->st.nodes.n)
		return;
	const struct wire_manager *to = &m->st.nodes.v[s->next % m->st.nodes.n];
	s->next += dial(s, m, to->node.s, to->addr);
}

bool discover_call(struct discovery *s, struct meshd *m, const char *node, const char *addr)
{
	s->calls = true;
	return dial(s, m, node, addr);
}

void discover_close(struct discovery *s)
{
	rpc_dial_cancel(TAKE(s->dial));
}

static void follow_caller(struct meshd *m, const struct net_peer *by, const struct str_list *args)
{
	if (args->n != 1 || !by->manager || !m->session || !state_knows_manager(&m->st, &by->node))
		return;
	/* The caller is a clone if the manager still answers where it was. One that has moved calls again. */
	if (session_alive(m->session) && streq(session_manager(m->session), by->node.s))
		return;
	const struct wire_manager now = { .node = by->node, .addr = args->v[0] };
	if (!state_take_managers(&m->st, &now, 1, false))
		return;
	struct mesh_err why = MESH_ERR(MESH_E_CLOSED, "the leader is at %s now", now.addr);
	session_move(m->session, &by->node, &why);
}

/* The caller ends the call when it has the record. */
void discover_serve(struct rpc_call *call)
{
	struct meshd *m = call->context;
	follow_caller(m, net_peer_of(call->conn), &call->request->args);
	rpc_send(call, &(struct wire_welcome){ .managers = { .v = m->st.managers.v, .n = m->st.managers.n } });
}
