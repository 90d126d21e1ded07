/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/gone.h"

static void tell(const struct gone_sink *to, const struct gone_address *a, bool on)
{
	if (!to->refuse)
		return;
	to->refuse(to->arg, &a->ip, on);
	if (!ip_addr_is_none(&a->ip6))
		to->refuse(to->arg, &a->ip6, on);
}

static void forget(struct gone *g, size_t i, const struct gone_sink *to)
{
	tell(to, &g->data[i], false);
	vec_remove(g, i);
}

static void forget_address(struct gone *g, const struct ip_addr *ip, const struct gone_sink *to)
{
	for (size_t i = g->len; i-- > 0;)
		if (memcmp(&g->data[i].ip, ip, sizeof(*ip)) == 0)
			forget(g, i, to);
}

/* Another network may have got the same subnet. */
static void forget_network(struct gone *g, const struct ebpf_network *n, const struct gone_sink *to)
{
	for (size_t i = g->len; i-- > 0;)
		if (g->data[i].vni == n->vni || ip_addr_same_prefix(&g->data[i].ip, &n->subnet, 96 + n->prefix))
			forget(g, i, to);
}

/* unless: an item that has the address instead, if it is in force. */
static void add(struct gone *g, const struct plan_table *have, const struct ebpf_endpoint *ep,
                const struct item *unless, const struct gone_sink *to)
{
	struct item like = { .kind = ITEM_NETWORK, .network.vni = ep->vni }, vip = { .kind = ITEM_VIP, .addr = ep->ip };
	const struct item *net = plan_table_get(have, &like);
	/* Programs do not dial addresses of the ingress network. */
	if (!net || net->network.ingress || plan_table_get(have, &vip) || plan_table_get(have, unless))
		return;
	if (!ep->vni && !ip_addr_same_prefix(&ep->ip, &net->network.subnet, 96 + net->network.prefix))
		return; /* the local network has moved (parts/subnets) */
	forget_address(g, &ep->ip, to);
	if (g->len == GONE_MAX)
		forget(g, 0, to);
	vec_push(g, ((struct gone_address){ ep->vni, ep->ip, ip_addr_in6(&net->network.net6, &ep->ip) }));
	tell(to, &g->data[g->len - 1], true);
}

static void add_former(struct gone *g, const struct plan_table *have, const struct item *i, const struct gone_sink *to)
{
	struct item endpoint = { .kind = ITEM_ENDPOINT, .endpoint = { .vni = i->former.vni, .ip = i->addr } };
	add(g, have, &endpoint.endpoint, &endpoint, to);
}

void gone_note(struct gone *g, const struct plan_table *have, const struct plan_op *op, const struct gone_sink *to)
{
	const struct item *i = op->item;
	if (i->kind == ITEM_NETWORK)
		forget_network(g, &i->network, to);
	else if (i->kind == ITEM_ENDPOINT && op->del)
		add(g, have, &i->endpoint, &(struct item){ .kind = ITEM_FORMER, .addr = i->endpoint.ip }, to);
	else if (i->kind == ITEM_FORMER && op->del)
		add_former(g, have, i, to);
	else if (i->kind == ITEM_ENDPOINT)
		forget_address(g, &i->endpoint.ip, to);
	else if ((i->kind == ITEM_VIP || i->kind == ITEM_FORMER) && !op->del)
		forget_address(g, &i->addr, to);
}

void gone_list(const struct gone *g, struct ip_addrs *out)
{
	for (size_t i = 0; i < g->len; i++) {
		vec_push(out, g->data[i].ip);
		if (!ip_addr_is_none(&g->data[i].ip6))
			vec_push(out, g->data[i].ip6);
	}
}
