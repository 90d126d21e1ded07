/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/outcomes/describe.h"

#include "dataplane/node/peer.h"

static const struct dp_tnet *interface_on(const struct dp_task *t, const struct dp_network *net)
{
	for (size_t i = 0; net && i < t->nets.n; i++)
		if (ID_EQ(t->nets.v[i].network, net->id))
			return &t->nets.v[i];
	return NULL;
}

static bool is_own(const struct dp_task *t, const struct ip_addr *ip)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n)
		if (!memcmp(ip, &n->wire.ip, sizeof(*ip)) || !memcmp(ip, &n->wire.ip6, sizeof(*ip)))
			return true;
	return ip_addr_is_loopback(ip);
}

/* net: that of the peer, or NULL. Returns NULL if the tables let the call pass. */
static const char *drop_reason(const struct node *node, const struct dp_task *t, const struct dp_network *net,
                               const struct dp_policy_end *peer, uint16_t port, bool granted)
{
	const struct dp_tnet *via = net ? interface_on(t, net) : task_port_net(t);
	if (t->lans.n && (!net || !via))
		return NULL;
	if (!via)
		return net ? "isolated" : NULL;
	if (!net && via->internal)
		return "internal";

	const struct dp_endpoint *me = peer_endpoint(node, &t->id, &via->network);
	const struct dp_policy_end own = { .service =
		                                   peer_service(node, me ? &me->service : &t->service, &via->network) };
	if (!granted && dp_policy_outbound(&own, peer, port) != DP_ALLOW)
		return "allow_to";
	if (!net || !ip_addr_is_none(&peer->addr))
		return NULL;

	enum dp_verdict verdict = dp_policy_inbound(peer, &own, port, net->closed);
	if (verdict == DP_ALLOW)
		return NULL;
	return verdict == DP_DENY_FROM ? "allow_from" : "default_deny";
}

void describe_call(const struct node *node, const struct dp_task *t, const struct ip_addr *ip, bool granted,
                   struct outcome_event *e)
{
	if (ip_addr_is_none(ip)) {
		e->kind = OUTCOME_OTHERS;
		e->port = 0;
		return;
	}
	if (is_own(t, ip)) {
		e->kind = OUTCOME_LOCALHOST;
		return;
	}

	const struct dp_network *net = peer_network_of(node, ip);
	if (net)
		e->host = NULL;
	const struct dp_policy_end peer = net ? peer_at(node, net, ip) : (struct dp_policy_end){ .addr = *ip };
	e->peer = peer.service ? peer.service->name : NULL;
	if (e->peer)
		e->kind = OUTCOME_SERVICE;
	else if (peer.proxy)
		e->kind = OUTCOME_PROXY;
	else
		e->kind = e->inbound && (!net || net->ingress) ? OUTCOME_OUTSIDE : OUTCOME_ADDRESS;
	/* The ebpf driver refuses a call to an address that a task has left. */
	if (e->outcome != OUTCOME_ANSWERED && e->kind == OUTCOME_ADDRESS && peer_gone_from(node, t, ip))
		e->reason = "unknown_dst";
	else if (e->outcome == OUTCOME_TIMED_OUT || e->outcome == OUTCOME_ABORTED)
		e->reason = drop_reason(node, t, net, &peer, e->port, granted);
	if (e->reason)
		e->outcome = OUTCOME_DROPPED;
}
