/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Turns the nft driver's fast path on while the machine has no rules of others, and keeps its table and its device
 * (docs/internals/nft.md). The driver's own tables serve every packet without them, so a failure here only turns it off.
 */
#include "dataplane/parts/part.h"

#include <errno.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/parts/fastpath/flows.h"

#define PAUSE_MAX_NS (60 * NS_PER_SEC)

struct fastpath_part {
	struct node *node;
	struct mnl_socket *rtnl;
	struct compiler compiler;
	enum fast_level level;
	bool inherited; /* a killed daemon has left it on; it stays until the tasks are known */
	struct fast_table now;
	int ifindex; /* of the device; 0: there is none */
	struct fib *fib;
	struct hops routes;
	bool policies; /* routing rules or IPsec may overrule those */
	char failure[160];
	int64_t retry_at, pause_ns;
};

/* ---- the table and the device --------------------------------------------------------------------- */

static int run(struct fastpath_part *self, struct buf *text, struct mesh_err *err)
{
	return text->len ? compile_run(&self->compiler, self->node->nfnl, buf_str(text), err) : 0;
}

/* No chain can be made for a link that somebody has deleted. */
static void find_ifaces(const struct node *node, struct fast_ifaces *out)
{
	MAP_FOREACH(&node->tasks, e)
		LIST_EACH(&((const struct dp_task *)e->value)->nets, const struct dp_tnet, n)
			if (flows_are_fast(n) && if_nametoindex(n->wire.host_name))
				vec_push(out, ((struct fast_iface){ &n->wire, n->vni }));
}

/* Sets the peers of a that differ in b; or deletes those that b lacks. */
static int change_peers(struct fastpath_part *self, const struct map *a, const struct map *b, bool set,
                        struct mesh_err *err)
{
	MAP_FOREACH(a, e) {
		const struct fast_peer *p = e->value, *other = map_get(b, e->key);
		uint8_t mac[6];
		if (other && (!set || memcmp(p, other, sizeof(*p)) == 0))
			continue;
		dp_mac_of(&p->ip, mac);
		int rc = fdb_set(self->rtnl, self->ifindex, mac, set ? &p->remote : NULL);
		if (rc)
			return mesh_fail(err, rc, "the entry of %s for %s", self->node->wire.fast_name, e->key);
	}
	return 0;
}

static int remove_device(struct fastpath_part *self)
{
	struct wire *wire = &self->node->wire;
	struct kern_link link;
	self->ifindex = 0;
	if (kern_link_get(wire->k, wire->fast_name, &link) || !streq(link.kind, "vxlan"))
		return 0;
	return kern_links_del(wire->k, &link.ifindex, 1);
}

static int update(struct fastpath_part *self, const struct plan_ops *coming, struct mesh_err *err)
{
	struct node *node = self->node;
	struct fast_in in = { self->level, &node->wire, node->config.vxlan_port,
		              &node->have, coming,      self->policies ? NULL : &self->routes };
	struct fast_table want = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	if (self->level == FAST_OFF && !self->now.objects.count)
		return 0;

	find_ifaces(node, &in.ifaces);
	fast_build(&in, &self->now, &want);
	fast_change_text(&self->now, &want, &text);
	int rc = 0;
	if (self->level != FAST_OFF && in.ifaces.len && !self->ifindex)
		rc = wire_fast(&node->wire, self->rtnl, node->config.vxlan_port, &node->underlay, &self->ifindex, err);
	rc = rc ? rc : change_peers(self, &want.peers, &self->now.peers, true, err);
	rc = rc ? rc : run(self, &text, err);
	rc = rc ? rc : change_peers(self, &self->now.peers, &want.peers, false, err);

	vec_fini(&in.ifaces);
	fast_table_fini(&self->now);
	self->now = want;
	return rc;
}

/* Leaves only the counters of the table, whatever it has. */
static int reset_table(struct fastpath_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	struct nft_found found = { 0 };
	CLEAN_FREE char *name = xasprintf(FAST_TABLE, node->mark);
	CLEAN_BUF struct buf text = { 0 };

	fast_table_fini(&self->now);
	compiler_fini(&self->compiler);
	buf_printf(&text, "delete table netdev %s\n", name);
	if (self->level == FAST_OFF && nft_text_stands(node->nfnl, buf_str(&text)))
		return 0;

	if (node->driver->routes && nft_read_netdev_counters(node->nfnl, name, &found))
		log_warn("the counts of the fast path are lost");
	buf_clear(&text);
	fast_reset_text(node->mark, &found, &self->now, &text);
	nft_found_fini(&found);
	return run(self, &text, err);
}

