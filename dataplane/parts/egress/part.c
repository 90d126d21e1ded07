/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/egress/part.h"

#include <netinet/in.h>

#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/drivers/nft/rules.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/node/way_out.h"
#include "dataplane/parts/addresses/part.h"
#include "dataplane/parts/egress/plan.h"

#define KEPT_MAX 64 /* ports or ranges of one task that leave as they are published */

/* What is in force. */
struct egress_part {
	struct node *node;
	const struct addresses_part *addresses;
	struct egress_view view;
	char *texts[2]; /* "": there is no such table; NULL: not known */
	struct policy_routes routes;
	int routed_by; /* the tunnel device of these routes; 0: they are not known */
};

/* ---- the view ------------------------------------------------------------------------------------- */

static bool is_within(const struct own_ranges *all, const struct ip_addr *ip)
{
	for (size_t i = 0; i < all->len; i++) {
		const struct own_range *r = &all->data[i];
		if (ip_addr_same_prefix(&r->ip, ip, r->prefix ? r->prefix + (ip_addr_is_v4(&r->ip) ? 96 : 0) : 128))
			return true;
	}
	return false;
}

const struct ip_addr *egress_source(const struct egress_part *self, const struct ip_addr *from,
                                    const struct ip_addr *to)
{
	const struct egress_view *v = &self->view;
	if (is_within(&v->inside, to) || is_within(&self->node->host_addrs, to) || ip_addrs_have(&v->nodes, to))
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

/* NULL unless answers to the service's published ports can reach no other task, from whichever address. */
static const struct dp_service *served_alone(const struct node *node, const struct dp_task *t, const struct dp_tnet *n)
{
	CLEAN_FREE char *key = xasprintf("s %s/%s", t->service.s, n->network.s);
	const struct dp_service *s = map_get(&node->desired.services, key + 2);
	const struct desired_entry *tasks = desired_entry(&node->desired, key);
	if (!s || !tasks || s->sources.n || s->addresses.n || s->split.n || s->local == DP_LOCAL_REQUIRE)
		return NULL;

	for (size_t i = 0; i < tasks->n; i++) {
		const struct dp_endpoint *e = tasks->by[i];
		if (e->state == DP_SERVING && !ID_EQ(e->task, t->id))
			return NULL;
	}
	return s;
}

static void add_source(struct egress_view *v, const struct dp_service *alone, const struct ip_addr *ip,
                       const struct ip_addr *as)
{
	size_t first = v->kept.len;
	vec_push(&v->sources, ((struct egress_source){ *ip, *as }));
	for (size_t i = 0; alone && i < alone->ports.n; i++) {
		const struct dp_port *p = &alone->ports.v[i];
		struct egress_kept *last = v->kept.len > first ? &v->kept.data[v->kept.len - 1] : NULL;
		if (p->protocol != IPPROTO_UDP || p->addresses.n || !p->target || p->target > UINT16_MAX ||
		    !p->published || p->published > UINT16_MAX)
			continue;
		if (last && last->target == last->published && p->target == p->published &&
		    p->target == last->target + last->n)
			last->n++;
		else if (v->kept.len - first < KEPT_MAX)
			vec_push(&v->kept, ((struct egress_kept){ *ip, p->target, p->published, 1 }));
	}
}

static void add_task(struct egress_view *v, const struct node *node, const struct dp_task *t,
                     const struct dp_egress *as)
{
	const struct dp_service *alone = NULL;
	LIST_EACH(&t->nets, const struct dp_tnet, n)
		if (n->ingress)
			alone = served_alone(node, t, n);

	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		add_inside(v, &n->wire.ip, n->wire.prefix);
		add_inside(v, &n->wire.ip6, n->wire.prefix6);
		if (task_net_leads_out(n) || way_out_from_ingress(node, t, n))
			add_source(v, alone, &n->wire.ip, &as->by[0]);
		if (n->wire.out6)
			add_source(v, alone, &n->wire.ip6, &as->by[1]);
	}
}

static void widen(struct egress_ports *best, struct egress_ports other)
{
	if (other.n > best->n)
		*best = other;
}

