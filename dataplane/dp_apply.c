/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/alive/names.h"
#include "dataplane/dp_int.h"
#include "dataplane/egress/egress.h"

#define RETRY_NS (1 * NS_PER_SEC)

/* ---- the driver's tables ------------------------------------------------------------------------- */

static bool is_open(const struct dp *d, uint8_t proto, uint16_t port)
{
	struct item like = { .kind = ITEM_PORT };
	like.port.proto = proto;
	like.port.published = port;
	const struct item *have = plan_table_get(&d->have, &like);
	return have && !have->port.closed_here;
}

/* Records that i is in force now under like's key; NULL: nothing is. */
static void note(struct dp *d, const struct item *like, const struct item *i)
{
	struct ebpf_port port = like->port;
	bool is_port = like->kind == ITEM_PORT;
	if (i)
		plan_table_put(&d->have, item_dup(i));
	else
		plan_table_del(&d->have, like);
	if (is_port)
		port_set_put(&d->published, port.published,
		             is_open(d, IPPROTO_TCP, port.published) || is_open(d, IPPROTO_UDP, port.published));
}

/* Sets or removals, as del says. Returns the first failure; what failed is tried again by the next pass. */
static int apply_ops(struct dp *d, const struct plan_ops *ops, bool del, struct str_list *problems)
{
	int first = 0;
	for (size_t i = 0; i < ops->len; i++) {
		const struct plan_op *op = &ops->data[i];
		struct mesh_err err = { 0 };
		char what[96], text[300];
		if (op->del != del)
			continue;
		d->ops++;
		task_net_note(d, op);
		if (del) {
			d->drv->del(d, op->item);
			note(d, op->item, NULL);
			continue;
		}
		int rc = d->drv->set(d, op->item, &err);
		if (!rc) {
			note(d, op->item, op->item);
			continue;
		}
		d->op_failures++;
		first = first ? first : rc;
		if (op->key)
			map_put(&d->desired.dirty, op->key, d);
		else
			d->desired.all_dirty = true;
		snprintf(text, sizeof(text), "%s: %s", item_format(op->item, what), mesh_err_text(&err, rc));
		strs_add(problems, text);
	}
	return first;
}

static int apply_sets(struct dp *d, const struct plan_ops *ops, struct str_list *problems)
{
	struct mesh_err err = { 0 };
	int first = apply_ops(d, ops, false, problems), rc = d->drv->flush ? d->drv->flush(d, &err) : 0;
	if (rc)
		strs_add(problems, mesh_err_text(&err, rc));
	return first ? first : rc;
}

/* ---- names --------------------------------------------------------------------------------------- */

size_t dp_task_zones(struct dp *d, const struct dp_task *t, struct dns_zone **out, size_t n)
{
	size_t len = 0;
	for (size_t i = 0; i < t->nets.n && len < n; i++) {
		/* Unrelated services share the ingress network: it has no names. */
		struct dns_zone *z = t->nets.v[i].ingress ? NULL : map_get(&d->zones, t->nets.v[i].network.s);
		if (z)
			out[len++] = z;
	}
	for (size_t i = 0; i < t->lans.n && len < n; i++) {
		out[len] = map_get(&d->zones, t->lans.v[i].want.network.s);
		len += out[len] != NULL;
	}
	return len;
}

static struct dns_zone *build_zone(const struct dp *d, const struct dp_network *net)
{
	struct VEC(const struct dp_service *) services = { 0 };
	struct VEC(const struct dp_endpoint *) endpoints = { 0 };
	const struct desired_net *on = map_get(&d->desired.by_network, net->id.s);
	if (on) {
		HSET_FOREACH(&on->services, struct dp_service, s)
			vec_push(&services, s);
		HSET_FOREACH(&on->endpoints, struct dp_endpoint, ep) {
			bool gone = desired_is_here(&d->desired, ep) && map_has(&d->down, ep->task.s);
			if (!gone)
				vec_push(&endpoints, ep);
		}
	}
	CLEAN_FREE struct dp_endpoint *copies = names_avoid(&d->silent, endpoints.data, endpoints.len);
	struct dns_zone *z = dns_zone_new(net, services.data, services.len, endpoints.data, endpoints.len,
	                                  map_get(&d->zones, net->id.s));
	vec_fini(&services);
	vec_fini(&endpoints);
	return z;
}