static void dismantle(struct fastpath_part *self)
{
	struct mesh_err err = { 0 };
	int rc = reset_table(self, &err) ?: remove_device(self);
	if (rc)
		log_error("cannot turn the fast path off error=\"%s\"", mesh_err_text(&err, rc));
	self->level = FAST_OFF;
	self->inherited = false;
}

/* The second flows_track() is for the connections that have begun during the first. */
static void turn_off(struct fastpath_part *self)
{
	bool used = self->ifindex || self->inherited;
	int rc = used ? flows_track(self->node) : 0;
	dismantle(self);
	int again = used ? flows_track(self->node) : 0;
	if (rc || again)
		log_warn("a firewall may take open connections of tasks for new ones error=%s",
		         mesh_code_text(rc ?: again));
}

/* Rules note the translated connections that begin from the first step on, and conntrack has the older ones. */
static int turn_on(struct fastpath_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	CLEAN_VEC struct fast_ifaces ifaces = { 0 };
	CLEAN_VEC struct ct_flows plain = { 0 };
	CLEAN_MAP struct map commands = { 0 };
	CLEAN_BUF struct buf text = { 0 };

	self->level = FAST_LEARN;
	int rc = update(self, NULL, err);
	find_ifaces(node, &ifaces);
	if (!rc && ifaces.len && (rc = flows_sort(node, &ifaces, &self->now.peers, &commands, &plain)))
		return mesh_fail(err, rc, "listing the connections of conntrack");
	MAP_FOREACH(&commands, e)
		buf_puts(&text, e->key);
	rc = rc ? rc : run(self, &text, err);

	self->level = FAST_ON;
	rc = rc ? rc : update(self, NULL, err);
	/* Conntrack would not see these end, and keep them for days. */
	for (size_t i = 0; i < plain.len && !rc; i++)
		if (ct_forget(node->nfnl, &plain.data[i]))
			log_debug("a connection of the fast path stays in conntrack");
	return rc;
}

static void fail(struct fastpath_part *self, const char *why)
{
	if (!*self->failure)
		log_warn("the table of the fast path cannot be used reason=\"%s\"", why);
	snprintf(self->failure, sizeof(self->failure), "%s", why);
	self->pause_ns = MIN(2 * self->pause_ns + NS_PER_SEC, PAUSE_MAX_NS);
	self->retry_at = clock_mono_ns() + self->pause_ns;
	turn_off(self);
}

static void follow(struct fastpath_part *self, const struct plan_ops *coming)
{
	struct mesh_err err = { 0 };
	int rc = update(self, coming, &err);
	if (rc)
		fail(self, mesh_err_text(&err, rc));
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct fastpath_part *self = arg;

	self->compiler.ifindex = if_nametoindex;
	self->inherited = self->node->driver->routes && if_nametoindex(self->node->wire.fast_name);
	if (!self->inherited)
		dismantle(self);
	if (!self->node->driver->routes)
		return 0;
	self->rtnl = rtnl_open();
	return self->rtnl ? fib_open(&self->fib, err) : mesh_fail(err, -errno, "netlink socket");
}

static void find_policies(struct fastpath_part *self)
{
	bool now = fib_has_rules(self->fib) || fib_has_ipsec(self->fib);
	self->node->dirty |= self->level == FAST_ON && now != self->policies;
	self->policies = now;
}

static void on_observe(void *arg, struct dump *l)
{
	struct fastpath_part *self = arg;
	const struct kern_routes *all[] = { &l->routes, &l->local, &l->nowhere };
	struct hops routes = { 0 };
	if (!self->fib)
		return;

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		VEC_EACH(all[i], const struct kern_route, r)
			if (r->protocol != WIRE_PROTOCOL && routes.len <= HOPS_MAX)
				hops_add_route(&routes, r, dump_link(l, r->ifindex));
	self->node->dirty |= self->level == FAST_ON && !hops_equal(&routes, &self->routes);
	vec_fini(&self->routes);
	self->routes = routes;
	find_policies(self);
}

/* Rules note the ports of a new task or address before the driver translates a connection of theirs. */
static void before_tables(void *arg, struct pass *pass)
{
	struct fastpath_part *self = arg;
	struct node *node = self->node;

	if (self->inherited ? !node_tasks_missing(node) : self->level == FAST_ON && *node->foreign_rules)
		turn_off(self);
	node->fast = self->rtnl && !*node->foreign_rules;
	if (self->level == FAST_ON)
		follow(self, &pass->ops);
}

