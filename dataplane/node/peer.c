/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/peer.h"

#include <stdio.h>

const struct dp_service *peer_service(const struct node *node, const service_id *s, const network_id *n)
{
	char key[2 * (MESH_ID_LEN + 1)];
	snprintf(key, sizeof(key), "%s/%s", s->s, n->s);
	return map_get(&node->desired.services, key);
}

const struct dp_endpoint *peer_endpoint(const struct node *node, const task_id *t, const network_id *n)
{
	return desired_endpoint(&node->desired, t->s, n->s);
}

struct ip_addr peer_plain(const struct dp_network *net, const struct ip_addr *ip)
{
	struct ip_addr net6, v4;
	return !ip_addr_is_v4(ip) && !ip_addr_parse_net6(net->subnet6, &net6, NULL) && ip_addr_from6(&net6, ip, &v4)
	               ? v4
	               : *ip;
}

const struct dp_network *peer_network_of(const struct node *node, const struct ip_addr *ip)
{
	MAP_FOREACH(&node->desired.networks, e) {
		const struct dp_network *net = e->value;
		struct ip_addr at = peer_plain(net, ip), subnet;
		unsigned prefix;
		if (net->subnet && !ip_addr_parse(net->subnet, &subnet, &prefix) && ip_addr_is_v4(&subnet) &&
		    ip_addr_same_prefix(&subnet, &at, 96 + prefix))
			return net;
	}
	return NULL;
}

const struct dp_task *peer_task_here(const struct node *node, const struct ip_addr *ip)
{
	if (ip_addr_is_none(ip))
		return NULL;

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		LIST_EACH(&t->nets, const struct dp_tnet, n)
			if (!memcmp(ip, &n->wire.ip, sizeof(*ip)) || !memcmp(ip, &n->wire.ip6, sizeof(*ip)))
				return t;
	}
	return NULL;
}

const struct dp_endpoint *peer_endpoint_at(const struct node *node, const struct dp_network *net,
                                           const struct ip_addr *ip)
{
	char key[DESIRED_KEY_MAX], text[IP_ADDR_TEXT_MAX];
	struct ip_addr at = peer_plain(net, ip);

	snprintf(key, sizeof(key), "e %s %s", net->id.s, ip_addr_format(&at, text));
	const struct desired_entry *e = desired_entry(&node->desired, key);
	return e ? e->by[0] : NULL;
}

/* Only these endpoints have the id of their service. */
bool peer_is_of_vpn(const struct node *node, const struct dp_network *net, const struct ip_addr *ip)
{
	const struct dp_endpoint *e = peer_endpoint_at(node, net, ip);
	return e && !e->proxy && streq(e->task.s, e->service.s);
}

char *peer_short_name(const char *name)
{
	size_t n = name ? strlen(name) : 0;
	if (n > MESH_ID_LEN + 1 && name[n - MESH_ID_LEN - 1] == '.')
		n -= MESH_ID_LEN + 1;
	return name ? xstrndup(name, n) : NULL;
}

struct dp_policy_end peer_at(const struct node *node, const struct dp_network *net, const struct ip_addr *ip)
{
	char key[DESIRED_KEY_MAX], text[IP_ADDR_TEXT_MAX];
	struct ip_addr at = peer_plain(net, ip);

	const struct dp_endpoint *task = peer_endpoint_at(node, net, ip);
	if (task)
		return (struct dp_policy_end){ .service = peer_service(node, &task->service, &net->id),
			                       .proxy = task->proxy };

	snprintf(key, sizeof(key), "v %s", ip_addr_format(&at, text));
	const struct desired_entry *e = desired_entry(&node->desired, key);
	return e ? (struct dp_policy_end){ .service = e->by[0] } : (struct dp_policy_end){ .addr = *ip };
}

bool peer_has_policy(const struct node *node, const task_id *task, const struct dp_network *net)
{
	const struct dp_endpoint *e = peer_endpoint(node, task, &net->id);
	const struct dp_service *s = e ? peer_service(node, &e->service, &net->id) : NULL;
	return net->closed || (s && s->policy);
}

static bool are_members_on(const struct node *node, const network_id *network, const task_id *task,
                           const struct ip_addr *ip)
{
	const struct dp_network *net = map_get(&node->desired.networks, network->s);
	const struct dp_endpoint *e = peer_endpoint(node, task, network);
	const struct dp_service *own = e ? peer_service(node, &e->service, network) : NULL;
	if (!net || !own || !own->stateful)
		return false;

	const struct dp_service *other = peer_at(node, net, ip).service;
	return other && other->stateful;
}

bool peer_is_fellow_member(const struct node *node, const struct dp_task *t, const struct ip_addr *ip)
{
	if (!node->desired.members.count)
		return false;

	for (size_t i = 0; i < t->nets.n; i++)
		if (are_members_on(node, &t->nets.v[i].network, &t->id, ip))
			return true;
	for (size_t i = 0; i < t->lans.n; i++)
		if (are_members_on(node, &t->lans.v[i].want.network, &t->id, ip))
			return true;
	return false;
}

/* ---- addresses without an owner ------------------------------------------------------------------- */

static bool in_subnet(const struct ebpf_network *n, const struct ip_addr *ip)
{
	return ip_addr_same_prefix(&n->subnet, ip, ip_addr_is_v4(&n->subnet) ? 96 + n->prefix : n->prefix);
}

static bool nobody_has(const struct node *node, uint32_t vni, const struct ip_addr *ip)
{
	struct item net = { .kind = ITEM_NETWORK, .network.vni = vni };
	struct item ep = { .kind = ITEM_ENDPOINT, .endpoint = { .vni = vni, .ip = *ip } };
	struct item vip = { .kind = ITEM_VIP, .addr = *ip };
	const struct item *n = plan_table_get(&node->have, &net);
	if (n && !ip_addr_is_v4(ip)) {
		struct ip_addr v4;
		return ip_addr_from6(&n->network.net6, ip, &v4) && nobody_has(node, vni, &v4);
	}
	return n && in_subnet(&n->network, ip) && memcmp(&n->network.gateway, ip, sizeof(*ip)) != 0 &&
	       !plan_table_get(&node->have, &ep) && !plan_table_get(&node->have, &vip);
}

void peer_nets(const struct node *node, struct peer_nets *out)
{
	MAP_FOREACH(&node->have.items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_NETWORK)
			vec_push(out, &i->network);
	}
}

bool peer_is_nobody(const struct node *node, const struct peer_nets *nets, const struct ip_addr *ip)
{
	for (size_t i = 0; i < nets->len; i++)
		if (nobody_has(node, nets->data[i]->vni, ip))
			return true;
	return false;
}

uint32_t peer_gone_from(const struct node *node, const struct dp_task *t, const struct ip_addr *peer)
{
	for (size_t i = 0; i < t->nets.n; i++) {
		uint32_t v = t->nets.v[i].vni;
		if (v && nobody_has(node, v, peer))
			return v;
	}
	return 0;
}

bool peer_is_former(const struct node *node, uint32_t vni, const struct ip_addr *ip)
{
	const struct item *n = plan_table_get(&node->have, &(struct item){ .kind = ITEM_NETWORK, .network.vni = vni });
	struct item former = { .kind = ITEM_FORMER, .addr = *ip };
	return n && (ip_addr_is_v4(ip) || ip_addr_from6(&n->network.net6, ip, &former.addr)) &&
	       plan_table_get(&node->have, &former);
}
