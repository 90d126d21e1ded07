/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Keeps the subnets of this node's own networks apart from those of dockerd and others. They give a new network a
 * range in which the machine has no route, so each of ours has one, to its first address.
 */
#include "dataplane/parts/part.h"

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/node/peer.h"
#include "dataplane/plan/local.h"

#define LO_IFINDEX 1
#define CLAIM_METRIC 1077 /* the stand-in of the part "firewall" has the same address, and comes first */

/* The file says that another program has taken the usual subnet. After a reboot, that program may start after meshd. */
static char *record_path(const struct node *node)
{
	return xasprintf("%s/subnet.taken", node->config.state_dir);
}

static bool move_local(struct node *node, const struct kern_routes *routes)
{
	struct ip_addr was = node->local.subnet;
	char ip[IP_ADDR_TEXT_MAX];
	struct kern_routes telling = { 0 };

	/* The nft driver routes the addresses of ended tasks to the tunnel device. */
	VEC_EACH(routes, const struct kern_route, r)
		if (r->protocol != WIRE_PROTOCOL || r->ifindex != node->vxlan_ifindex)
			vec_push(&telling, *r);

	local_choose(&telling, WIRE_PROTOCOL, &node->local);
	vec_fini(&telling);
	if (memcmp(&was, &node->local.subnet, sizeof(was)) == 0)
		return false;

	log_info("somebody else has the usual addresses of tasks on no network, they get others subnet=%s/%u",
	         ip_addr_format(&node->local.subnet, ip), node->local.prefix);
	return true;
}

static void record(const struct node *node)
{
	CLEAN_FREE char *path = record_path(node);
	struct mesh_err err = { 0 };
	if (fs_write(path, "", 0, 0600, FS_CACHED, &err))
		log_warn("cannot record that the subnet is taken error=%s", err.msg);
}

static int choose(struct node *node)
{
	CLEAN_FREE char *path = record_path(node);
	struct kern_routes routes = { 0 };

	int rc = kern_routes(node->wire.k, &routes);
	if (access(path, F_OK) == 0)
		vec_push(&routes, ((struct kern_route){ .dst = node->local.subnet, .prefix = node->local.prefix }));
	if (!rc && move_local(node, &routes))
		record(node);
	vec_fini(&routes);
	return rc;
}

static bool has_local_task(const struct node *node)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (ID_EMPTY(t->nets.v[i].network))
				return true;
	}
	return false;
}

/* Moves the local subnet away from a route of others, unless tasks have addresses there. */
static void follow(struct node *node, const struct kern_routes *routes)
{
	bool taken = local_is_taken(routes, WIRE_PROTOCOL, &node->local);
	if (taken && !node->subnet_taken)
		record(node);
	if (taken && !has_local_task(node) && move_local(node, routes)) {
		node->desired.all_dirty = true;
		node->dirty |= node->passes > 0;
		taken = false;
	}
	node->subnet_taken = taken;
}

static void set_claims(struct node *node, const struct kern_routes *routes, const struct ip_addrs *want, bool complete)
{
	struct kern_route claim = { LO_IFINDEX, .prefix = 32, .protocol = WIRE_PROTOCOL, .metric = CLAIM_METRIC };
	struct ip_addrs have = { 0 };
	bool failed = false;

	VEC_EACH(routes, const struct kern_route, r) {
		if (r->ifindex != LO_IFINDEX || r->protocol != WIRE_PROTOCOL || !ip_addr_is_v4(&r->dst))
			continue;
		claim.dst = r->dst;
		vec_push(&have, r->dst);
		failed |= complete && !ip_addrs_have(want, &r->dst) && kern_route_del(node->wire.k, &claim);
	}

	VEC_EACH(want, const struct ip_addr, ip) {
		claim.dst = *ip;
		failed |= !ip_addrs_have(&have, ip) && kern_route_set(node->wire.k, &claim);
	}

	if (failed)
		log_debug("cannot change the routes that claim our subnets");
	vec_fini(&have);
}

static void claim_all(struct node *node)
{
	struct kern_routes routes = { 0 };
	struct peer_nets nets = { 0 };
	struct ip_addrs want = { 0 };

	peer_nets(node, &nets);
	for (size_t i = 0; i < nets.len; i++)
		if (nets.data[i]->vni > VNI_MAX)
			vec_push(&want, nets.data[i]->subnet);
	if (kern_routes(node->wire.k, &routes) == 0) {
		follow(node, &routes);
		vec_push(&want, node->local.subnet);
		set_claims(node, &routes, &want, node->attach_done);
	}
	vec_fini(&routes);
	vec_fini(&nets);
	vec_fini(&want);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct node *node = arg;
	int rc = local_parse(node->config.local_subnet, &node->local, err);
	return rc ? rc : choose(node);
}

static void on_observe(void *arg, struct dump *l)
{
	follow(arg, &l->routes);
}

static const char *on_keep(void *arg, bool ruleset)
{
	if (!ruleset)
		claim_all(arg);
	return NULL;
}

static void on_remove(void *arg)
{
	struct node *node = arg;
	CLEAN_FREE char *path = record_path(node);
	struct kern_routes routes = { 0 };
	(void)kern_routes(node->wire.k, &routes); /* what was read is removed */
	set_claims(node, &routes, &(struct ip_addrs){ 0 }, true);
	vec_fini(&routes);
	(void)unlink(path); /* may not be there */
}

const struct part subnets_part = {
	.open = on_open,
	.observe = on_observe,
	.keep = on_keep,
	.remove = on_remove,
};
