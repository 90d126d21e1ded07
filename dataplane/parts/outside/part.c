/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Gives tasks their way to the outside. The host masquerades what they send, except IPv6 of routed networks. For such
 * tasks it answers neighbour discovery on the link between the nodes, so that a router sends answers to the right node.
 */
#include "dataplane/parts/part.h"

#include <errno.h>

#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/proxy.h"
#include "dataplane/nftables/sources.h"
#include "dataplane/node/peer.h"
#include "dataplane/node/way_out.h"

struct outside_part {
	struct node *node;
	struct nft *nft;
	struct port_set avoided; /* source ports that masquerading does not use */
	bool proxies_stand;      /* the kernel answers neighbour discovery for routed tasks */
	bool has_proxies;        /* there are such tasks */
};

static void minus(const struct ip_addrs *a, const struct ip_addrs *b, struct ip_addrs *out)
{
	for (size_t i = 0; i < a->len; i++)
		if (!ip_addrs_have(b, &a->data[i]))
			vec_push(out, a->data[i]);
}

static bool has_snat(const struct nft_snats *all, const struct nft_snat *x)
{
	for (size_t i = 0; i < all->len; i++)
		if (memcmp(&all->data[i], x, sizeof(*x)) == 0)
			return true;
	return false;
}

static struct nft_tasks tasks_minus(const struct nft_tasks *a, const struct nft_tasks *b)
{
	struct nft_tasks out = { 0 };
	minus(&a->all, &b->all, &out.all);
	minus(&a->routed, &b->routed, &out.routed);
	for (size_t i = 0; i < a->snats.len; i++)
		if (!has_snat(&b->snats, &a->snats.data[i]))
			vec_push(&out.snats, a->snats.data[i]);
	return out;
}

/* Leads the table from the last pass to node->leaving, by these differences. */
static int set_table(struct outside_part *self, const struct nft_tasks *add, const struct nft_tasks *del,
                     struct mesh_err *err)
{
	struct node *node = self->node;
	struct source_ranges sources = { 0 };

	sources_plan(&node->published, &sources);
	int rc = node->nft_stands ? nft_update(self->nft, add, del, err) : -ENOENT;
	/* Masquerading must not use published ports: answers to them would be taken for new clients. */
	if (!rc && memcmp(&self->avoided, &node->published, sizeof(self->avoided)) != 0)
		rc = nft_set_sources(self->nft, &sources, err);
	/* Somebody may have flushed the ruleset: if the table cannot be changed, it is made again. */
	if (rc)
		rc = nft_apply(self->nft, &node->leaving, &sources, err);
	vec_fini(&sources);
	self->avoided = node->published;
	node->nft_stands = !rc;
	return rc;
}

static void find_proxied(const struct node *node, struct ip_addrs *out)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		LIST_EACH(&t->nets, const struct dp_tnet, n)
			if (n->wire.out6 && n->routed)
				vec_push(out, n->wire.ip6);
	}
}

/* A policy, a LAN or a fixed address for the way out would decide about a probe before the machine's firewall does. */
static bool leaves_plainly(const struct node *node, const struct dp_task *t)
{
	if (t->way_out >= t->nets.n || !task_net_leads_out(&t->nets.v[t->way_out]) || t->router || t->shared ||
	    t->lans.n || !ip_addr_is_none(&t->egress.by[0]) || !ip_addr_is_none(&t->egress.by[1]))
		return false;

	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_network *net = map_get(&node->desired.networks, t->nets.v[i].network.s);
		if (net && peer_has_policy(node, &t->id, net))
			return false;
	}
	return true;
}

static void find_leaving(struct node *node)
{
	pid_t found[2] = { 0 };
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if ((found[0] && found[1]) || !leaves_plainly(node, t))
			continue;
		for (size_t i = 0; i < t->nets.n; i++) {
			if (t->nets.v[i].wire.default_route)
				found[0] = t->pid;
			if (t->nets.v[i].wire.default6 && t->nets.v[i].wire.out6)
				found[1] = t->pid;
		}
	}
	node->leaves[0] = found[0];
	node->leaves[1] = found[1];
}

