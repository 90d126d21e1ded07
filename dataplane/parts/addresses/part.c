/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/part.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/netlink/announced.h"
#include "dataplane/netlink/held.h"
#include "dataplane/parts/addresses/holder.h"
#include "dataplane/parts/addresses/host_mode.h"
#include "dataplane/parts/addresses/quiet.h"
#include "dataplane/parts/nat/hello.h"

/* Of this node and another. */
struct pair {
	struct bytes key; /* the other's, public */
	struct bytes secret;
	bool used;
};

struct addresses_part {
	struct node *node;
	bool used;                                         /* the cluster has had an address */
	atomic_bool resigns, machine_stops, proxy_unknown; /* other threads set these five */
	atomic_int proxy_fault, certain_fault;
	struct holder *holder;
	struct holder_addresses seen; /* at the last look; without nodes */
	struct map pairs;             /* node id -> struct pair */
	bool due;                     /* the holder needs a new view */
	int vxlan_ifindex;            /* in its view */
	bool resigned, withdrawn;     /* as the holder and the routing daemon were told */
	struct host_mode host_mode;
	struct holder_places places;
};

static bool is_same(const struct ip_addr *a, const struct ip_addr *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

static struct ip_addr node_name(const struct dp_node *n, struct ip_addr *addr)
{
	struct ip_addr name = { 0 };
	return n && n->addr && !underlay_parse(n->addr, &name, addr) ? name : (struct ip_addr){ 0 };
}

/* ---- the machine ---------------------------------------------------------------------------------- */

static size_t route_index(const struct kern_routes *local, const struct ip_addr *ip)
{
	size_t i = 0;
	while (i < local->len && !(held_is_route(&local->data[i]) && is_same(&local->data[i].dst, ip)))
		i++;
	return i;
}

static bool takes_packets(const struct holder_address *x)
{
	return !x->a.checking && !*x->problem && (x->site.kind == SITE_ON_LINK || x->site.kind == SITE_OFF_LINK);
}

static bool is_taken(const struct holder_addresses *all, const struct ip_addr *ip)
{
	for (size_t i = 0; i < all->len; i++)
		if (is_same(&all->data[i].a.ip, ip))
			return takes_packets(&all->data[i]);
	return false;
}

/* The route is what marks an address as ours, so it goes last. */
static void remove_others(struct dump *l, const struct holder_addresses *want)
{
	char text[IP_ADDR_TEXT_MAX];
	for (size_t i = l->local.len; i-- > 0;) {
		const struct ip_addr *ip = &l->local.data[i].dst;
		int rc = 0;
		if (!held_is_route(&l->local.data[i]) || is_taken(want, ip))
			continue;
		for (size_t k = 0; k < l->held.len && !rc; k++)
			if (is_same(&l->held.data[k].ip, ip))
				rc = held_del(l->held.data[k].ifindex, ip);
		rc = rc ? rc : held_route_del(ip);
		if (rc)
			log_warn("cannot remove an address of the cluster address=%s error=%s",
			         ip_addr_format(ip, text), mesh_code_text(rc));
		else
			vec_remove(&l->local, i);
	}
}

static void add_route(const struct node *node, struct dump *l, struct holder_address *x)
{
	const struct ip_addr *ip = &x->a.ip;
	if (!takes_packets(x) || route_index(&l->local, ip) < l->local.len)
		return;

	int rc = held_route_add(ip, ip_addr_is_none(&x->site.via) ? &node->underlay : &x->site.via);
	struct kern_route r = {
		.ifindex = HELD_LOOPBACK, .dst = *ip, .prefix = ip_addr_is_v4(ip) ? 32 : 128, .local = true
	};
	if (rc)
		snprintf(x->problem, sizeof(x->problem), "no local route: %s", mesh_code_text(rc));
	else
		vec_push(&l->local, r);
}

/* Without these settings every node would answer ARP. */
static void keep_quiet(const struct node *node, struct dump *l, struct holder_addresses *all)
{
	struct str_list links = { 0 };
	bool needed = false;

	for (size_t i = 0; i < all->len; i++)
		needed |= takes_packets(&all->data[i]) && ip_addr_is_v4(&all->data[i].a.ip);
	for (size_t i = 0; needed && i < l->links.len; i++)
		for (size_t u = 0; u < node->uplinks.len; u++)
			if (node->uplinks.data[u] == l->links.data[i].ifindex)
				strs_add(&links, l->links.data[i].name);

	int rc = quiet_apply(node->config.run_dir, &links);
	for (size_t i = 0; rc && i < all->len; i++)
		if (ip_addr_is_v4(&all->data[i].a.ip))
			snprintf(all->data[i].problem, sizeof(all->data[i].problem), "cannot set arp_ignore: %s",
			         mesh_code_text(rc));
	strs_clear(&links);
}

static void find_outside(const struct node *node, struct ip_addrs *out)
{
	if (!underlay_is_behind_nat(&node->self))
		return;
	MAP_FOREACH(&node->desired.nodes, e) {
		struct ip_addr addr, name = node_name(e->value, &addr);
		if (!ip_addr_is_none(&name) && !underlay_is_behind_nat(&name))
			vec_push(out, addr);
	}
}

static void find_sites(const struct node *node, struct dump *l, struct holder_addresses *out)
{
	struct ip_addrs outside = { 0 };
	const struct site_in in = { &l->links, &l->addrs, &l->routes, node->uplinks.data, node->uplinks.len, &outside };

	find_outside(node, &outside);
	MAP_FOREACH(&node->desired.addresses, e) {
		const struct dp_address *a = e->value;
		struct holder_address x = { .a = { .turn = a->turn, .checking = a->checking, .routed = a->routed } };
		if (!a->addr || ip_addr_parse(a->addr, &x.a.ip, NULL) || out->len == HEARTBEAT_ENTRIES)
			continue;
		memcpy(x.id, a->id, sizeof(x.id));
		x.site = site_of(&in, &x.a.ip);
		for (size_t i = 0; i < l->held.len; i++)
			if (is_same(&l->held.data[i].ip, &x.a.ip))
				x.held_on = l->held.data[i].ifindex;
		vec_push(out, x);
	}
	vec_fini(&outside);
}

static bool looks_same(const struct holder_addresses *a, const struct holder_addresses *b)
{
	for (size_t i = 0; i < a->len && i < b->len; i++)
		if (memcmp(&a->data[i].site, &b->data[i].site, sizeof(struct site)) != 0 ||
		    a->data[i].held_on != b->data[i].held_on || !streq(a->data[i].problem, b->data[i].problem))
			return false;
	return a->len == b->len;
}

static void follow_machine(struct addresses_part *self, struct dump *l)
{
	struct node *node = self->node;
	struct holder_addresses seen = { 0 };
	bool left = false;

	for (size_t i = 0; i < l->local.len; i++)
		left |= held_is_route(&l->local.data[i]);
	if (!node->desired.whole || (!self->used && !node->desired.addresses.count && !left))
		return;

	self->used = true;
	find_sites(node, l, &seen);
	remove_others(l, &seen);
	keep_quiet(node, l, &seen);
	for (size_t i = 0; i < seen.len; i++)
		add_route(node, l, &seen.data[i]);
	self->due |= node->desired.addresses_dirty || !self->holder || !looks_same(&seen, &self->seen) ||
	             self->vxlan_ifindex != node->vxlan_ifindex;
	node->desired.addresses_dirty = false;
	node->dirty |= self->due;
	vec_fini(&self->seen);
	self->seen = seen;
}

/* ---- the holder's view ---------------------------------------------------------------------------- */

static void pair_free(struct pair *p)
{
	bytes_set(&p->secret, NULL, 0);
	bytes_set(&p->key, NULL, 0);
	free(p);
}

/* A secret takes a fraction of a millisecond to derive. */
static const struct bytes *secret_with(struct addresses_part *self, const struct dp_node *n)
{
	struct node *node = self->node;
	struct pair *p = map_get(&self->pairs, n->id.s);

	if (!p) {
		p = XNEW(struct pair);
		map_put(&self->pairs, n->id.s, p);
	}
	if (node->config.pair_secret && !bytes_equal(&p->key, &n->hello_key)) {
		bytes_set(&p->key, n->hello_key.p, n->hello_key.n);
		node->config.pair_secret(&node->config.hello_key, &n->hello_key, &p->secret);
	}
	p->used = true;
	return &p->secret;
}

static void put_peers(struct addresses_part *self, struct holder_view *v)
{
	MAP_FOREACH(&self->node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		struct contact_config c = { 0 };
		struct ip_addr name = node_name(n, &c.addr);
		const struct bytes *secret = ID_EQ(n->id, self->node->desired.self) ? NULL : secret_with(self, n);
		if (ip_addr_is_none(&name) || !secret || secret->n != sizeof(c.secret))
			continue;
		c.name = nat_number(&name);
		memcpy(c.secret, secret->p, sizeof(c.secret));
		vec_push(&v->contacts, c);
	}

	MAP_FOREACH(&self->pairs, e) {
		struct pair *p = e->value;
		if (p->used)
			p->used = false;
		else
			pair_free(map_del(&self->pairs, e->key));
	}
}

static struct holder_address address_for_view(const struct node *node, const struct holder_address *seen)
{
	const struct dp_address *a = map_get(&node->desired.addresses, seen->id);
	struct holder_address x = *seen;
	bool on_link = x.site.kind == SITE_ON_LINK;

	x.a.able = !*x.problem && (x.a.routed ? on_link || x.site.kind == SITE_OFF_LINK
	                                      : on_link && x.site.carrier && x.site.ethernet);
	if (!x.a.routed)
		x.a.via = x.site.via;
	x.a.held = x.held_on && !x.a.checking;
	for (size_t i = 0; a && i < a->nodes.n; i++) {
		struct ip_addr addr, name = streq(a->nodes.v[i], node->desired.self.s)
		                                    ? node->self
		                                    : node_name(map_get(&node->desired.nodes, a->nodes.v[i]), &addr);
		if (!ip_addr_is_none(&name))
			vec_push(&x.a.nodes, nat_number(&name));
	}
	return x;
}

static bool yields(const struct addresses_part *a, const struct ip_addr *ip)
{
	VEC_EACH(&a->places, const struct holder_place, p)
		if (is_same(&p->address, ip))
			return p->yields;
	return false;
}

/* The routes that a routing daemon announces for this node. */
static void announce_routes(struct addresses_part *self)
{
	struct ip_addrs served = { 0 };
	self->withdrawn = self->machine_stops;
	for (size_t i = 0; i < self->seen.len && !self->withdrawn; i++) {
		const struct holder_address *x = &self->seen.data[i];
		const struct dp_address *is = map_get(&self->node->desired.addresses, x->id);
		if (is && x->a.routed && takes_packets(x) && strs_has(&is->nodes, self->node->desired.self.s) &&
		    !yields(self, &x->a.ip))
			vec_push(&served, x->a.ip);
	}

	int rc = announced_set(&served);
	if (rc)
		log_error("cannot set the routes that a routing daemon announces table=%d error=%s", ANNOUNCED_TABLE,
		          mesh_code_text(rc));
	vec_fini(&served);
}

bool addresses_need_look(const struct addresses_part *self)
{
	return self->node->desired.addresses_dirty && (self->used || self->node->desired.addresses.count);
}

static void tell_holder(struct addresses_part *self)
{
	if (self->resigns && !self->resigned) {
		holder_resign(self->holder);
		self->resigned = true;
	}
	if (self->proxy_unknown &&
	    desired_has_here(&self->node->desired,
	                     self->node->desired.self.s)) /* a proxy's endpoint has the id of its node */
		holder_proxy_fault(self->holder, DP_FAULT_PROXY_SILENT, DP_FAULT_PROXY_SILENT, true);
	else
		holder_proxy_fault(self->holder, self->proxy_fault, self->certain_fault, false);
}

static void update_view(struct addresses_part *self, struct str_list *problems)
{
	struct node *node = self->node;
	struct holder_config c = { node->mark, node->config.run_dir, nat_number(&node->self), node->wakefd };
	struct mesh_err err = { 0 };
	if (!self->due)
		return;

	announce_routes(self);
	int rc = self->holder ? 0 : holder_start(&c, &self->holder, &err);
	if (rc) {
		strs_addf(problems, "cannot hold addresses of the cluster: %s", mesh_err_text(&err, rc));
		return;
	}

	struct holder_view *v = XNEW(struct holder_view);
	v->tunnel = (struct prober_config){ node->underlay, node->self, node->config.vxlan_port, node->vxlan_ifindex,
		                            .messages = true };
	put_peers(self, v);
	for (size_t i = 0; i < self->seen.len; i++)
		vec_push(&v->addresses, address_for_view(node, &self->seen.data[i]));
	tell_holder(self); /* before it knows an address that it could take */
	holder_set(self->holder, v);
	self->vxlan_ifindex = node->vxlan_ifindex;
	self->due = false;
}

/* ---- the holder's news ---------------------------------------------------------------------------- */

static void follow_host_mode(struct addresses_part *self, bool changed)
{
	struct node *node = self->node;
	int64_t now = clock_mono_ns();
	bool left = false;

	for (size_t i = 0; i < node->host.addresses.n; i++) {
		int state = node->host.addresses.v[i].state; /* a problem hides DP_ADDRESS_PASSING */
		left |= state != DP_ADDRESS_HELD && state != DP_ADDRESS_STANDBY;
	}

	if (changed)
		host_mode_moved(&self->host_mode, now);
	holder_tasks_done(self->holder, left && !host_mode_has_connections(&self->host_mode, node, now));
}

/* Returns whether node->host has changed. */
static bool take_news(struct addresses_part *self)
{
	struct node *node = self->node;
	struct election_redirects redirects = { 0 };

	tell_holder(self);
	bool changed = holder_news(self->holder, &node->host.addresses, &redirects);
	for (size_t i = 0; i < redirects.len; i++) {
		const struct election_redirect *r = &redirects.data[i];
		const struct ip_addr from = nat_addr(r->from), to = nat_addr(r->to);
		node->driver->redirect(node, &r->address, &from, is_same(&to, &node->self) ? NULL : &to);
	}
	vec_fini(&redirects);
	follow_host_mode(self, changed);
	bool moved = holder_places(self->holder, &self->places);
	if ((moved && !self->due) || (self->machine_stops && !self->withdrawn))
		announce_routes(self);
	if (moved && node_has_senders(node))
		node->dirty = true;
	return changed;
}

bool addresses_holder(const struct addresses_part *self, const struct ip_addr *address, struct ip_addr *end)
{
	*end = (struct ip_addr){ 0 };
	for (size_t i = 0; i < self->places.len; i++) {
		const struct holder_place *p = &self->places.data[i];
		if (is_same(&p->address, address)) {
			*end = p->node;
			return p->here;
		}
	}
	return false;
}

void addresses_resign(struct addresses_part *self, bool machine_stops)
{
	self->resigns = true;
	if (machine_stops)
		self->machine_stops = true;
	node_wake(self->node);
}

void addresses_proxy_fault(struct addresses_part *self, enum dp_fault fault, bool certain, bool unknown)
{
	self->proxy_fault = fault;
	self->proxy_unknown = unknown;
	self->certain_fault = certain || !fault ? fault : DP_FAULT_PROXY_PROBLEM;
	node_wake(self->node);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static void on_observe(void *arg, struct dump *l)
{
	follow_machine(arg, l);
}

static void on_before_plan(void *arg, struct pass *)
{
	struct addresses_part *self = arg;
	struct node *node = self->node;
	self->due |= self->used && (node->desired.all_dirty || node->desired.secret_dirty);
}

static void on_after_tables(void *arg, struct pass *pass)
{
	update_view(arg, &pass->problems);
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct addresses_part *self = arg;
	if (!ruleset || self->used)
		return NULL;
	bool found = node_discard_table(self->node, "ip", "_addr");
	found |= node_discard_table(self->node, "ip6", "_addr");
	return found ? "unused tables" : NULL;
}

static void on_poll(void *arg, const struct turn *)
{
	struct addresses_part *self = arg;
	if (self->holder && take_news(self))
		node_report_host(self->node);
}

static void on_remove(void *arg)
{
	struct addresses_part *self = arg;
	struct node *node = self->node;
	struct dump l = { 0 };

	if (self->holder) {
		holder_quit(self->holder);
		holder_stop(TAKE(self->holder));
	}

	int rc = dump_read(node->wire.k, &l);
	remove_others(&l, &(struct holder_addresses){ 0 });
	dump_fini(&l);
	rc = rc ? rc : quiet_apply(node->config.run_dir, &(struct str_list){ 0 });
	rc = rc ? rc : announced_set(&(struct ip_addrs){ 0 });
	if (rc)
		log_warn("cannot remove the addresses of the cluster error=%s", mesh_code_text(rc));
	holder_remove(node->mark, node->config.run_dir);
}

static void on_close(void *arg)
{
	struct addresses_part *self = arg;
	holder_stop(self->holder);
	MAP_FOREACH(&self->pairs, e)
		pair_free(e->value);
	map_fini(&self->pairs);
	vec_fini(&self->host_mode.open);
	vec_fini(&self->places);
	vec_fini(&self->seen);
}

const struct part addresses_part = {
	.size = sizeof(struct addresses_part),
	.observe = on_observe,
	.apply[BEFORE_PLAN] = on_before_plan,
	.apply[AFTER_TABLES] = on_after_tables,
	.keep = on_keep,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
