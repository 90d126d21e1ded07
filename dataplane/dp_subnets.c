/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/dp_subnets.h"

#include "base/fs.h"
#include "base/log.h"
#include "dataplane/plan/local.h"

#define LO_IFINDEX 1
#define CLAIM_METRIC 1077 /* the stand-in of dp_firewall.c has the same address, and comes first */

/* The file says that another program has taken the usual subnet. After a reboot, that program may start after meshd. */
static char *record_path(const struct dp *d)
{
	return xasprintf("%s/subnet.taken", d->state_dir);
}

static bool move_local(struct dp *d, const struct kern_routes *routes)
{
	struct ip_addr was = d->local.subnet;
	char ip[IP_ADDR_TEXT_MAX];
	struct kern_routes telling = { 0 };
	/* The nft driver routes the addresses of ended tasks to the tunnel device. */
	VEC_EACH(routes, const struct kern_route, r)
		if (r->protocol != WIRE_PROTOCOL || r->ifindex != d->vxlan_ifindex)
			vec_push(&telling, *r);
	local_choose(&telling, WIRE_PROTOCOL, &d->local);
	vec_fini(&telling);
	if (memcmp(&was, &d->local.subnet, sizeof(was)) == 0)
		return false;
	log_info("somebody else has the usual addresses of tasks on no network, they get others subnet=%s/%u",
	         ip_addr_format(&d->local.subnet, ip), d->local.prefix);
	return true;
}

static void record(const struct dp *d)
{
	CLEAN_FREE char *path = record_path(d);
	struct mesh_err err = { 0 };
	if (fs_write(path, "", 0, 0600, FS_CACHED, &err))
		log_warn("cannot record that the subnet is taken error=%s", err.msg);
}

int dp_subnets_choose(struct dp *d)
{
	CLEAN_FREE char *path = record_path(d);
	struct kern_routes routes = { 0 };
	int rc = kern_routes(d->wire.k, &routes);
	if (access(path, F_OK) == 0)
		vec_push(&routes, ((struct kern_route){ .dst = d->local.subnet, .prefix = d->local.prefix }));
	if (!rc && move_local(d, &routes))
		record(d);
	vec_fini(&routes);
	return rc;
}

static bool has_local_task(const struct dp *d)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (ID_EMPTY(t->nets.v[i].network))
				return true;
	}
	return false;
}

void dp_subnets_follow(struct dp *d, const struct kern_routes *routes)
{
	bool taken = local_is_taken(routes, WIRE_PROTOCOL, &d->local);
	if (taken && !d->subnet_taken)
		record(d);
	if (taken && !has_local_task(d) && move_local(d, routes)) {
		d->desired.all_dirty = true;
		d->dirty |= d->passes > 0;
		dp_firewall_rerouted(d);
		taken = false;
	}
	d->subnet_taken = taken;
}

static void set_claims(struct dp *d, const struct kern_routes *routes, const struct ip_addrs *want, bool complete)
{
	struct kern_route claim = { LO_IFINDEX, .prefix = 32, .protocol = WIRE_PROTOCOL, .metric = CLAIM_METRIC };
	struct ip_addrs have = { 0 };
	bool failed = false;
	VEC_EACH(routes, const struct kern_route, r) {
		if (r->ifindex != LO_IFINDEX || r->protocol != WIRE_PROTOCOL || !ip_addr_is_v4(&r->dst))
			continue;
		claim.dst = r->dst;
		vec_push(&have, r->dst);
		failed |= complete && !ip_addrs_have(want, &r->dst) && kern_route_del(d->wire.k, &claim);
	}
	VEC_EACH(want, const struct ip_addr, ip) {
		claim.dst = *ip;
		failed |= !ip_addrs_have(&have, ip) && kern_route_set(d->wire.k, &claim);
	}
	if (failed)
		log_debug("cannot change the routes that claim our subnets");
	vec_fini(&have);
}

void dp_subnets_claim(struct dp *d)
{
	struct kern_routes routes = { 0 };
	struct dp_nets nets = { 0 };
	struct ip_addrs want = { 0 };
	dp_nets(d, &nets);
	for (size_t i = 0; i < nets.len; i++)
		if (nets.data[i]->vni > VNI_MAX)
			vec_push(&want, nets.data[i]->subnet);
	if (kern_routes(d->wire.k, &routes) == 0) {
		dp_subnets_follow(d, &routes);
		vec_push(&want, d->local.subnet);
		set_claims(d, &routes, &want, d->attach_done);
	}
	vec_fini(&routes);
	vec_fini(&nets);
	vec_fini(&want);
}

void dp_subnets_release(struct dp *d)
{
	CLEAN_FREE char *path = record_path(d);
	struct kern_routes routes = { 0 };
	(void)!kern_routes(d->wire.k, &routes); /* what was read is removed */
	set_claims(d, &routes, &(struct ip_addrs){ 0 }, true);
	vec_fini(&routes);
	(void)unlink(path); /* may not be there */
}
