/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the address of this machine at which tunnels end. */
#include "dataplane/parts/part.h"

#include <stdio.h>

#include "dataplane/node/mtu.h"

/* The first address of a link, IPv4. */
static const struct kern_addr *addr_on(const struct dump *l, int ifindex)
{
	for (size_t i = 0; i < l->addrs.len; i++)
		if (l->addrs.data[i].ifindex == ifindex && ip_addr_is_v4(&l->addrs.data[i].ip))
			return &l->addrs.data[i];
	return NULL;
}

/* data_path_addr may be an address or the name of a link. */
static const struct kern_addr *configured_addr(const struct dump *l, const char *text)
{
	struct ip_addr ip;
	if (ip_addr_parse(text, &ip, NULL) == 0) {
		for (size_t i = 0; i < l->addrs.len; i++)
			if (memcmp(&l->addrs.data[i].ip, &ip, sizeof(ip)) == 0)
				return &l->addrs.data[i];
		return NULL;
	}

	for (size_t i = 0; i < l->links.len; i++)
		if (strcmp(l->links.data[i].name, text) == 0)
			return addr_on(l, l->links.data[i].ifindex);
	return NULL;
}

static const struct kern_addr *default_addr(const struct node *node, const struct dump *l)
{
	for (size_t i = 0; i < l->routes.len; i++) {
		const struct kern_route *r = &l->routes.data[i];
		const struct kern_addr *a = !r->prefix && ip_addr_is_v4(&r->dst) ? addr_on(l, r->ifindex) : NULL;
		if (a)
			return a;
	}

	for (size_t i = 0; i < l->addrs.len; i++) {
		const struct kern_addr *a = &l->addrs.data[i];
		const struct kern_link *link = dump_link(l, a->ifindex);
		if (ip_addr_is_v4(&a->ip) && !ip_addr_is_loopback(&a->ip) && link && link->up &&
		    !wire_is_own(&node->wire, link->name))
			return a;
	}
	return NULL;
}

static int find_underlay(struct node *node, struct mesh_err *err)
{
	struct dump l = { 0 };
	int rc = dump_read(node->wire.k, &l);
	if (rc) {
		dump_fini(&l);
		return mesh_fail(err, rc, "reading links and addresses");
	}

	bool configured = node->config.data_path_addr && *node->config.data_path_addr;
	const struct kern_addr *a =
		configured ? configured_addr(&l, node->config.data_path_addr) : default_addr(node, &l);
	const struct kern_link *link = a ? dump_link(&l, a->ifindex) : NULL;
	if (a && link) {
		node->underlay = a->ip;
		node->self = ip_addr_is_none(&node->public_addr) ? underlay_name(&a->ip) : node->public_addr;
		node->underlay_ifindex = link->ifindex;
		node->underlay_mtu = mtu_clamp(link->mtu);
	} else if (configured) {
		rc = mesh_fail(err, MESH_E_INVALID, "data path address '%s' is on no link of this machine",
		               node->config.data_path_addr);
	} else {
		rc = mesh_fail(err, MESH_E_UNSUPPORTED,
		               "this machine has no IPv4 address to reach other nodes by: "
		               "add one or name it with the data path address");
	}
	dump_fini(&l);
	return rc;
}

/* Other nodes take tunnelled packets from the address the manager told them, and from no other. */
static void check_self(const struct node *node, struct str_list *problems)
{
	const struct dp_node *n = map_get(&node->desired.nodes, node->desired.self.s);
	char text[160], own[IP_ADDR_TEXT_MAX];
	if (!node_has_moved(node))
		return;

	snprintf(text, sizeof(text), "the cluster knows this node as %s, it sends from %s: set the data path address",
	         n->addr, ip_addr_format(&node->underlay, own));
	strs_add(problems, text);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct node *node = arg;
	if (node->config.public_addr && ip_addr_parse(node->config.public_addr, &node->public_addr, NULL))
		node->public_addr = (struct ip_addr){ 0 };
	return find_underlay(node, err);
}

static void on_apply(void *arg, struct pass *pass)
{
	check_self(arg, &pass->problems);
}

const struct part underlay_part = {
	.open = on_open,
	.apply[AFTER_TABLES] = on_apply,
};
