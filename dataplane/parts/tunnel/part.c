/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the VXLAN device. Its MTU and that of tasks follow the narrowest route to another node. */
#include "dataplane/parts/part.h"

#include "base/os/log.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/node/mtu.h"
#include "dataplane/parts/tunnel/source_check.h"

struct tunnel_part {
	struct node *node;
	uint32_t link_mtu;   /* of the link that has the address; it counts while this node is alone */
	uint32_t device_mtu; /* as it was last set */
	bool encrypted;      /* The tasks have the MTU for encrypted pairs. */
	bool checks_source;  /* The table of source_check.h stands. */
	bool closed;         /* That table lets no packet of the tunnel out. */
};

static void follow_task(struct node *node, struct dp_task *t)
{
	struct mesh_err err = { 0 };
	CLEAN_CLOSE int ns = netns_open(t->pid, &err);

	for (size_t i = 0; i < t->nets.n; i++) {
		struct wire_iface *w = &t->nets.v[i].wire;
		uint32_t mtu = mtu_of_task(node, t, map_get(&node->desired.networks, t->nets.v[i].network.s));
		if (ns < 0 || mtu == w->mtu)
			continue;
		w->stays_wide |= node->pairs.count > 0;
		w->single_sctp |= node->pairs.count > 0;
		int rc = wire_set_mtu(&node->wire, ns, w, mtu, &err);
		if (rc)
			log_warn("a task's interface keeps its old MTU task=%s interface=%s error=%s", t->id.s, w->name,
			         mesh_err_text(&err, rc));
	}
}

/* Keeps the present MTU while no other node has a route. */
static uint32_t narrowest_route(const struct tunnel_part *self)
{
	struct node *node = self->node;
	struct fib *fib;
	struct ip_addr addr;
	uint32_t least = 0;
	bool alone = true;
	if (fib_open(&fib, NULL))
		return node->underlay_mtu;

	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (ID_EQ(n->id, node->desired.self) || ip_addr_parse(n->addr, &addr, NULL) != 0 ||
		    ip_addr_is_v4(&addr) != ip_addr_is_v4(&node->underlay))
			continue;
		uint32_t mtu = fib_mtu_to(fib, &addr, &node->underlay);
		alone = false;
		if (mtu && (!least || mtu < least))
			least = mtu;
	}
	fib_close(fib);
	return alone ? self->link_mtu : least ? least : node->underlay_mtu;
}

static void follow_device(struct tunnel_part *self)
{
	struct node *node = self->node;
	if (self->device_mtu == mtu_of_device(node))
		return;
	self->device_mtu = mtu_of_device(node);
	int rc = kern_link_up(node->wire.k, node->vxlan_ifindex, self->device_mtu);
	if (rc)
		log_warn("the vxlan device keeps its old MTU error=%s", mesh_code_text(rc));
}

static void follow_mtu(struct tunnel_part *self)
{
	struct node *node = self->node;
	uint32_t was = node->underlay_mtu;

	node->underlay_mtu = mtu_clamp(narrowest_route(self));
	follow_device(self);
	if (was == node->underlay_mtu && self->encrypted == (node->pairs.count > 0))
		return;

	self->encrypted = node->pairs.count > 0;
	if (was != node->underlay_mtu)
		log_info("the underlay has another MTU, networks follow was=%u now=%u overlay=%u", was,
		         node->underlay_mtu, mtu_of_tunnel(node));
	if (node->driver->tunnel_mtu)
		node->driver->tunnel_mtu(node, mtu_of_tunnel(node));
	MAP_FOREACH(&node->tasks, e)
		follow_task(node, e->value);
	node->dirty = node->desired.all_dirty = true; /* IPv6 of published ports depends on it */
}

