/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections to a virtual address that this node's proxy takes. Conntrack translates them to the proxy's own address,
 * so that they are routed and remembered like others. On its link they have the virtual address again.
 */
#include "dataplane/drivers/nft/rules_int.h"

static bool is_proxy(const struct rules_in *in, const struct rules_iface *f)
{
	struct item like = { .kind = ITEM_ENDPOINT, .endpoint = { .vni = f->vni, .ip = f->ip } };
	const struct item *e = plan_table_get(in->have, &like);
	return e && e->endpoint.proxy;
}

/* NULL: the proxy is not attached, or lacks this protocol. */
static const struct rules_iface *iface_of(const struct rules_in *in, const struct ip_addr *proxy)
{
	for (size_t i = 0; !ip_addr_is_none(proxy) && i < in->n_ifaces; i++) {
		const struct rules_iface *f = &in->ifaces[i];
		if (rules_v4(&f->ip) == rules_v4(proxy) && is_proxy(in, f))
			return f;
	}
	return NULL;
}

static void add_link_chains(struct rules *r, const struct rules_iface *f)
{
	struct buf body = { 0 };
	buf_printf(&body, "oifname \"%s\" ct status dnat ct direction original ip daddr set ct original ip daddr\n",
	           f->host_name);
	rules_chain(r, RULES_TO_PROXY, &body);
	buf_printf(&body, "iifname \"%s\" meta l4proto tcp ip saddr != %s ip saddr set %s\n", f->host_name, IP(&f->ip),
	           IP(&f->ip));
	rules_chain(r, RULES_FROM_PROXY, &body);
}

void rules_proxied(struct rules *r, const struct rules_in *in, const struct dp_proxied *p, struct buf *body)
{
	const struct rules_iface *f = iface_of(in, &p->proxy);
	if (!f)
		return;
	if (!map_has(&r->chains, RULES_TO_PROXY))
		add_link_chains(r, f);
	for (size_t i = 0; i < DP_PROXIED_PORTS && p->ports[i]; i++)
		buf_printf(body, "tcp dport %u dnat to %s\n", p->ports[i], IP(&f->ip));
}

void rules_keep_proxied(struct rules *r, const struct rules_in *in)
{
	for (size_t i = 0; in->had_proxied && i < in->n_ifaces && !map_has(&r->chains, RULES_TO_PROXY); i++)
		if (is_proxy(in, &in->ifaces[i]))
			add_link_chains(r, &in->ifaces[i]);
}
