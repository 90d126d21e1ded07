/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/egress/egress.h"

#include "base/log.h"
#include "bpf/abi.h"
#include "dataplane/dp_int.h"
#include "dataplane/egress/plan.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nft/compare.h"
#include "dataplane/nft/compile.h"

/* What is in force. */
struct egress {
	struct egress_view view;
	char *texts[2]; /* "": there is no such table; NULL: not known */
	struct policy_routes routes;
	int routed_by; /* the tunnel device of these routes; 0: they are not known */
};

/* ---- the view ------------------------------------------------------------------------------------ */

static bool has_label(const struct dp_task *t)
{
	return !ip_addr_is_none(&t->egress.by[0]) || !ip_addr_is_none(&t->egress.by[1]);
}

const struct dp_egress *dp_egress_of(const struct dp *d, const struct dp_task *t)
{
	if (has_label(t))
		return &t->egress;
	if (!t->shared)
		return NULL;
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *mate = e->value;
		if (mate->shared && mate->netns == t->netns && has_label(mate))
			return &mate->egress;
	}
	return NULL;
}

static bool is_within(const struct own_ranges *all, const struct ip_addr *ip)
{
	for (size_t i = 0; i < all->len; i++) {
		const struct own_range *r = &all->data[i];
		if (ip_addr_same_prefix(&r->ip, ip, r->prefix ? r->prefix + (ip_addr_is_v4(&r->ip) ? 96 : 0) : 128))
			return true;
	}
	return false;
}

const struct ip_addr *dp_egress_for(const struct dp *d, const struct ip_addr *from, const struct ip_addr *to)
{
	const struct egress_view *v = d->egress ? &d->egress->view : NULL;
	if (!v || is_within(&v->inside, to) || is_within(&d->host_addrs, to) || ip_addrs_have(&v->nodes, to))
		return NULL;
	for (size_t i = 0; i < v->sources.len; i++)
		if (memcmp(&v->sources.data[i].ip, from, sizeof(*from)) == 0 &&
		    !ip_addr_is_none(&v->sources.data[i].as))
			return &v->sources.data[i].as;
	return NULL;
}

static void add_inside(struct egress_view *v, const struct ip_addr *ip, unsigned prefix)
{
	if (!ip_addr_is_none(ip) && !is_within(&v->inside, ip))
		vec_push(&v->inside, ((struct own_range){ *ip, prefix }));
}

static void add_task(struct egress_view *v, const struct dp_task *t, const struct dp_egress *as)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		add_inside(v, &n->wire.ip, n->wire.prefix);
		add_inside(v, &n->wire.ip6, n->wire.prefix6);
		if (dp_leads_out(n))
			vec_push(&v->sources, ((struct egress_source){ n->wire.ip, as->by[0] }));
		if (n->wire.out6)
			vec_push(&v->sources, ((struct egress_source){ n->wire.ip6, as->by[1] }));
	}
}

/* None if no tunnel leads to n, which may be NULL. */
static struct ip_addr tunnel_end(const struct dp *d, const struct dp_node *n)
{
	struct ip_addr ip;
	bool other = n && n->addr && !ID_EQ(n->id, d->desired.self) && !ip_addr_parse(n->addr, &ip, NULL);
	return other && ip_addr_is_v4(&ip) != dp_is_underlay6(d) ? ip : (struct ip_addr){ 0 };
}

static void add_address(struct egress_view *v, const struct dp *d, const struct dp_address *from)
{
	struct egress_address a = { 0 };
	if (!from->senders.n || !from->addr || ip_addr_parse(from->addr, &a.ip, NULL))
		return;
	a.held = dp_addresses_holder(d, &a.ip, &a.holder);
	for (size_t i = 0; i < from->senders.n && i < EGRESS_SENDERS_MAX; i++) {
		a.senders[i] = tunnel_end(d, map_get(&d->desired.nodes, from->senders.v[i]));
		if (streq(from->senders.v[i], d->desired.self.s))
			a.ports = egress_free_ports(egress_ports_of(i), &d->published);
	}
	vec_push(&v->addresses, a);
}

static void fill_view(struct egress_view *v, const struct dp *d)
{
	MAP_FOREACH(&d->desired.addresses, e)
		add_address(v, d, e->value);
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_egress *as = dp_egress_of(d, e->value);
		if (as)
			add_task(v, e->value, as);
	}
	if (!v->sources.len)
		return;
	MAP_FOREACH(&d->desired.nodes, e) {
		struct ip_addr ip = tunnel_end(d, e->value);
		if (!ip_addr_is_none(&ip) && !ip_addrs_have(&v->nodes, &ip))
			vec_push(&v->nodes, ip);
	}
}

/* ---- the kernel ---------------------------------------------------------------------------------- */

static bool table_is(struct dp *d, bool six, const char *text)
{
	CLEAN_FREE char *absent = xasprintf("delete table %s %s_out\n", six ? "ip6" : "ip", d->name);
	return nft_text_stands(d->foreign, *text ? text : absent);
}

