/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/way_out.h"

bool way_out_from_ingress(const struct node *node, const struct dp_task *t, const struct dp_tnet *n)
{
	return !node->driver->routes && n->ingress && !n->wire.ipv6_only && t->way_out < t->nets.n &&
	       task_net_leads_out(&t->nets.v[t->way_out]);
}

static bool has_label(const struct dp_task *t)
{
	return !ip_addr_is_none(&t->egress.by[0]) || !ip_addr_is_none(&t->egress.by[1]);
}

const struct dp_egress *way_out_egress(const struct node *node, const struct dp_task *t)
{
	if (has_label(t))
		return &t->egress;
	if (!t->shared)
		return NULL;

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *mate = e->value;
		if (mate->shared && mate->netns == t->netns && has_label(mate))
			return &mate->egress;
	}
	return NULL;
}

/* In Docker, tasks of overlays leave by the node's own network of this name, so its options are theirs. */
static const struct dp_network *gateway_bridge(const struct node *node)
{
	MAP_FOREACH(&node->desired.networks, e) {
		const struct dp_network *n = e->value;
		if (n->vni > VNI_MAX && streq(n->name, "docker_gwbridge"))
			return n;
	}
	return NULL;
}

/* bridge may be NULL. */
static void want_way_out(const struct node *node, const struct dp_task *t, const struct dp_network *bridge,
                         struct nft_tasks *out)
{
	const struct dp_tnet *way = &t->nets.v[t->way_out];
	const struct dp_network *net = way->vni > VNI_MAX ? map_get(&node->desired.networks, way->network.s) : bridge;
	struct ip_addr as;
	bool named = net && net->source && ip_addr_parse(net->source, &as, NULL) == 0 && ip_addr_is_v4(&as) &&
	             !streq(net->source, "0.0.0.0");

	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		if (n != way && !way_out_from_ingress(node, t, n))
			continue;
		vec_push(&out->all, n->wire.ip);
		if (named)
			vec_push(&out->snats, ((struct nft_snat){ n->wire.ip, as }));
	}
}

/* The driver leaves the source as it is. So the task never gets this node's address, even without the rules of the part "egress". */
static void want_egress(const struct node *node, const struct dp_task *t, struct nft_tasks *out)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		if (task_net_leads_out(n) || way_out_from_ingress(node, t, n)) {
			vec_push(&out->all, n->wire.ip);
			vec_push(&out->snats, ((struct nft_snat){ n->wire.ip, n->wire.ip }));
		}
		if (n->wire.out6) {
			vec_push(&out->all, n->wire.ip6);
			vec_push(&out->routed, n->wire.ip6);
		}
	}
}

void way_out_tasks(const struct node *node, struct nft_tasks *out)
{
	const struct dp_network *bridge = gateway_bridge(node);
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if (way_out_egress(node, t)) {
			want_egress(node, t, out);
			continue;
		}
		if (t->way_out < t->nets.n && task_net_leads_out(&t->nets.v[t->way_out]))
			want_way_out(node, t, bridge, out);
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *n = &t->nets.v[i];
			if (n->wire.out6)
				vec_push(&out->all, n->wire.ip6);
			if (n->wire.out6 && n->routed)
				vec_push(&out->routed, n->wire.ip6);
		}
	}
}