static void set_proxies(struct outside_part *self, struct pass *pass)
{
	CLEAN_VEC struct ip_addrs proxied = { 0 };
	struct mesh_err err = { 0 };

	find_proxied(self->node, &proxied);
	int rc = proxy_set(self->node->underlay_ifindex, WIRE_PROTOCOL, &proxied, &err);
	self->has_proxies = proxied.len;
	self->proxies_stand = !rc;
	if (rc)
		pass_retry(pass, mesh_err_text(&err, rc));
}

/* After a failure, the next pass writes all anyway. */
static bool table_stands(struct outside_part *self)
{
	struct node *node = self->node;
	CLEAN_VEC struct source_ranges sources = { 0 };
	if (node->driver->commit || !node->nft_stands)
		return true;

	sources_plan(&self->avoided, &sources);
	node->nft_stands = nft_stands(self->nft, &node->leaving, &sources);
	return node->nft_stands;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct outside_part *self = arg;
	struct node *node = self->node;
	int rc = nft_open(node->mark, &self->nft, err);
	if (rc || !node->driver->commit)
		return rc;
	return nft_remove(self->nft, err); /* such a driver masquerades in its own tables */
}

static void on_observe(void *arg, struct dump *)
{
	struct outside_part *self = arg;
	if (!self->has_proxies)
		return;
	self->proxies_stand = false; /* a link that was down has lost its neighbour proxies */
	self->node->dirty = true;
}

static void on_apply(void *arg, struct pass *pass)
{
	struct outside_part *self = arg;
	struct node *node = self->node;
	struct nft_tasks want = { 0 };
	struct mesh_err err = { 0 };

	way_out_tasks(node, &want);
	struct nft_tasks add = tasks_minus(&want, &node->leaving), del = tasks_minus(&node->leaving, &want);
	nft_tasks_fini(&node->leaving);
	node->leaving = want;
	find_leaving(node);

	/* After a restart, the table of before still masquerades the tasks that are not attached again yet. */
	bool writes = !node->driver->commit && (node->nft_stands || !node_tasks_missing(node));
	int rc = writes ? set_table(self, &add, &del, &err) : 0;
	if (rc)
		pass_retry(pass, mesh_err_text(&err, rc));
	self->proxies_stand &= !add.routed.len && !del.routed.len;
	nft_tasks_fini(&add);
	nft_tasks_fini(&del);

	/* After a restart, the entries of tasks that are not attached again yet have to stay. */
	if (!self->proxies_stand && node->attach_done)
		set_proxies(self, pass);
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct outside_part *self = arg;
	char on[8];
	if (ruleset)
		return table_stands(self) ? NULL : "the driver's tables";

	if (!self->has_proxies || sysctl_get("net/ipv6/conf/all/proxy_ndp", on, sizeof(on)) || !streq(on, "0"))
		return NULL;
	self->proxies_stand = false;
	return "sysctls";
}

static void on_remove(void *arg)
{
	struct outside_part *self = arg;
	struct mesh_err err = { 0 };
	int rc = nft_remove(self->nft, &err);
	if (rc)
		log_warn("cannot remove our nftables table error=%s", mesh_err_text(&err, rc));
	rc = proxy_set(0, WIRE_PROTOCOL, &(struct ip_addrs){ 0 }, &err);
	if (rc)
		log_warn("cannot remove our neighbour proxies error=%s", mesh_err_text(&err, rc));
}

static void on_close(void *arg)
{
	struct outside_part *self = arg;
	nft_close(self->nft);
	nft_tasks_fini(&self->node->leaving);
}

const struct part outside_part = {
	.size = sizeof(struct outside_part),
	.open = on_open,
	.observe = on_observe,
	.apply[AFTER_TABLES] = on_apply,
	.keep = on_keep,
	.remove = on_remove,
	.close = on_close,
};
