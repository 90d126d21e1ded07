/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hands leadership over before the leader stops or leaves. The leader's own connections do not show whether the other
 * managers reach each other: after a restart or a healed link they may need a few hundred milliseconds more. So it first
 * sends a message on a tour through each pair of them, and takes writes until all tours are back.
 */
#include "base/log.h"
#include "base/mem.h"
#include "control/manager/raft/raft.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"

#define AGAIN_MS 20
#define TOURS_MS 1000 /* at most: a manager may be down, or of a version that ignores tours */

struct tours {
	struct manager *mgr;
	uv_timer_t timer;
	uint64_t began; /* uv_now */
	struct VEC(struct peer_tour) away;
};

static void on_closed(uv_handle_t *h)
{
	struct tours *t = h->data;
	vec_fini(&t->away);
	free(t);
}

void tours_close(struct manager *mgr)
{
	struct tours *t = TAKE(mgr->tours);
	if (t)
		uv_close((uv_handle_t *)&t->timer, on_closed);
}

static void on_handed_over(void *arg, int status, uint64_t index, const struct mesh_err *err)
{
	struct manager *mgr = arg;
	(void)index;
	mgr->hands_over = false;
	if (status && status != MESH_E_CLOSED && manager_leads(mgr))
		log_warn("no other manager takes over from this one reason=\"%s\"", mesh_err_text(err, status));
}

static void transfer(struct manager *mgr)
{
	tours_close(mgr);
	raft_node_transfer(mgr->raft, 0, on_handed_over, mgr);
}

static void on_tick(uv_timer_t *timer)
{
	struct tours *t = timer->data;
	if (!t->away.len || uv_now(timer->loop) - t->began >= TOURS_MS) {
		transfer(t->mgr);
		return;
	}
	for (size_t i = 0; i < t->away.len; i++)
		(void)peers_send(t->mgr->peers, t->away.data[i].first, PEER_TOUR, &t->away.data[i]); /* repeated */
}

void tours_pass(struct manager *mgr, const struct peer_tour *tour)
{
	struct tours *t = mgr->tours;
	if (tour->leader != mgr->member) {
		uint64_t next = tour->second == mgr->member ? tour->leader : tour->second;
		(void)peers_send(mgr->peers, next, PEER_TOUR, tour); /* the leader repeats it */
		return;
	}
	if (!t)
		return;
	for (size_t i = t->away.len; i-- > 0;)
		if (t->away.data[i].first == tour->first && t->away.data[i].second == tour->second)
			vec_remove(&t->away, i);
	if (!t->away.len)
		transfer(mgr);
}

static void tours_start(struct manager *mgr, const uint64_t *others, unsigned n)
{
	struct tours *t = mgr->tours = XNEW(struct tours);
	t->mgr = mgr;
	t->began = uv_now(manager_loop(mgr));
	for (unsigned a = 0; a < n; a++)
		for (unsigned b = 0; b < n; b++)
			if (a != b)
				vec_push(&t->away, ((struct peer_tour){ mgr->member, others[a], others[b] }));
	(void)uv_timer_init(manager_loop(mgr), &t->timer); /* cannot fail */
	t->timer.data = t;
	(void)uv_timer_start(&t->timer, on_tick, 0, AGAIN_MS);
}

bool manager_hand_over(struct manager *mgr)
{
	const struct raft_conf *c = raft_node_members(mgr->raft);
	uint64_t others[RAFT_MEMBERS_MAX];
	unsigned n = 0;
	if (!mgr->brain || mgr->hands_over)
		return true;
	for (unsigned i = 0; i < c->n; i++) {
		if (!c->m[i].voter || c->m[i].id == mgr->member)
			continue;
		others[n++] = c->m[i].id;
		mgr->hands_over |= peers_where(mgr->peers, c->m[i].id) != NULL;
	}
	if (mgr->hands_over)
		tours_start(mgr, others, n);
	return mgr->hands_over;
}

bool manager_hands_over(const struct manager *mgr)
{
	uint64_t leader = raft_node_leader(mgr->raft);
	return leader == mgr->member ? mgr->hands_over : !leader;
}