/* None if no tunnel leads to n, which may be NULL. */
static struct ip_addr tunnel_end(const struct node *node, const struct dp_node *n)
{
	struct ip_addr ip;
	bool other = n && n->addr && !ID_EQ(n->id, node->desired.self) && !ip_addr_parse(n->addr, &ip, NULL);
	if (!other || plan_is_cut_off(&node->desired, &node->pairs, node->encrypts, n))
		return (struct ip_addr){ 0 };
	return ip_addr_is_v4(&ip) != node_is_underlay6(node) ? ip : (struct ip_addr){ 0 };
}

static void add_address(struct egress_view *v, const struct egress_part *self, const struct dp_address *from)
{
	struct node *node = self->node;
	struct egress_address a = { 0 };
	if (!from->senders.n || !from->addr || ip_addr_parse(from->addr, &a.ip, NULL))
		return;

	a.held = addresses_holder(self->addresses, &a.ip, &a.holder);
	for (size_t i = 0; i < from->senders.n && i < EGRESS_SENDERS_MAX; i++) {
		a.senders[i] = tunnel_end(node, map_get(&node->desired.nodes, from->senders.v[i]));
		if (!streq(from->senders.v[i], node->desired.self.s))
			continue;
		widen(&a.ports, egress_free_ports(egress_ports_of(i), &node->published_tcp));
		widen(&a.udp_ports, egress_free_ports(egress_ports_of(i), &node->published));
	}
	vec_push(&v->addresses, a);
}

static void fill_view(struct egress_view *v, const struct egress_part *self)
{
	struct node *node = self->node;
	MAP_FOREACH(&node->desired.addresses, e)
		add_address(v, self, e->value);
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_egress *as = way_out_egress(node, e->value);
		if (as)
			add_task(v, node, e->value, as);
	}

	if (!v->sources.len)
		return;
	MAP_FOREACH(&node->desired.nodes, e) {
		struct ip_addr ip = tunnel_end(node, e->value);
		if (!ip_addr_is_none(&ip) && !ip_addrs_have(&v->nodes, &ip))
			vec_push(&v->nodes, ip);
	}
}

/* ---- the kernel ----------------------------------------------------------------------------------- */

static bool table_is(struct node *node, bool six, const char *text)
{
	CLEAN_FREE char *absent = xasprintf("delete table %s %s_out\n", six ? "ip6" : "ip", node->mark);
	return nft_text_stands(node->nfnl, *text ? text : absent);
}

/* "flush" keeps the hooks, so no packet passes without rules. A table of unknown content may have other chains. */
static int set_table(struct egress_part *self, bool six, struct mesh_err *err)
{
	struct node *node = self->node;
	char **have = &self->texts[six];
	struct buf b = { 0 };

	egress_text(&self->view, six, &b);
	CLEAN_FREE char *want = xstrdup(buf_str(&b));
	buf_fini(&b);
	int rc = 0;
	if (*have ? !streq(*have, want) : !table_is(node, six, want)) {
		struct compiler c = { .ifindex = if_nametoindex };
		CLEAN_FREE char *table = xasprintf("table %s %s_out", six ? "ip6" : "ip", node->mark);
		CLEAN_FREE char *text =
			xasprintf("add %s\n%s %s\n%s", table, *want && *have ? "flush" : "delete", table, want);
		rc = compile_run(&c, node->nfnl, text, err);
		compiler_fini(&c);
	}
	free(*have);
	*have = rc ? NULL : TAKE(want);
	return rc;
}

/* Lets the stack route through the tunnel device. The nft driver takes frames with this MAC address for answers. */
static int wire_tunnel(struct node *node, bool six)
{
	const struct kern_neigh gateway = { node->vxlan_ifindex, egress_gateway(six), { 0x02, 0x50, [5] = 0x01 } };
	const struct ip_addr own = rules_node_alias(&node->self, false);
	CLEAN_FREE char *accept_local = xasprintf("net/ipv4/conf/%s/accept_local", node->wire.vxlan_name);

	if (six)
		wire_tunnel6(&node->wire, true);
	int rc = six ? wire_forward6(&node->wire) : sysctl_set(accept_local, "1");
	if (!rc && !six) /* rp_filter drops all packets of a device without an address */
		rc = kern_addr_set(node->wire.k, node->vxlan_ifindex, &own, 32);
	return rc ? rc : kern_neigh_set(node->wire.k, &gateway);
}

