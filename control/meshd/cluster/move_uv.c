/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node whose address is gone takes another one and opens its connections again. Its description tells the leader, and a
 * manager's hello tells the other managers. Workers may know no other manager, so a leader that moved calls them.
 */
#include <stdio.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/loop/handle_uv.h"
#include "control/meshd/cluster/move.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/node/address.h"
#include "control/meshd/worker/discover.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/port.h"
#include "control/meshd/worker/session.h"

#define LOOK_MS 1000
#define CALLS 16 /* at once; nodes that were not called yet ask those that were */

struct move {
	struct meshd *m;
	uv_timer_t timer;
	struct discovery calls[CALLS];
	size_t called; /* nodes without a session that have had their turn */
};

/* ---- choosing addresses ---- */

uint16_t move_port_of(const char *at)
{
	const char *colon = strrchr(at, ':');
	return colon ? (uint16_t)atoi(colon + 1) : MESH_PORT;
}

static bool note(struct node_home *home, const char *addr)
{
	if (home->link || !addr || !address_is_local(addr) || !(home->link = address_link_dup(addr)))
		return false;
	str_set(&home->addr, addr);
	return true;
}

bool move_note(struct node_state *st)
{
	bool news = note(&st->advertise_home, st->advertise_addr);
	return note(&st->data_path_home, st->data_path_addr) || news;
}

/*
 * Finds the address that replaces now; false: it stays. Other links are not tried: the right one may only be late at boot,
 * and the others may lead to the Internet. option: --advertise-addr, or NULL.
 */
static bool choose(const struct node_state *st, const struct node_home *home, const char *now, const char *option,
                   char out[64])
{
	if (!now || !*now || state_is_translated(st, now))
		return false;
	bool v4 = !strchr(now, ':');
	if (home->addr && address_is_local(home->addr))
		snprintf(out, 64, "%s", home->addr);
	else if (address_is_local(now))
		return false;
	else if (!(home->link && address_on_link(home->link, v4, out)) &&
	         (!option || address_resolve(option, 0, true, out, NULL, NULL)))
		return false;
	if (streq(out, now) || !address_is_usable(out) || v4 != !strchr(out, ':'))
		return false;
	log_warn("this node has another address from=%s to=%s", now, out);
	return true;
}

static void advertise(struct node_state *st, const char *addr, uint16_t port)
{
	char text[80];
	uint16_t bound = move_port_of(st->listen_addr);
	state_note_translated(st, addr);
	if (!state_is_translated(st, addr) &&
	    streq(st->listen_addr, net_addr_format(st->advertise_addr, bound, text, sizeof(text))))
		str_set(&st->listen_addr, net_addr_format(addr, bound, text, sizeof(text)));
	str_set(&st->advertise_addr, addr);
	str_set(&st->announced, net_addr_format(addr, port, text, sizeof(text)));
	for (size_t i = 0; i < st->managers.n; i++)
		if (ID_EQ(st->managers.v[i].node, st->node))
			str_set(&st->managers.v[i].addr, text);
	st->moved = true;
}

bool move_choose(struct meshd *m)
{
	struct node_state *st = &m->st;
	struct mesh_err err = { 0 };
	const char *option = m->opt->advertise_addr;
	char addr[64];
	bool same = streq(st->data_path_addr, st->advertise_addr);
	bool moved = choose(st, &st->data_path_home, st->data_path_addr, same ? option : NULL, addr);
	if (moved)
		str_set(&st->data_path_addr, addr);
	if (choose(st, &st->advertise_home, st->advertise_addr, option, addr)) {
		advertise(st, addr, move_port_of(st->announced));
		moved = true;
	}
	if ((move_note(st) || moved) && state_save(m->opt->state, st, &err))
		log_warn("cannot save this node's address reason=\"%s\"", err.msg);
	return moved;
}

/* ---- using them ---- */

/* Connections of a lost address would only end by their timeouts. */
static void reconnect(struct meshd *m)
{
	struct mesh_err why = MESH_ERR(MESH_E_CLOSED, "this node has another address");
	network_start(m->network);
	port_moved(m);
	if (m->manager)
		manager_moved(m->manager, &why);
	if (m->session)
		session_move(m->session, NULL, &why);
}

int move_to(struct meshd *m, const char *addr, uint16_t port, struct mesh_err *err)
{
	struct node_state *st = &m->st;
	if (streq(addr, st->advertise_addr) && port == move_port_of(st->announced))
		return 0;
	advertise(st, addr, port);
	free(TAKE(st->advertise_home.addr));
	free(TAKE(st->advertise_home.link));
	(void)move_note(st); /* saved either way */
	int rc = state_save(m->opt->state, st, err);
	if (!rc)
		reconnect(m);
	return rc;
}

/* Calls the next nodes that have no session. When all have one, they know the address. */
static void call_nodes(struct move *mv, const struct manager *mgr)
{
	size_t missing = 0, call = 0;
	STORE_EACH(mgr->store, STORE_NODE, struct md_node, n) {
		if (map_has(&mgr->sessions, n->meta.id) || !n->description.data_path_addr || missing++ < mv->called)
			continue;
		while (call < CALLS &&
		       !discover_call(&mv->calls[call], mv->m, n->meta.id, n->description.data_path_addr))
			call++;
		if (call == CALLS)
			return;
		mv->called++;
	}
	mv->called = 0;
	mv->m->st.moved = missing > 0;
}

/* A session that began before the node's link was there has another link's address, which the manager takes for the node's. */
static void await_link(struct meshd *m)
{
	if (!port_retry(m) || !m->session)
		return;
	struct mesh_err why = MESH_ERR(MESH_E_CLOSED, "the link with this node's address has come");
	session_move(m->session, NULL, &why);
}

static void on_look(uv_timer_t *t)
{
	struct move *mv = t->data;
	struct meshd *m = mv->m;
	if (!m->in_swarm || m->busy)
		return;
	if (move_choose(m) || network_source_changed(m->network))
		reconnect(m);
	else if (m->st.moved && m->manager && manager_leads(m->manager))
		call_nodes(mv, m->manager);
	await_link(m);
}

struct move *move_open(struct meshd *m)
{
	struct move *mv = XNEW(struct move);
	mv->m = m;
	(void)uv_timer_init(m->loop, &mv->timer); /* cannot fail */
	mv->timer.data = mv;
	(void)uv_timer_start(&mv->timer, on_look, LOOK_MS, LOOK_MS);
	return mv;
}

void move_close(struct move *mv)
{
	for (size_t i = 0; i < CALLS; i++)
		discover_close(&mv->calls[i]);
	handle_close_free(&mv->timer, mv);
}