/* Without nft_stands, the driver's tables may translate other addresses than node->have says. */
static void after_tables(void *arg, struct pass *)
{
	struct fastpath_part *self = arg;
	if (self->node->nft_stands)
		follow(self, NULL);
	else if (self->level == FAST_ON)
		turn_off(self);
}

/* Routers cannot fragment IPv6, and only the stack passes their errors on to a task. */
static const char *obstacle(const struct fastpath_part *self)
{
	if (node_is_underlay6(self->node))
		return "the tunnels use IPv6";
	if (!self->node->nft_stands || self->inherited)
		return "the driver's tables are not loaded";
	return clock_mono_ns() < self->retry_at ? self->failure : NULL;
}

static void describe(const struct fastpath_part *self)
{
	struct node *node = self->node;
	char text[sizeof(node->host.fast_path)] = "on: the machine has no firewall rules";

	if (!node->fast)
		snprintf(text, sizeof(text), "off: %s", node->foreign_rules);
	else if (self->level != FAST_ON)
		snprintf(text, sizeof(text), "partly on: %s", obstacle(self) ?: self->failure);
	else if (node->desired.bans.lists.count)
		snprintf(text, sizeof(text), "partly on: packets of clients are checked for bans");
	else if (self->policies)
		snprintf(text, sizeof(text), "partly on: answers to clients follow routing rules or IPsec");
	if (streq(text, node->host.fast_path))
		return;

	memcpy(node->host.fast_path, text, sizeof(text));
	log_info("the nft driver's fast path has changed now=\"%s\"", text);
	if (node->host_reported)
		node_report_host(node);
}

static void after_reports(void *arg, struct pass *)
{
	struct fastpath_part *self = arg;
	struct mesh_err err = { 0 };
	if (!self->rtnl)
		return;

	int rc = self->node->fast && self->level == FAST_OFF && !obstacle(self) ? turn_on(self, &err) : 0;
	if (rc)
		fail(self, mesh_err_text(&err, rc));
	if (self->level == FAST_ON) {
		self->failure[0] = '\0';
		self->pause_ns = 0;
	}
	if (self->ifindex && !self->now.ifaces && remove_device(self))
		log_warn("cannot remove a link that no task needs link=%s", self->node->wire.fast_name);
	describe(self);
}

static bool table_stands(const struct fastpath_part *self)
{
	CLEAN_BUF struct buf text = { 0 };
	buf_printf(&text, "delete table netdev " FAST_TABLE "\n", self->node->mark);
	fast_change_text(&(struct fast_table){ 0 }, &self->now, &text);
	return nft_text_stands(self->node->nfnl, buf_str(&text));
}

static bool device_stands(const struct fastpath_part *self)
{
	struct wire *wire = &self->node->wire;
	struct kern_link link;
	return !self->ifindex ||
	       (kern_link_get(wire->k, wire->fast_name, &link) == 0 && link.up && link.ifindex == self->ifindex &&
	        fdb_count(self->rtnl, self->ifindex) >= (int)self->now.peers.count);
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct fastpath_part *self = arg;
	if (self->inherited || (ruleset ? table_stands(self) : device_stands(self)))
		return NULL;
	turn_off(self);
	return "the fast path";
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct fastpath_part *self = arg;
	if (self->fib && turn->second)
		find_policies(self);
	if (!self->retry_at || turn->now < self->retry_at)
		return;
	self->retry_at = 0;
	self->node->dirty = true;
}

static void on_remove(void *arg)
{
	struct fastpath_part *self = arg;
	CLEAN_FREE char *name = xasprintf(FAST_TABLE, self->node->mark);
	self->node->fast = false;
	dismantle(self);
	(void)nft_discard(self->node->nfnl, "netdev", name); /* it may be gone already */
}

/* Without a daemon nobody would notice a new firewall. */
static void on_close(void *arg)
{
	struct fastpath_part *self = arg;
	struct node *node = self->node;
	struct mesh_err err = { 0 };

	if (node->fast || self->inherited) {
		node->fast = false;
		turn_off(self);
		if (node->nft_stands && node->driver->commit(node, &err))
			log_warn("tunnel packets stay untracked error=\"%s\"", err.msg);
	}
	rtnl_close(self->rtnl);
	fib_close(self->fib);
	vec_fini(&self->routes);
	fast_table_fini(&self->now);
	compiler_fini(&self->compiler);
}

const struct part fastpath_part = {
	.size = sizeof(struct fastpath_part),
	.open = on_open,
	.observe = on_observe,
	.apply[BEFORE_TABLES] = before_tables,
	.apply[AFTER_TABLES] = after_tables,
	.apply[AFTER_REPORTS] = after_reports,
	.keep = on_keep,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
