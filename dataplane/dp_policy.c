/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Open TCP connections of the tasks here that a change of policy forbids (dataplane/state/policy.h). */
#include <netinet/in.h>
#include <stdio.h>

#include "dataplane/state/policy.h"
#include "bpf/abi.h"
#include "dataplane/dp_int.h"

static const struct dp_service *service_on(const struct dp *d, const service_id *s, const network_id *n)
{
	char key[2 * (MESH_ID_LEN + 1)];
	snprintf(key, sizeof(key), "%s/%s", s->s, n->s);
	return map_get(&d->desired.services, key);
}

static const struct dp_endpoint *endpoint_on(const struct dp *d, const task_id *t, const network_id *n)
{
	char key[2 * (MESH_ID_LEN + 1)];
	snprintf(key, sizeof(key), "%s/%s", t->s, n->s);
	return map_get(&d->desired.endpoints, key);
}

void dp_policy_changed(struct dp *d, uint64_t own)
{
	MAP_FOREACH(&d->tasks, en) {
		struct dp_task *t = en->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_endpoint *e = endpoint_on(d, &t->id, &t->nets.v[i].network);
			t->check_policy |= e && plan_service_key(&e->service, &e->network) == own;
		}
		t->maybe_stuck |= t->check_policy;
		d->maybe_stuck |= t->check_policy;
	}
}

/* The IPv4 address that stands for ip on the network, or ip itself. */
static struct ip_addr plain(const struct dp_network *net, const struct ip_addr *ip)
{
	struct ip_addr net6, v4;
	return !ip_addr_is_v4(ip) && !ip_addr_parse_net6(net->subnet6, &net6, NULL) && ip_addr_from6(&net6, ip, &v4)
	               ? v4
	               : *ip;
}

/* Who has an address: a task or a service of the network, or somebody outside. */
static struct dp_policy_end end_at(const struct dp *d, const struct dp_network *net, const struct ip_addr *ip)
{
	char key[DESIRED_KEY_MAX], text[IP_ADDR_TEXT_MAX];
	struct ip_addr at = plain(net, ip);
	snprintf(key, sizeof(key), "e %s %s", net->id.s, ip_addr_format(&at, text));
	const struct desired_entry *e = desired_entry(&d->desired, key);
	const struct dp_endpoint *task = e ? e->by[0] : NULL;
	if (task)
		return (struct dp_policy_end){ .service = service_on(d, &task->service, &net->id),
			                       .proxy = task->proxy };
	snprintf(key, sizeof(key), "v %s", text);
	e = desired_entry(&d->desired, key);
	return e ? (struct dp_policy_end){ .service = e->by[0] } : (struct dp_policy_end){ .addr = *ip };
}

/* The rules were applied to such a client's own address, which the task's socket does not have. */
static bool is_hidden_client(const struct ip_addr *ip)
{
	static const struct ip_addr prefix6 = { { 0x01 } };
	const uint32_t last = htonl(ABI_HIDDEN_CLIENT);
	return (ip_addr_is_v4(ip) || ip_addr_same_prefix(ip, &prefix6, IP_ADDR_NET6_BITS)) &&
	       memcmp(ip->b + 12, &last, sizeof(last)) == 0;
}

bool dp_forbids(const struct dp *d, const struct dp_task *t, const struct sd_sock *s, const struct sd_socks *listening)
{
	if (s->protocol != IPPROTO_TCP || sd_is_inner(s) || is_hidden_client(&s->peer))
		return false;
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_network *net = map_get(&d->desired.networks, t->nets.v[i].network.s);
		if (!net)
			continue;
		struct ip_addr at = plain(net, &s->local);
		const struct dp_endpoint *me = endpoint_on(d, &t->id, &net->id);
		if (!me || memcmp(&at, &t->nets.v[i].wire.ip, sizeof(at)) != 0)
			continue;
		struct dp_policy_end own = { .service = service_on(d, &me->service, &net->id) },
				     peer = end_at(d, net, &s->peer);
		return sd_listens(listening, IPPROTO_TCP, s->port)
		               ? dp_policy_inbound(&own, &peer, s->port, net->closed) != DP_ALLOW
		               : dp_policy_outbound(&own, &peer, s->peer_port) != DP_ALLOW;
	}
	return false;
}