static int wire_tunnels(struct egress_part *self)
{
	int rc = 0;
	for (size_t i = 0; i < self->view.addresses.len && !rc; i++)
		rc = wire_tunnel(self->node, !ip_addr_is_v4(&self->view.addresses.data[i].ip));
	return rc;
}

#define SAME(a, b) ((a).len == (b).len && (!(a).len || memcmp((a).data, (b).data, (a).len * sizeof(*(a).data)) == 0))

static int set_routes(struct egress_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	const struct policy_tunnel tunnel = {
		node->vxlan_ifindex, ABI_EGRESS_VNI, node->underlay, { egress_gateway(false), egress_gateway(true) }
	};
	struct policy_routes want = { 0 };

	egress_routes(&self->view, &want);
	bool same = self->routed_by == node->vxlan_ifindex && SAME(want.rules, self->routes.rules) &&
	            SAME(want.routes, self->routes.routes);
	policy_routes_fini(&self->routes);
	self->routes = want;
	if (same)
		return 0;

	int rc = wire_tunnels(self);
	if (!rc)
		rc = policy_routes_set(&want, &tunnel);
	self->routed_by = rc ? 0 : node->vxlan_ifindex;
	return rc ? mesh_fail(err, rc, "routes for mesh.egress through %s", node->wire.vxlan_name) : 0;
}

static void clear_view(struct egress_part *self)
{
	egress_view_fini(&self->view);
	self->view = (struct egress_view){ .mark = self->node->mark,
		                           .tunnel = self->node->wire.vxlan_name,
		                           .published = &self->node->published_tcp };
}

static void apply(struct egress_part *self, struct str_list *problems)
{
	for (int step = 0; step < 3; step++) {
		struct mesh_err err = { 0 };
		int rc = step ? set_table(self, step == 2, &err) : set_routes(self, &err);
		if (rc)
			strs_add(problems, mesh_err_text(&err, rc));
	}
}

static bool routes_stand(struct egress_part *self)
{
	if (!self->routes.rules.len)
		return true;
	if (wire_tunnels(self) || !policy_routes_stand(&self->routes))
		self->routed_by = 0;
	return self->routed_by;
}

static bool tables_stand(struct egress_part *self)
{
	bool stand = true;
	for (int six = 0; six < 2; six++) {
		char **text = &self->texts[six];
		if (*text && !table_is(self->node, six, *text)) {
			free(TAKE(*text));
			stand = false;
		}
	}
	return stand;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct egress_part *self = arg;
	self->addresses = others->addresses;
	return 0;
}

static void on_apply(void *arg, struct pass *pass)
{
	struct egress_part *self = arg;
	struct node *node = self->node;
	/* After a restart, the rules of tasks that are not attached again yet have to stay. */
	if (!node->attach_done && (!node_has_senders(node) || node_tasks_missing(node)))
		return;

	clear_view(self);
	fill_view(&self->view, self);
	apply(self, &pass->problems);
	pass->again |= !self->routed_by || !self->texts[0] || !self->texts[1];
}

static const char *on_keep(void *arg, bool ruleset)
{
	if (ruleset)
		return tables_stand(arg) ? NULL : "the tables for mesh.egress";
	return routes_stand(arg) ? NULL : "the routes for mesh.egress";
}

static void on_remove(void *arg)
{
	CLEAN_STRS struct str_list problems = { 0 };
	clear_view(arg);
	apply(arg, &problems);
	if (problems.n)
		log_warn("cannot remove the rules for mesh.egress error=%s", problems.v[0]);
}

static void on_close(void *arg)
{
	struct egress_part *self = arg;
	egress_view_fini(&self->view);
	policy_routes_fini(&self->routes);
	free(self->texts[0]);
	free(self->texts[1]);
}

const struct part egress_part = {
	.size = sizeof(struct egress_part),
	.open = on_open,
	.apply[AFTER_TABLES] = on_apply,
	.keep = on_keep,
	.remove = on_remove,
	.close = on_close,
};
