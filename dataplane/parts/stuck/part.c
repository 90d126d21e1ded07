/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Closes the sockets of tasks that nothing would ever answer: their peer's address has no owner any more, or a change
 * of policy (dataplane/state/policy.h) forbids them.
 */
#include "dataplane/parts/part.h"

#include <netinet/in.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/node/peer.h"
#include "dataplane/node/sockets.h"
#include "dataplane/parts/grants/part.h"

struct stuck_part {
	struct node *node;
	struct grants_part *grants;
	bool marked;        /* a task is */
	int64_t not_before; /* the next look at their sockets */
};

/* Marks the tasks of the service whose policy has this key (plan_service_key). */
static void mark_service(struct stuck_part *self, uint64_t own)
{
	MAP_FOREACH(&self->node->tasks, en) {
		struct dp_task *t = en->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_endpoint *e = peer_endpoint(self->node, &t->id, &t->nets.v[i].network);
			t->check_policy |= e && plan_service_key(&e->service, &e->network) == own;
		}
		t->maybe_stuck |= t->check_policy;
		self->marked |= t->check_policy;
	}
}

/* The rules were applied to such a client's own address, which the task's socket does not have. */
static bool is_hidden_client(const struct ip_addr *ip)
{
	static const struct ip_addr prefix6 = { { 0x01 } };
	const uint32_t last = htonl(ABI_HIDDEN_CLIENT);
	return (ip_addr_is_v4(ip) || ip_addr_same_prefix(ip, &prefix6, IP_ADDR_NET6_BITS)) &&
	       memcmp(ip->b + 12, &last, sizeof(last)) == 0;
}

/* May this connection not begin any more? listening: the task's sockets that do. */
static bool is_forbidden(const struct stuck_part *self, const struct dp_task *t, const struct sd_sock *s,
                         const struct sd_socks *listening)
{
	const struct node *node = self->node;
	if (s->protocol != IPPROTO_TCP || sd_is_inner(s) || is_hidden_client(&s->peer))
		return false;
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_network *net = map_get(&node->desired.networks, t->nets.v[i].network.s);
		if (!net)
			continue;
		struct ip_addr at = peer_plain(net, &s->local);
		const struct dp_endpoint *me = peer_endpoint(node, &t->id, &net->id);
		if (!me || memcmp(&at, &t->nets.v[i].wire.ip, sizeof(at)) != 0)
			continue;
		struct dp_policy_end own = { .service = peer_service(node, &me->service, &net->id) },
				     peer = peer_at(node, net, &s->peer);
		if (sd_listens(listening, IPPROTO_TCP, s->port))
			return dp_policy_inbound(&own, &peer, s->port, net->closed) != DP_ALLOW;
		/* The cluster cannot close a socket of a peer of the VPN, so the caller's is closed for it. */
		if (peer_is_of_vpn(node, net, &s->peer) &&
		    dp_policy_inbound(&peer, &own, s->peer_port, net->closed) != DP_ALLOW)
			return true;
		return dp_policy_outbound(&own, &peer, s->peer_port) != DP_ALLOW &&
		       !grants_part_allows(self->grants, &t->service, &s->peer, s->peer_port);
	}
	return false;
}

static void close_of_task(struct stuck_part *self, const struct dp_task *t, bool check_policy)
{
	struct node *node = self->node;
	struct sd_socks socks = { 0 }, listening = { 0 };
	int64_t began = clock_mono_ns();
	struct sd_inuse n = sd_inuse(t->pid);
	/* One UDP socket is the resolver's. */
	int rc = n.udp == 1 ? 0 : sd_dump(t->sd, IPPROTO_UDP, 1u << TCP_ESTABLISHED, &socks);
	if (!rc && (check_policy || sd_connected(t->sd, n.tcp))) {
		/* What rules forbid must not open after this either. */
		rc = sd_dump(t->sd, IPPROTO_TCP, WAITING_STATES | (check_policy ? 1u << TCP_SYN_RECV : 0), &socks);
		sockets_walked(node, began);
	}
	if (!rc && check_policy)
		rc = sd_listening(t->sd, &listening);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));
	for (size_t i = 0; i < socks.len && !node->no_destroy; i++) {
		const struct sd_sock *s = &socks.data[i];
		uint32_t in = peer_gone_from(node, t, &s->peer);
		/* A connection that was never answered may be redirected to another task. */
		if (in && !(node->driver->detour && node->driver->detour(node, t, in, s, s->state == TCP_SYN_SENT)))
			sockets_close(node, t, s, "its peer is gone");
		else if (check_policy && !in && is_forbidden(self, t, s, &listening))
			sockets_close(node, t, s, "rules forbid it");
	}
	vec_fini(&listening);
	vec_fini(&socks);
}

/* Marks the tasks of a network, or with 0 those of all. */
static void mark_network(struct stuck_part *self, uint32_t vni)
{
	MAP_FOREACH(&self->node->tasks, e) {
		struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			t->maybe_stuck |= t->nets.v[i].vni && (!vni || t->nets.v[i].vni == vni);
		self->marked |= t->maybe_stuck;
	}
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct stuck_part *self = arg;
	self->grants = others->grants;
	return 0;
}

static void on_apply(void *arg, struct pass *pass)
{
	struct stuck_part *self = arg;
	struct node *node = self->node;
	uint32_t last = 0;

	if (pass->swept) /* while no daemon ran, nobody noticed lost endpoints */
		mark_network(self, 0);
	VEC_EACH(&pass->ops, const struct plan_op, op) {
		if (op->lost_vni && op->lost_vni != last) {
			last = op->lost_vni;
			mark_network(self, last);
		}
		if (!op->del && op->item->kind == ITEM_POLICY)
			mark_service(self, op->item->policy.own);
	}
	if ((pass->swept || last) && node->driver->forget)
		node->driver->forget(node);
}

static int64_t on_due(void *arg)
{
	struct stuck_part *self = arg;
	return self->marked ? MAX(MAX(self->node->walk_at, self->not_before), 1) : 0;
}

static void on_poll(void *arg, const struct turn *)
{
	struct stuck_part *self = arg;
	struct node *node = self->node;
	int64_t began = clock_mono_ns();
	if (!self->marked || began < self->not_before)
		return;

	/* Each task that is marked is looked at once, however many endpoints went meanwhile. */
	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		if (!t->maybe_stuck)
			continue;
		if (!sockets_may_walk(node))
			return;
		bool check_policy = t->check_policy;
		t->maybe_stuck = t->check_policy = false;
		if (t->sd >= 0 && !node->no_destroy)
			close_of_task(self, t, check_policy);
	}
	self->marked = false;

	/* While tasks end one after another, a tenth of the thread's time goes into this. */
	int64_t now = clock_mono_ns();
	self->not_before = now + 9 * (now - began);
}

const struct part stuck_part = {
	.size = sizeof(struct stuck_part),
	.open = on_open,
	.apply[AFTER_REPORTS] = on_apply,
	.due = on_due,
	.poll = on_poll,
};