static void repair_vxlan(struct node *node, const struct dump *l)
{
	struct mesh_err err = { 0 };
	if (dump_link(l, node->vxlan_ifindex))
		return;

	int rc = wire_node(&node->wire, node->config.vxlan_port, mtu_of_device(node), &err);
	if (rc < 0) {
		log_error("the vxlan device is gone and cannot be made again error=%s", mesh_err_text(&err, rc));
		node->observe_again = true;
		return;
	}

	log_warn("the vxlan device was gone, made again: other nodes are reached again after a restart of the daemon");
	node->vxlan_ifindex = rc;
	rc = node->driver->attach_vxlan(node, &err);
	node->dirty = true;
	if (rc)
		log_error("cannot attach to the vxlan device error=%s", mesh_err_text(&err, rc));
}

static void keep_table(struct tunnel_part *self, bool closed, struct pass *pass)
{
	struct mesh_err err = { 0 };
	if (self->checks_source && self->closed == closed)
		return;

	if (closed && !self->closed)
		log_info("this node has moved, its tunnel is closed until the leader knows that");
	int rc = source_check_apply(self->node, closed, &err);
	self->closed = closed;
	self->checks_source = !rc;
	if (rc)
		pass_retry(pass, mesh_err_text(&err, rc));
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct tunnel_part *self = arg;
	struct node *node = self->node;

	self->link_mtu = node->underlay_mtu;
	self->closed = source_check_stands(node, true);
	int rc = wire_node(&node->wire, node->config.vxlan_port, mtu_of_device(node), err);
	if (rc < 0)
		return rc;
	node->vxlan_ifindex = rc;
	return 0;
}

static void on_observe(void *arg, struct dump *l)
{
	struct tunnel_part *self = arg;
	struct node *node = self->node;

	repair_vxlan(node, l);
	VEC_EACH(&l->addrs, const struct kern_addr, a) {
		const struct kern_link *link = dump_link(l, a->ifindex);
		if (link && memcmp(&a->ip, &node->underlay, sizeof(node->underlay)) == 0)
			self->link_mtu = link->mtu;
	}
	follow_mtu(self);
}

/*
 * After a move nothing leaves in clear until the leader has heard of it, because the setting may have changed meanwhile.
 * A driver that encrypts sends past the table, and sees to that itself.
 */
static void before_plan(void *arg, struct pass *pass)
{
	struct tunnel_part *self = arg;
	struct node *node = self->node;
	if (node->desired.all_dirty)
		follow_mtu(self);

	keep_table(self, !node->driver->encrypts && (self->closed || node_has_moved(node)), pass);
}

/* The tunnel opens only when the routes follow the leader's setting, and those of an earlier run are gone. */
static void after_reports(void *arg, struct pass *pass)
{
	struct tunnel_part *self = arg;
	const struct node *node = self->node;
	if (self->closed && !node_has_moved(node) && node->nft_stands && node->swept)
		keep_table(self, false, pass);
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct tunnel_part *self = arg;
	if (!ruleset || !self->checks_source)
		return NULL;

	self->checks_source = source_check_stands(self->node, self->closed);
	return self->checks_source ? NULL : "the tunnel's table";
}

static void on_remove(void *arg)
{
	struct tunnel_part *self = arg;
	struct node *node = self->node;
	struct kern_links links = { 0 };
	struct VEC(int) doomed = { 0 };

	source_check_remove(node);
	int rc = kern_links(node->wire.k, &links);
	for (size_t i = 0; i < links.len && !rc; i++)
		if (wire_is_veth(&node->wire, &links.data[i]) ||
		    strcmp(links.data[i].name, node->wire.vxlan_name) == 0 ||
		    strcmp(links.data[i].name, node->wire.wireguard_name[0]) == 0 ||
		    strcmp(links.data[i].name, node->wire.wireguard_name[1]) == 0)
			vec_push(&doomed, links.data[i].ifindex);

	if (!rc)
		rc = kern_links_del(node->wire.k, doomed.data, doomed.len);
	if (rc)
		log_warn("cannot remove our devices error=%s", mesh_code_text(rc));
	vec_fini(&links);
	vec_fini(&doomed);
}

const struct part tunnel_part = {
	.size = sizeof(struct tunnel_part),
	.open = on_open,
	.observe = on_observe,
	.apply[BEFORE_PLAN] = before_plan,
	.apply[AFTER_REPORTS] = after_reports,
	.keep = on_keep,
	.remove = on_remove,
};
