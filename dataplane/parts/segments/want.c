/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/segments/want.h"

#include <netinet/in.h>

#include "dataplane/node/peer.h"
#include "dataplane/state/silence.h"

static const struct ebpf_network *network_of(const struct node *node, uint32_t vni)
{
	struct item like = { .kind = ITEM_NETWORK, .network.vni = vni };
	const struct item *i = vni ? plan_table_get(&node->have, &like) : NULL;
	return i ? &i->network : NULL;
}

bool want_member(const struct node *node, const struct dp_task *t, const struct dp_tnet *n, struct ip_addr *vip)
{
	const struct dp_endpoint *e = n->ingress ? NULL : peer_endpoint(node, &t->id, &n->network);
	const struct dp_service *s = e ? peer_service(node, &e->service, &e->network) : NULL;
	return s && ip_addr_parse(s->vip, vip, NULL) == 0;
}

/* ---- senders -------------------------------------------------------------------------------------- */

static bool is_open(const struct node *node, uint32_t port)
{
	for (size_t i = 0; i < node->host.ports.len; i++)
		if (node->host.ports.data[i].protocol == IPPROTO_UDP && node->host.ports.data[i].port == port)
			return false;
	return port <= UINT16_MAX && port_set_has(&node->published, port);
}

/* Adds the port at each address of t that is masqueraded. */
static void add_candidates(const struct node *node, const struct dp_task *t, const struct dp_port *p,
                           struct senders *out)
{
	struct sender s = { .port = (uint16_t)p->target, .published = (uint16_t)p->published };
	if (p->protocol != IPPROTO_UDP || !is_open(node, p->published))
		return;

	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_tnet *n = &t->nets.v[i];
		s.ip = n->wire.ip;
		if (i == t->way_out && task_net_leads_out(n))
			vec_push(out, s);
		s.ip = n->wire.ip6;
		if (n->wire.out6 && !n->routed)
			vec_push(out, s);
	}
}

/* The address that a network's option gives the task outside, or none. */
static struct ip_addr source_of(const struct node *node, const struct ip_addr *task)
{
	for (size_t i = 0; i < node->leaving.snats.len; i++)
		if (memcmp(&node->leaving.snats.data[i].task, task, sizeof(*task)) == 0)
			return node->leaving.snats.data[i].as;
	return (struct ip_addr){ 0 };
}

static void candidates_of(const struct node *node, const struct dp_task *t, struct senders *out)
{
	size_t first = out->len;
	int state = DP_SERVING;

	for (size_t i = 0; i < t->host_ports.n; i++) {
		const struct dp_host_publish *p = &t->host_ports.v[i];
		add_candidates(node, t, &(struct dp_port){ p->protocol, p->published, p->target }, out);
	}

	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_endpoint *e = peer_endpoint(node, &t->id, &t->nets.v[i].network);
		const struct dp_service *s = e ? peer_service(node, &e->service, &e->network) : NULL;
		for (size_t k = 0; s && k < s->ports.n; k++)
			add_candidates(node, t, &s->ports.v[k], out);
		state = s ? (int)silence_own_state(e) : state;
	}

	for (size_t i = first; i < out->len; i++) {
		out->data[i].state = state;
		out->data[i].as = source_of(node, &out->data[i].ip);
	}
}

void want_senders(const struct node *node, struct senders *out)
{
	MAP_FOREACH(&node->tasks, e)
		candidates_of(node, e->value, out);
	senders_choose(out);
}

/* ---- segments ------------------------------------------------------------------------------------- */

static void add_remote(const struct node *node, const struct dp_network *net, struct segment *s)
{
	const struct desired_net *on = map_get(&node->desired.by_network, net->id.s);
	if (!on)
		return;

	HSET_FOREACH(&on->endpoints, struct dp_endpoint, e) {
		struct segment_member m = { .router = e->router };
		if ((m.router || s->multicast) && !desired_is_here(&node->desired, e) &&
		    ip_addr_parse(e->addr, &m.ip, NULL) == 0)
			vec_push(&s->members, m);
	}
}

/* The segment of n's network in all, to which it is added at first; NULL: that network can be none. */
static struct segment *segment_of(const struct node *node, const struct dp_tnet *n, struct segment_list *all)
{
	for (size_t i = 0; i < all->len; i++)
		if (all->data[i].network.vni == n->vni)
			return &all->data[i];
	const struct dp_network *net = map_get(&node->desired.networks, n->network.s);
	const struct ebpf_network *have = network_of(node, n->vni);
	if (!net || !have || net->ingress)
		return NULL;

	vec_push(all, ((struct segment){ *have, .multicast = net->multicast || network_is_bridge(have) }));
	add_remote(node, net, &all->data[all->len - 1]);
	return &all->data[all->len - 1];
}

static int by_vni(const void *a, const void *b)
{
	uint32_t x = ((const struct segment *)a)->network.vni, y = ((const struct segment *)b)->network.vni;
	return (x > y) - (x < y);
}

/* A container that is alone on its network has nobody to send to. */
static void keep_needed(struct segment_list *all)
{
	for (size_t i = all->len; i-- > 0;) {
		struct segment *s = &all->data[i];
		segment_sort(s);
		if (segment_has_router(s) || (s->multicast && s->members.len > 1))
			continue;
		vec_fini(&s->members);
		vec_remove(all, i);
	}
	if (all->len)
		qsort(all->data, all->len, sizeof(*all->data), by_vni);
}

void want_segments(const struct node *node, struct segment_list *out)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct wire_iface *w = &t->nets.v[i].wire;
			struct segment *s = segment_of(node, &t->nets.v[i], out);
			struct segment_member m = { .ip = w->ip, .router = t->router };
			memcpy(m.device, w->host_name, sizeof(m.device));
			memcpy(m.mac, w->mac, sizeof(m.mac));
			if (s)
				vec_push(&s->members, m);
		}
	}
	keep_needed(out);
}

/* ---- addresses ------------------------------------------------------------------------------------ */

void want_addresses(const struct node *node, struct ip_addrs *gateways, struct subnets *inside)
{
	if (inside)
		subnets_of(&node->local, inside);
	MAP_FOREACH(&node->desired.networks, e) {
		const struct dp_network *net = e->value;
		bool bridge = network_is_bridge(&(struct ebpf_network){ .vni = net->vni });
		const struct ebpf_network *n = inside || bridge ? network_of(node, net->vni) : NULL;
		if (n && inside)
			subnets_of(n, inside);
		if (n && gateways && bridge)
			vec_push(gateways, n->gateway);
	}
}
