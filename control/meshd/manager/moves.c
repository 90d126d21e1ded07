/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends nodes their lists of moves (control/model/volumes/move.h) when these change, and logs what becomes of moves. */
#include "base/os/log.h"
#include "control/manager/feature/feature.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/model/volumes/move.h"

static void tell(struct agent_session *s, const struct wire_moves *list)
{
	CLEAN_BUF struct buf b = { 0 };
	wire_encode(WIRE_MOVES, &wire_moves_schema, list, &b);
	uint64_t hash = hash64(b.data, b.len) | 1;
	if (hash != s->moves_told)
		(void)net_send(s->conn, NET_SESSION, 0, b.data, b.len); /* it is queued even if that is full */
	s->moves_told = hash;
}

static void tell_all(struct manager *mgr)
{
	static const struct wire_moves none;
	struct map orders = { 0 };
	if (!mgr->moves_changed)
		return;
	mgr->moves_changed = false;
	FEATURE_CALL(moves, &orders, mgr->store);
	MAP_FOREACH(&mgr->sessions, e) {
		struct agent_session *s = e->value;
		const struct wire_moves *list = map_get(&orders, e->key);
		tell(s, list ? list : &none);
	}
	wire_moves_map_fini(&orders);
}

static void confirm(void *mgr, const char *node, uint64_t number)
{
	manager_send(mgr, node, WIRE_RAN, &(struct wire_ran){ .number = number });
}

void moves_tell(struct manager *mgr)
{
	tell_all(mgr);
	if (!mgr->in_flight)
		FEATURE_CALL(confirm, mgr->orch, confirm, mgr);
}

void moves_on_store(struct manager *mgr, const struct store_event *ev)
{
	const struct md_move *was = ev->old, *m = ev->new;
	FEATURE_EACH(f, moves_affected)
		mgr->moves_changed = mgr->moves_changed || f->moves_affected(ev);
	if (ev->object != STORE_MOVE || !m || !m->volumes.n)
		return;
	const char *from = store_node_name(mgr->store, m->from.s), *to = store_node_name(mgr->store, m->to.s);
	if (was && m->failures > was->failures)
		log_warn("a move of a volume has failed; the data stays where it is volume=%s from=%s to=%s "
		         "reason=\"%s\"",
		         m->volumes.v[0], from, to, m->error);
	if (!was || was->state != m->state)
		log_info("a move of a volume has a new state volume=%s from=%s to=%s state=%s", m->volumes.v[0], from,
		         to, md_move_state_names.names[m->state]);
}