/* "flush" keeps the hooks, so no packet passes without rules. A table of unknown content may have other chains. */
static int set_table(struct dp *d, bool six, struct mesh_err *err)
{
	char **have = &d->egress->texts[six];
	struct buf b = { 0 };
	egress_text(&d->egress->view, six, &b);
	CLEAN_FREE char *want = xstrdup(buf_str(&b));
	buf_fini(&b);
	int rc = 0;
	if (*have ? !streq(*have, want) : !table_is(d, six, want)) {
		struct compiler c = { .ifindex = if_nametoindex };
		CLEAN_FREE char *table = xasprintf("table %s %s_out", six ? "ip6" : "ip", d->name);
		CLEAN_FREE char *text =
			xasprintf("add %s\n%s %s\n%s", table, *want && *have ? "flush" : "delete", table, want);
		rc = compile_run(&c, d->foreign, text, err);
		compiler_fini(&c);
	}
	free(*have);
	*have = rc ? NULL : TAKE(want);
	return rc;
}

/* Lets the stack route through the tunnel device. The nft driver takes frames with this MAC address for answers. */
static int wire_tunnel(struct dp *d, bool six)
{
	const struct kern_neigh gateway = { d->vxlan_ifindex, egress_gateway(six), { 0x02, 0x50, [5] = 0x01 } };
	const struct ip_addr own = rules_node_alias(&d->self, false);
	CLEAN_FREE char *accept_local = xasprintf("net/ipv4/conf/%s/accept_local", d->wire.vxlan_name);
	if (six)
		wire_tunnel6(&d->wire, true);
	int rc = six ? wire_forward6(&d->wire) : sysctl_set(accept_local, "1");
	if (!rc && !six) /* rp_filter drops all packets of a device without an address */
		rc = kern_addr_set(d->wire.k, d->vxlan_ifindex, &own, 32);
	return rc ? rc : kern_neigh_set(d->wire.k, &gateway);
}

static int wire_tunnels(struct dp *d)
{
	const struct egress *e = d->egress;
	int rc = 0;
	for (size_t i = 0; i < e->view.addresses.len && !rc; i++)
		rc = wire_tunnel(d, !ip_addr_is_v4(&e->view.addresses.data[i].ip));
	return rc;
}

#define SAME(a, b) ((a).len == (b).len && (!(a).len || memcmp((a).data, (b).data, (a).len * sizeof(*(a).data)) == 0))

static int set_routes(struct dp *d, struct mesh_err *err)
{
	const struct policy_tunnel tunnel = {
		d->vxlan_ifindex, ABI_EGRESS_VNI, d->underlay, { egress_gateway(false), egress_gateway(true) }
	};
	struct egress *e = d->egress;
	struct policy_routes want = { 0 };
	egress_routes(&e->view, &want);
	bool same = e->routed_by == d->vxlan_ifindex && SAME(want.rules, e->routes.rules) &&
	            SAME(want.routes, e->routes.routes);
	policy_routes_fini(&e->routes);
	e->routes = want;
	if (same)
		return 0;
	int rc = wire_tunnels(d);
	if (!rc)
		rc = policy_routes_set(&want, &tunnel);
	e->routed_by = rc ? 0 : d->vxlan_ifindex;
	return rc ? mesh_fail(err, rc, "routes for mesh.egress through %s", d->wire.vxlan_name) : 0;
}

static void clear_view(struct dp *d)
{
	if (!d->egress)
		d->egress = XNEW(struct egress);
	egress_view_fini(&d->egress->view);
	d->egress->view = (struct egress_view){ .mark = d->name, .tunnel = d->wire.vxlan_name };
}

static void apply(struct dp *d, struct str_list *problems)
{
	for (int step = 0; step < 3; step++) {
		struct mesh_err err = { 0 };
		int rc = step ? set_table(d, step == 2, &err) : set_routes(d, &err);
		if (rc)
			strs_add(problems, mesh_err_text(&err, rc));
	}
}

bool dp_egress_pass(struct dp *d, struct str_list *problems)
{
	/* After a restart, the rules of tasks that are not attached again yet have to stay. */
	if (!d->attach_done && (!dp_addresses_have_senders(d) || dp_tasks_missing(d)))
		return true;
	clear_view(d);
	fill_view(&d->egress->view, d);
	apply(d, problems);
	return d->egress->routed_by && d->egress->texts[0] && d->egress->texts[1];
}

bool dp_egress_routes_stand(struct dp *d)
{
	struct egress *e = d->egress;
	if (!e || !e->routes.rules.len)
		return true;
	if (wire_tunnels(d) || !policy_routes_stand(&e->routes))
		e->routed_by = 0;
	return e->routed_by;
}

bool dp_egress_tables_stand(struct dp *d)
{
	bool stand = true;
	for (int six = 0; d->egress && six < 2; six++) {
		char **text = &d->egress->texts[six];
		if (*text && !table_is(d, six, *text)) {
			free(TAKE(*text));
			stand = false;
		}
	}
	return stand;
}

void dp_egress_close(struct dp *d)
{
	struct egress *e = TAKE(d->egress);
	if (!e)
		return;
	egress_view_fini(&e->view);
	policy_routes_fini(&e->routes);
	free(e->texts[0]);
	free(e->texts[1]);
	free(e);
}

void dp_egress_remove(struct dp *d)
{
	CLEAN_STRS struct str_list problems = { 0 };
	clear_view(d);
	apply(d, &problems);
	if (problems.n)
		log_warn("cannot remove the rules for mesh.egress error=%s", problems.v[0]);
}