/* Skips the ingress network, which has no names and the most endpoints. */
static void drop_unseen(struct dp *d)
{
	MAP_FOREACH(&d->desired.dirty_nets, e) {
		const struct dp_network *net = map_get(&d->desired.networks, e->key);
		if (net && net->ingress)
			map_del(&d->desired.dirty_nets, e->key);
	}
}

void dp_apply_names(struct dp *d)
{
	drop_unseen(d);
	size_t n = 0, max = d->desired.dirty_nets.count;
	if (!max)
		return;
	CLEAN_FREE struct dns_zone **old = xcalloc(max, sizeof(*old)), **new = xcalloc(max, sizeof(*new));
	MAP_FOREACH(&d->desired.dirty_nets, e) {
		const struct dp_network *net = map_get(&d->desired.networks, e->key);
		new[n] = net ? build_zone(d, net) : NULL;
		old[n] = new[n] ? map_put(&d->zones, e->key, new[n]) : map_del(&d->zones, e->key);
		n++;
	}
	dns_server_swap(d->dns, old, new, n);
	/* Tasks that were attached before their network had a zone get it now. */
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		struct dns_zone *zones[64];
		bool touched = false;
		for (size_t i = 0; i < t->nets.n; i++)
			touched |= map_has(&d->desired.dirty_nets, t->nets.v[i].network.s);
		for (size_t i = 0; i < t->lans.n; i++)
			touched |= map_has(&d->desired.dirty_nets, t->lans.v[i].want.network.s);
		if (touched)
			dns_server_rescope(d->dns, t->id.s, zones, dp_task_zones(d, t, zones, ARRAY_SIZE(zones)));
	}
	for (size_t i = 0; i < n; i++)
		dns_zone_free(old[i]);
	map_fini(&d->desired.dirty_nets);
}

void dp_zones_fini(struct dp *d)
{
	MAP_FOREACH(&d->zones, e)
		dns_zone_free(e->value);
	map_fini(&d->zones);
}

/* ---- netfilter ----------------------------------------------------------------------------------- */

/* For a driver that puts all changes into force in one go. */
static int commit(struct dp *d, struct str_list *problems)
{
	struct nft_tasks leaving = { 0 };
	struct mesh_err err = { 0 };
	if (!d->drv->commit)
		return 0;
	dp_outside_want(d, &leaving);
	int rc = d->drv->commit(d, &leaving, &err);
	nft_tasks_fini(&leaving);
	d->nft_stands = !rc;
	if (rc)
		strs_add(problems, mesh_err_text(&err, rc));
	return rc;
}

/* The bans of an earlier run stay until this one knows the cluster's state. */
static int apply_bans(struct dp *d, struct str_list *problems)
{
	struct mesh_err err = { 0 };
	if (!d->desired.whole)
		return 0;
	int rc = d->drv->ban(d, &err);
	bans_settled(&d->desired.bans, !rc);
	if (rc)
		strs_add(problems, mesh_err_text(&err, rc));
	return rc;
}

/* ---- the host's own connections ------------------------------------------------------------------ */

static void apply_reserved(struct dp *d)
{
	int rc = reserve_apply(&d->reserved_ports, &d->published);
	if (rc)
		log_debug("cannot reserve published ports error=%s", mesh_code_text(rc));
}

/* Other nodes take tunnelled packets from the address the manager told them, and from no other. */
static void check_self(const struct dp *d, struct str_list *problems)
{
	const struct dp_node *n = map_get(&d->desired.nodes, d->desired.self.s);
	struct ip_addr ip;
	char text[160], own[IP_ADDR_TEXT_MAX];
	if (!n || ip_addr_parse(n->addr, &ip, NULL) != 0 || memcmp(&ip, &d->underlay, sizeof(ip)) == 0 ||
	    memcmp(&ip, &d->public_addr, sizeof(ip)) == 0)
		return;
	snprintf(text, sizeof(text), "the cluster knows this node as %s, it sends from %s: set the data path address",
	         n->addr, ip_addr_format(&d->underlay, own));
	strs_add(problems, text);
}

/* ---- the pass ------------------------------------------------------------------------------------ */

static const char *host_takes(void *arg, uint8_t proto, uint16_t port, const struct str_list *addresses)
{
	struct dp *d = arg;
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_STRS struct str_list own = { 0 };
	for (size_t i = 0; addresses->n && i < d->host_addrs.len; i++) {
		const struct own_range *r = &d->host_addrs.data[i];
		if (r->prefix)
			strs_addf(&own, "%s/%u", ip_addr_format(&r->ip, text), r->prefix);
		else
			strs_add(&own, ip_addr_format(&r->ip, text));
	}
	const struct dp_host_port *p = host_listens(&d->host, proto, port, addresses, &own);
	return p ? p->process : NULL;
}

