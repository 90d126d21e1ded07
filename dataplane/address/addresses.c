/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/address/addresses.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/address/holder.h"
#include "dataplane/address/host_mode.h"
#include "dataplane/address/quiet.h"
#include "dataplane/dp_int.h"
#include "dataplane/nat/hello.h"
#include "dataplane/netlink/announced.h"
#include "dataplane/netlink/held.h"

/* Of this node and another. */
struct pair {
	struct bytes key; /* the other's, public */
	struct bytes secret;
	bool used;
};

struct dp_addresses {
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

/* ---- the machine --------------------------------------------------------------------------------- */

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
static void remove_others(const struct addresses_dump *l, const struct holder_addresses *want)
{
	char text[IP_ADDR_TEXT_MAX];
	for (size_t i = l->local->len; i-- > 0;) {
		const struct ip_addr *ip = &l->local->data[i].dst;
		int rc = 0;
		if (!held_is_route(&l->local->data[i]) || is_taken(want, ip))
			continue;
		for (size_t k = 0; k < l->held->len && !rc; k++)
			if (is_same(&l->held->data[k].ip, ip))
				rc = held_del(l->held->data[k].ifindex, ip);
		rc = rc ? rc : held_route_del(ip);
		if (rc)
			log_warn("cannot remove an address of the cluster address=%s error=%s",
			         ip_addr_format(ip, text), mesh_code_text(rc));
		else
			vec_remove(l->local, i);
	}
}

static void add_route(const struct dp *d, const struct addresses_dump *l, struct holder_address *x)
{
	const struct ip_addr *ip = &x->a.ip;
	if (!takes_packets(x) || route_index(l->local, ip) < l->local->len)
		return;
	int rc = held_route_add(ip, ip_addr_is_none(&x->site.via) ? &d->underlay : &x->site.via);
	struct kern_route r = {
		.ifindex = HELD_LOOPBACK, .dst = *ip, .prefix = ip_addr_is_v4(ip) ? 32 : 128, .local = true
	};
	if (rc)
		snprintf(x->problem, sizeof(x->problem), "no local route: %s", mesh_code_text(rc));
	else
		vec_push(l->local, r);
}

/* Without these settings every node would answer ARP. */
static void keep_quiet(const struct dp *d, const struct addresses_dump *l, struct holder_addresses *all)
{
	struct str_list links = { 0 };
	bool needed = false;
	for (size_t i = 0; i < all->len; i++)
		needed |= takes_packets(&all->data[i]) && ip_addr_is_v4(&all->data[i].a.ip);
	for (size_t i = 0; needed && i < l->links->len; i++)
		for (size_t u = 0; u < d->uplinks.len; u++)
			if (d->uplinks.data[u] == l->links->data[i].ifindex)
				strs_add(&links, l->links->data[i].name);
	int rc = quiet_apply(d->run_dir, &links);
	for (size_t i = 0; rc && i < all->len; i++)
		if (ip_addr_is_v4(&all->data[i].a.ip))
			snprintf(all->data[i].problem, sizeof(all->data[i].problem), "cannot set arp_ignore: %s",
			         mesh_code_text(rc));
	strs_clear(&links);
}

static void find_outside(const struct dp *d, struct ip_addrs *out)
{
	if (!underlay_is_behind_nat(&d->self))
		return;
	MAP_FOREACH(&d->desired.nodes, e) {
		struct ip_addr addr, name = node_name(e->value, &addr);
		if (!ip_addr_is_none(&name) && !underlay_is_behind_nat(&name))
			vec_push(out, addr);
	}
}

static void find_sites(const struct dp *d, const struct addresses_dump *l, struct holder_addresses *out)
{
	struct ip_addrs outside = { 0 };
	const struct site_in in = { l->links, l->addrs, l->routes, d->uplinks.data, d->uplinks.len, &outside };
	find_outside(d, &outside);
	MAP_FOREACH(&d->desired.addresses, e) {
		const struct dp_address *a = e->value;
		struct holder_address x = { .a = { .turn = a->turn, .checking = a->checking, .routed = a->routed } };
		if (!a->addr || ip_addr_parse(a->addr, &x.a.ip, NULL) || out->len == HEARTBEAT_ENTRIES)
			continue;
		memcpy(x.id, a->id, sizeof(x.id));
		x.site = site_of(&in, &x.a.ip);
		for (size_t i = 0; i < l->held->len; i++)
			if (is_same(&l->held->data[i].ip, &x.a.ip))
				x.held_on = l->held->data[i].ifindex;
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

void dp_addresses_observe(struct dp *d, const struct addresses_dump *l)
{
	struct holder_addresses seen = { 0 };
	bool left = false;
	for (size_t i = 0; i < l->local->len; i++)
		left |= held_is_route(&l->local->data[i]);
	if (!d->desired.whole || (!d->addresses && !d->desired.addresses.count && !left))
		return;
	if (!d->addresses)
		d->addresses = XNEW(struct dp_addresses);
	struct dp_addresses *a = d->addresses;
	find_sites(d, l, &seen);
	remove_others(l, &seen);
	keep_quiet(d, l, &seen);
	for (size_t i = 0; i < seen.len; i++)
		add_route(d, l, &seen.data[i]);
	a->due |= d->desired.addresses_dirty || !a->holder || !looks_same(&seen, &a->seen) ||
	          a->vxlan_ifindex != d->vxlan_ifindex;
	d->desired.addresses_dirty = false;
	d->dirty |= a->due;
	vec_fini(&a->seen);
	a->seen = seen;
}

/* ---- the holder's view --------------------------------------------------------------------------- */

static void pair_free(struct pair *p)
{
	bytes_set(&p->secret, NULL, 0);
	bytes_set(&p->key, NULL, 0);
	free(p);
}

/* A secret takes a fraction of a millisecond to derive. */
static const struct bytes *secret_with(struct dp *d, const struct dp_node *n)
{
	struct pair *p = map_get(&d->addresses->pairs, n->id.s);
	if (!p) {
		p = XNEW(struct pair);
		map_put(&d->addresses->pairs, n->id.s, p);
	}
	if (d->pair_secret && !bytes_equal(&p->key, &n->hello_key)) {
		bytes_set(&p->key, n->hello_key.p, n->hello_key.n);
		d->pair_secret(&d->hello_key, &n->hello_key, &p->secret);
	}
	p->used = true;
	return &p->secret;
}

static void put_peers(struct dp *d, struct holder_view *v)
{
	MAP_FOREACH(&d->desired.nodes, e) {
		const struct dp_node *n = e->value;
		struct contact_config c = { 0 };
		struct ip_addr name = node_name(n, &c.addr);
		const struct bytes *secret = ID_EQ(n->id, d->desired.self) ? NULL : secret_with(d, n);
		if (ip_addr_is_none(&name) || !secret || secret->n != sizeof(c.secret))
			continue;
		c.name = nat_number(&name);
		memcpy(c.secret, secret->p, sizeof(c.secret));
		vec_push(&v->contacts, c);
	}
	MAP_FOREACH(&d->addresses->pairs, e) {
		struct pair *p = e->value;
		if (p->used)
			p->used = false;
		else
			pair_free(map_del(&d->addresses->pairs, e->key));
	}
}

static struct holder_address address_for_view(const struct dp *d, const struct holder_address *seen)
{
	const struct dp_address *a = map_get(&d->desired.addresses, seen->id);
	struct holder_address x = *seen;
	bool on_link = x.site.kind == SITE_ON_LINK;
	x.a.able = !*x.problem && (x.a.routed ? on_link || x.site.kind == SITE_OFF_LINK
	                                      : on_link && x.site.carrier && x.site.ethernet);
	if (!x.a.routed)
		x.a.via = x.site.via;
	x.a.held = x.held_on && !x.a.checking;
	for (size_t i = 0; a && i < a->nodes.n; i++) {
		struct ip_addr addr, name = streq(a->nodes.v[i], d->desired.self.s)
		                                    ? d->self
		                                    : node_name(map_get(&d->desired.nodes, a->nodes.v[i]), &addr);
		if (!ip_addr_is_none(&name))
			vec_push(&x.a.nodes, nat_number(&name));
	}
	return x;
}

static bool yields(const struct dp_addresses *a, const struct ip_addr *ip)
{
	VEC_EACH(&a->places, const struct holder_place, p)
		if (is_same(&p->address, ip))
			return p->yields;
	return false;
}

/* The routes that a routing daemon announces for this node. */
static void announce_routes(struct dp *d)
{
	struct dp_addresses *a = d->addresses;
	struct ip_addrs served = { 0 };
	a->withdrawn = d->machine_stops;
	for (size_t i = 0; i < a->seen.len && !a->withdrawn; i++) {
		const struct holder_address *x = &a->seen.data[i];
		const struct dp_address *is = map_get(&d->desired.addresses, x->id);
		if (is && x->a.routed && takes_packets(x) && strs_has(&is->nodes, d->desired.self.s) &&
		    !yields(a, &x->a.ip))
			vec_push(&served, x->a.ip);
	}
	int rc = announced_set(&served);
	if (rc)
		log_error("cannot set the routes that a routing daemon announces table=%d error=%s", ANNOUNCED_TABLE,
		          mesh_code_text(rc));
	vec_fini(&served);
}

bool dp_addresses_prepare(struct dp *d)
{
	if (d->addresses)
		d->addresses->due |= d->desired.all_dirty || d->desired.secret_dirty;
	return d->desired.addresses_dirty && (d->addresses || d->desired.addresses.count);
}

static void tell_holder(struct dp *d)
{
	struct dp_addresses *a = d->addresses;
	if (d->resigns && !a->resigned) {
		holder_resign(a->holder);
		a->resigned = true;
	}
	if (d->proxy_unknown &&
	    desired_has_here(&d->desired, d->desired.self.s)) /* a proxy's endpoint has the id of its node */
		holder_proxy_fault(a->holder, DP_FAULT_PROXY_SILENT, DP_FAULT_PROXY_SILENT, true);
	else
		holder_proxy_fault(a->holder, d->proxy_fault, d->certain_fault, false);
}

void dp_addresses_pass(struct dp *d, struct str_list *problems)
{
	struct dp_addresses *a = d->addresses;
	struct holder_config c = { d->name, d->run_dir, nat_number(&d->self), d->wakefd };
	struct mesh_err err = { 0 };
	if (!a || !a->due)
		return;
	announce_routes(d);
	int rc = a->holder ? 0 : holder_start(&c, &a->holder, &err);
	if (rc) {
		CLEAN_FREE char *text = xasprintf("cannot hold addresses of the cluster: %s", mesh_err_text(&err, rc));
		strs_add(problems, text);
		return;
	}
	struct holder_view *v = XNEW(struct holder_view);
	v->tunnel = (struct prober_config){ d->underlay, d->self, d->vxlan_port, d->vxlan_ifindex, .messages = true };
	put_peers(d, v);
	for (size_t i = 0; i < a->seen.len; i++)
		vec_push(&v->addresses, address_for_view(d, &a->seen.data[i]));
	tell_holder(d); /* before it knows an address that it could take */
	holder_set(a->holder, v);
	a->vxlan_ifindex = d->vxlan_ifindex;
	a->due = false;
}

/* ---- the holder's news --------------------------------------------------------------------------- */

static void follow_host_mode(struct dp *d, bool changed)
{
	struct dp_addresses *a = d->addresses;
	int64_t now = clock_mono_ns();
	bool left = false;
	for (size_t i = 0; i < d->host.addresses.n; i++) {
		int state = d->host.addresses.v[i].state; /* a problem hides DP_ADDRESS_PASSING */
		left |= state != DP_ADDRESS_HELD && state != DP_ADDRESS_STANDBY;
	}
	if (changed)
		host_mode_moved(&a->host_mode, now);
	holder_tasks_done(a->holder, left && !host_mode_has_connections(&a->host_mode, d, now));
}

bool dp_addresses_step(struct dp *d)
{
	struct dp_addresses *a = d->addresses;
	struct election_redirects redirects = { 0 };
	if (!a || !a->holder)
		return false;
	tell_holder(d);
	bool changed = holder_news(a->holder, &d->host.addresses, &redirects);
	for (size_t i = 0; i < redirects.len; i++) {
		const struct election_redirect *r = &redirects.data[i];
		const struct ip_addr from = nat_addr(r->from), to = nat_addr(r->to);
		d->drv->redirect(d, &r->address, &from, is_same(&to, &d->self) ? NULL : &to);
	}
	vec_fini(&redirects);
	follow_host_mode(d, changed);
	bool moved = holder_places(a->holder, &a->places);
	if ((moved && !a->due) || (d->machine_stops && !a->withdrawn))
		announce_routes(d);
	if (moved && dp_addresses_have_senders(d))
		d->dirty = true;
	return changed;
}

bool dp_addresses_have_senders(const struct dp *d)
{
	MAP_FOREACH(&d->desired.addresses, e)
		if (((const struct dp_address *)e->value)->senders.n)
			return true;
	return false;
}

bool dp_addresses_holder(const struct dp *d, const struct ip_addr *address, struct ip_addr *node)
{
	*node = (struct ip_addr){ 0 };
	for (size_t i = 0; d->addresses && i < d->addresses->places.len; i++) {
		const struct holder_place *p = &d->addresses->places.data[i];
		if (is_same(&p->address, address)) {
			*node = p->node;
			return p->here;
		}
	}
	return false;
}

void dp_addresses_resign(struct dp *d, bool machine_stops)
{
	const uint64_t one = 1;
	d->resigns = true;
	if (machine_stops)
		d->machine_stops = true;
	(void)!write(d->wakefd, &one, sizeof(one)); /* a full counter wakes as well */
}

void dp_addresses_proxy_fault(struct dp *d, enum dp_fault fault, bool certain, bool unknown)
{
	const uint64_t one = 1;
	d->proxy_fault = fault;
	d->proxy_unknown = unknown;
	d->certain_fault = certain || !fault ? fault : DP_FAULT_PROXY_PROBLEM;
	(void)!write(d->wakefd, &one, sizeof(one)); /* a full counter wakes as well */
}

/* ---- the end ------------------------------------------------------------------------------------- */

void dp_addresses_close(struct dp *d)
{
	struct dp_addresses *a = TAKE(d->addresses);
	if (!a)
		return;
	holder_stop(a->holder);
	MAP_FOREACH(&a->pairs, e)
		pair_free(e->value);
	map_fini(&a->pairs);
	vec_fini(&a->host_mode.open);
	vec_fini(&a->places);
	vec_fini(&a->seen);
	free(a);
}

void dp_addresses_remove(struct dp *d)
{
	struct kern_addrs addrs = { 0 }, held = { 0 };
	struct kern_routes local = { 0 };
	if (d->addresses && d->addresses->holder)
		holder_quit(d->addresses->holder);
	dp_addresses_close(d);
	int rc = kern_addrs(d->wire.k, &addrs);
	rc = rc ? rc : kern_routes_with_local(d->wire.k, &local);
	held_split(&local, &addrs, &held);
	remove_others(&(struct addresses_dump){ .held = &held, .local = &local }, &(struct holder_addresses){ 0 });
	rc = rc ? rc : quiet_apply(d->run_dir, &(struct str_list){ 0 });
	rc = rc ? rc : announced_set(&(struct ip_addrs){ 0 });
	if (rc)
		log_warn("cannot remove the addresses of the cluster error=%s", mesh_code_text(rc));
	holder_remove(d->name, d->run_dir);
	vec_fini(&addrs);
	vec_fini(&held);
	vec_fini(&local);
}
