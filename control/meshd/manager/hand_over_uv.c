/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hands leadership over before the leader stops or leaves. The leader's own connections do not show whether the other
 * managers reach each other: after a restart or a healed link they may need a few hundred milliseconds more. So it first
 * sends a message on a tour through each pair of them, and takes writes until all tours are back.
 */
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/manager/raft/raft.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"

#define AGAIN_MS 20
#define TOURS_MS 1000 /* at most: a manager may be down, or of a version that ignores tours */

struct tour {
	struct rpc_request request;
	struct manager *mgr;
	struct peer_tour route;
};

static void tour_free(struct tour *t)
{
	rpc_request_stop(&t->request);
	free(t);
}

void tours_close(struct manager *mgr)
{
	RPC_EACH(&mgr->tours, struct tour, t)
		tour_free(t);
}

static void on_handed_over(void *arg, int status, uint64_t, const struct mesh_err *err)
{
	struct manager *mgr = arg;
	mgr->hands_over = false;
	if (status && status != MESH_E_CLOSED && manager_leads(mgr))
		log_warn("no other manager takes over from this one reason=\"%s\"", mesh_err_text(err, status));
}

/* A tour that is late counts like one that is back. */
static void on_end(struct rpc_request *r, const struct mesh_err *)
{
	struct manager *mgr = ((struct tour *)r)->mgr;
	tour_free((struct tour *)r);
	if (!mgr->tours.v.len)
		raft_node_transfer(mgr->raft, 0, on_handed_over, mgr);
}

static void send_tour(struct rpc_request *r)
{
	const struct tour *t = (struct tour *)r;
	(void)peers_send(t->mgr->peers, t->route.first, PEER_TOUR, &t->route); /* it is repeated */
}

void tours_pass(struct manager *mgr, const struct peer_tour *tour)
{
	if (tour->leader != mgr->member) {
		uint64_t next = tour->second == mgr->member ? tour->leader : tour->second;
		(void)peers_send(mgr->peers, next, PEER_TOUR, tour); /* the leader repeats it */
		return;
	}
	RPC_EACH(&mgr->tours, struct tour, t)
		if (t->route.first == tour->first && t->route.second == tour->second)
			on_end(&t->request, NULL);
}

/* The tour from a manager to itself is not sent, and ends in the loop's next turn. */
static void tour_start(struct manager *mgr, uint64_t first, uint64_t second)
{
	static const struct rpc_request_ops ops = { on_end, send_tour, AGAIN_MS };
	struct tour *t = XNEW(struct tour);
	*t = (struct tour){ .mgr = mgr, .route = { mgr->member, first, second } };
	rpc_request_start(&mgr->tours, &t->request, &ops, first == second ? 0 : TOURS_MS);
	if (first != second)
		send_tour(&t->request);
}

bool manager_hand_over(struct manager *mgr)
{
	const struct raft_conf *c = raft_node_members(mgr->raft);
	uint64_t others[RAFT_MEMBERS_MAX];
	unsigned n = 0;
	if (!mgr->orch || mgr->hands_over)
		return true;
	for (unsigned i = 0; i < c->n; i++) {
		if (!c->m[i].voter || c->m[i].id == mgr->member)
			continue;
		others[n++] = c->m[i].id;
		mgr->hands_over |= peers_where(mgr->peers, c->m[i].id) != NULL;
	}
	for (unsigned a = 0; mgr->hands_over && a < n; a++)
		for (unsigned b = 0; b < n; b++)
			tour_start(mgr, others[a], others[b]);
	return mgr->hands_over;
}

bool manager_hands_over(const struct manager *mgr)
{
	uint64_t leader = raft_node_leader(mgr->raft);
	return leader == mgr->member ? mgr->hands_over : !leader;
}