struct inputs {
	struct VEC(struct plan_iface) ifaces;
	struct VEC(struct plan_host_port) ports;
};
static void gather(struct dp *d, struct inputs *in)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *n = &t->nets.v[i];
			vec_push(&in->ifaces, ((struct plan_iface){ t->id, n->network, n->vni, n->wire.ip }));
		}
		const struct dp_tnet *out = dp_port_net(t);
		for (size_t i = 0; out && i < t->host_ports.n; i++) {
			const struct dp_host_publish *p = &t->host_ports.v[i];
			struct plan_host_port hp = { .port = { p->protocol, p->published, p->target },
				                     .vni = out->vni,
				                     .ip = out->wire.ip,
				                     .only4 = p->only4 || ip_addr_is_none(&out->wire.ip6) };
			vec_push(&in->ports, hp);
		}
	}
}

/* Tasks that ended here are remembered only until the manager stops naming them. */
static void forget_down(struct dp *d)
{
	MAP_FOREACH(&d->down, e)
		if (!desired_has_here(&d->desired, e->key))
			map_del(&d->down, e->key);
}

static void report_degraded(struct dp *d, const struct str_list *problems)
{
	char text[sizeof(d->degraded)] = "";
	size_t len = 0, shown = 0;
	for (; shown < problems->n && len + strlen(problems->v[shown]) + 24 < sizeof(text); shown++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", len ? "; " : "", problems->v[shown]);
	if (shown < problems->n && len)
		snprintf(text + len, sizeof(text) - len, "; and %zu more", problems->n - shown);
	else if (shown < problems->n)
		snprintf(text, sizeof(text), "%s", problems->v[0]);
	if (strcmp(text, d->degraded) == 0)
		return;
	memcpy(d->degraded, text, sizeof(text));
	struct dp_report r = { .kind = DP_DEGRADED, .code = problems->n ? MESH_E_CONFLICT : 0 };
	memcpy(r.text, text, sizeof(r.text));
	d->report(d->arg, &r);
}

static void report_applied(struct dp *d, int code, const struct str_list *problems)
{
	if (!d->version_due)
		return;
	d->version_due = false;
	d->applied = d->desired.version;
	struct dp_report r = { .kind = DP_APPLIED, .version = d->applied, .code = code };
	if (code && problems->n)
		snprintf(r.text, sizeof(r.text), "%s", problems->v[problems->n - 1]);
	d->report(d->arg, &r);
}

/* Looks for stuck sockets on the networks that lost an endpoint in this pass, and for those that rules now forbid. */
static void find_stuck(struct dp *d, const struct plan_ops *ops, bool swept)
{
	uint32_t last = 0;
	bool lost = swept; /* while no daemon ran, nobody noticed lost endpoints */
	if (swept)
		dp_find_stuck(d, 0);
	for (size_t i = 0; i < ops->len && !swept; i++) {
		uint32_t vni = ops->data[i].lost_vni;
		if (vni && vni != last)
			dp_find_stuck(d, vni);
		lost |= vni != 0;
		last = vni ? vni : last;
	}
	for (size_t i = 0; i < ops->len; i++)
		if (!ops->data[i].del && ops->data[i].item->kind == ITEM_POLICY) /* a removed item is freed by now */
			dp_policy_changed(d, ops->data[i].item->policy.own);
	if (lost && d->drv->forget)
		d->drv->forget(d);
}

/* Adds the problems of all entries, also of those this pass did not look at. */
static void add_problems(const struct dp *d, struct str_list *problems)
{
	MAP_FOREACH(&d->problems, e)
		strs_add(problems, e->value);
	if (d->flows_full)
		strs_add(problems, "the table of open connections is full, and new ones to tasks here are refused: "
		                   "raise meshd --flows");
}

static void plan_pass(struct dp *d, const struct inputs *in, struct plan *plan, struct plan_ops *ops)
{
	struct plan_in pi = { .desired = &d->desired,
		              .all = d->desired.all_dirty,
		              .self = d->self,
		              .host_addrs = d->host_addrs.data,
		              .n_host_addrs = d->host_addrs.len,
		              .ifaces = in->ifaces.data,
		              .n_ifaces = in->ifaces.len,
		              .host_ports = in->ports.data,
		              .n_host_ports = in->ports.len,
		              .down = &d->down,
		              .ended = &d->ended,
		              .silent = &d->silent,
		              .local = d->local,
		              .taken = host_takes,
		              .arg = d,
		              .only4 = dp_tunnel_mtu(d) < WIRE_MTU_MIN6,
		              .encrypts = d->wireguard.link[0].ifindex != 0,
		              .have = &d->have };
	plan_want(&pi, plan, &d->problems);
	plan_diff(&d->have, plan, ops);
	map_fini(&d->desired.dirty);
	d->desired.all_dirty = false;
}

/* Includes the address on the node's own network, which only the data plane knows. */
static void report_attached(struct dp *d, const task_id *id)
{
	const struct dp_task *t = map_get(&d->tasks, id->s);
	char text[IP_ADDR_TEXT_MAX] = "";
	for (size_t i = 0; t && i < t->nets.n; i++)
		if (ID_EMPTY(t->nets.v[i].network))
			ip_addr_format(&t->nets.v[i].wire.ip, text);
	dp_report_task(d, DP_ATTACHED, id, 0, text);
}

void dp_pass(struct dp *d)
{
	struct inputs in = { 0 };
	struct plan plan = { 0 };
	struct plan_ops ops = { 0 };
	struct str_list problems = { 0 };
	if (dp_addresses_prepare(d))
		dp_observe(d);
	d->dirty = false;
	d->passes++;
	forget_down(d);
	int followed = d->desired.all_dirty ? dp_ipv6_follow(d, &problems) : 0;
	gather(d, &in);
	/* Before the tables name the nodes. */
	if (d->desired.all_dirty || d->desired.secret_dirty)
		nat_nodes(d->nat, &d->desired, &d->self, &d->underlay);
	if (*nat_problem(d->nat))
		strs_add(&problems, nat_problem(d->nat));
	int peers = d->desired.all_dirty || d->desired.secret_dirty ? dp_wireguard_pass(d, &problems) : 0;
	d->desired.secret_dirty = false;
	if (d->desired.all_dirty)
		dp_follow_mtu(d);
	plan_pass(d, &in, &plan, &ops);
	d->desired.all_dirty = peers || followed;
	for (size_t i = 0; i < ops.len; i++)
		if (!ops.data[i].del && ops.data[i].item->kind == ITEM_SERVICE && ops.data[i].item->svc.wake)
			dp_hold_want(d);
	/* A full commit now would drop tasks that are not attached again yet: the tables of before stay. */
	bool held = d->drv->commit && dp_tasks_missing(d);
	int rc = apply_sets(d, &ops, &problems), committed = held ? 0 : commit(d, &problems);
	dp_apply_names(d);
	(void)apply_ops(d, &ops, true, &problems); /* removals cannot fail */
	if (!committed && !held)
		committed = commit(d, &problems);
	int banned = apply_bans(d, &problems);
	rc = rc ? rc : committed ? committed : peers ? peers : banned;
	rc = rc ? rc : followed;
	dp_outside_pass(d, &problems);
	int for_tasks = task_net_pass(d, &problems);
	dp_addresses_pass(d, &problems);
	apply_reserved(d);
	bool leaves = dp_egress_pass(d, &problems);
	check_self(d, &problems);
	bool sweeps = !d->swept && d->attach_done && d->desired.whole;
	if (sweeps) {
		d->drv->sweep(d);
		d->swept = true;
		log_info("taken over from before tasks=%zu", d->tasks.count);
	}
	dp_hold_release(d);
	d->retry_at = rc || for_tasks || !leaves || (!d->nft_stands && !held) || (d->attach_done && !d->proxies_stand)
	                      ? clock_mono_ns() + RETRY_NS
	                      : 0;
	if (!held)
		report_applied(d, rc, &problems);
	for (size_t i = 0; i < d->attached.len; i++)
		report_attached(d, &d->attached.data[i]);
	d->attached.len = 0;
	find_stuck(d, &ops, sweeps);
	add_problems(d, &problems);
	if (*dp_firewall_problem(d))
		strs_add(&problems, dp_firewall_problem(d));
	report_degraded(d, &problems);
	vec_fini(&in.ifaces);
	vec_fini(&in.ports);
	vec_fini(&ops);
	plan_fini(&plan);
	strs_clear(&problems);
}
