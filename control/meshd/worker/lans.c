/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/lans.h"

#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"

void lans_describe(const struct dp_host *host, struct md_node_description *out)
{
	for (size_t i = 0; i < host->lan_drivers.n; i++)
		if (md_lan_driver(host->lan_drivers.v[i]))
			*LIST_ADD(&out->engine.plugins) = (struct md_plugin){ .type = xstrdup("Network"),
				                                              .name = xstrdup(host->lan_drivers.v[i]) };
	strs_add_all(&out->links, &host->links);
	for (size_t i = 0; i < host->links.n && strs_has(&host->lan_drivers, "vlan"); i++)
		strs_addf(&out->links, "%s" MD_LAN_VLANS, host->links.v[i]);
}

const char *lans_attach(const struct md_task *t, struct dp_attach *a)
{
	bool leads_out = false, bound = false;
	LIST_EACH(&t->attachments, const struct md_attachment, at) {
		if (!at->lan || !at->addresses.n)
			continue;
		const struct md_network_config *c = md_task_network(t, at->network.s);
		struct dp_attach_lan *l = LIST_ADD(&a->lans);
		l->network = at->network;
		sch_copy(&dp_lan_schema, &l->link, at->lan);
		strs_add_all(&l->addrs, &at->addresses);
		if (c && c->mac)
			(void)dp_mac_parse(c->mac, l->mac); /* checked when it was given */
		leads_out |= !at->lan->internal;
	}
	if (!a->lans.n || a->nets.n || !t->endpoint.ports.n)
		return NULL;
	LIST_EACH(&t->endpoint.ports, const struct md_port, p)
		bound |= md_port_is_bound(p);
	/* The node's ports reach the task by the local network. That is a way out, and has no ports on single addresses. */
	if (leads_out && !bound) {
		(void)LIST_ADD(&a->nets);
		return NULL;
	}
	if (t->status.state == MD_TASK_RUNNING) /* it was disconnected from the network of its ports */
		return NULL;
	return "the node cannot publish these ports by a macvlan or ipvlan network: add another network, or publish "
	       "none";
}
