/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The tasks' way to the outside. The host masquerades what they send, except IPv6 of routed networks. For such tasks it
 * answers neighbour discovery on the link between the nodes, so that a router there sends answers to the right node.
 */
#include <errno.h>

#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/egress/egress.h"
#include "dataplane/netlink/proxy.h"
#include "dataplane/nft/sources.h"

/* In Docker, tasks of overlays leave by the node's own network of this name, so its options are theirs. */
static const struct dp_network *gateway_bridge(const struct dp *d)
{
	MAP_FOREACH(&d->desired.networks, e) {
		const struct dp_network *n = e->value;
		if (n->vni > VNI_MAX && streq(n->name, "docker_gwbridge"))
			return n;
	}
	return NULL;
}

/* way: the interface by which a task leaves. bridge may be NULL. */
static void want_way_out(const struct dp *d, const struct dp_tnet *way, const struct dp_network *bridge,
                         struct nft_tasks *out)
{
	const struct dp_network *net = way->vni > VNI_MAX ? map_get(&d->desired.networks, way->network.s) : bridge;
	struct nft_snat x = { .task = way->wire.ip };
	vec_push(&out->all, x.task);
	if (net && net->source && ip_addr_parse(net->source, &x.as, NULL) == 0 && ip_addr_is_v4(&x.as) &&
	    !streq(net->source, "0.0.0.0"))
		vec_push(&out->snats, x);
}

/* The driver leaves the source as it is. So the task never gets this node's address, even without the rules of egress.h. */
static void want_egress(const struct dp_task *t, struct nft_tasks *out)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		if (dp_leads_out(n)) {
			vec_push(&out->all, n->wire.ip);
			vec_push(&out->snats, ((struct nft_snat){ n->wire.ip, n->wire.ip }));
		}
		if (n->wire.out6) {
			vec_push(&out->all, n->wire.ip6);
			vec_push(&out->routed, n->wire.ip6);
		}
	}
}

void dp_outside_want(const struct dp *d, struct nft_tasks *out)
{
	const struct dp_network *bridge = gateway_bridge(d);
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		if (dp_egress_of(d, t)) {
			want_egress(t, out);
			continue;
		}
		if (t->way_out < t->nets.n && !t->nets.v[t->way_out].ingress)
			want_way_out(d, &t->nets.v[t->way_out], bridge, out);
		for (size_t i = 0; i < t->nets.n; i++) {
			const struct dp_tnet *n = &t->nets.v[i];
			if (n->wire.out6)
				vec_push(&out->all, n->wire.ip6);
			if (n->wire.out6 && n->routed)
				vec_push(&out->routed, n->wire.ip6);
		}
	}
}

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

/* Leads the table from the last pass to d->leaving, by these differences. */
static int set_table(struct dp *d, const struct nft_tasks *add, const struct nft_tasks *del, struct mesh_err *err)
{
	struct source_ranges sources = { 0 };
	sources_plan(&d->published, &sources);
	int rc = d->nft_stands ? nft_update(d->nft, add, del, err) : -ENOENT;
	/* Masquerading must not use published ports: answers to them would be taken for new clients. */
	if (!rc && memcmp(&d->avoided, &d->published, sizeof(d->avoided)) != 0)
		rc = nft_set_sources(d->nft, &sources, err);
	/* Somebody may have flushed the ruleset: if the table cannot be changed, it is made again. */
	if (rc)
		rc = nft_apply(d->nft, &d->leaving, &sources, err);
	vec_fini(&sources);
	d->avoided = d->published;
	d->nft_stands = !rc;
	return rc;
}

static void find_proxied(const struct dp *d, struct ip_addrs *out)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		LIST_EACH(&t->nets, const struct dp_tnet, n)
			if (n->wire.out6 && n->routed)
				vec_push(out, n->wire.ip6);
	}
}

void dp_outside_pass(struct dp *d, struct str_list *problems)
{
	struct nft_tasks want = { 0 };
	struct mesh_err err = { 0 };
	dp_outside_want(d, &want);
	struct nft_tasks add = tasks_minus(&want, &d->leaving), del = tasks_minus(&d->leaving, &want);
	nft_tasks_fini(&d->leaving);
	d->leaving = want;
	dp_find_leaving(d);
	int rc = d->drv->commit ? 0 : set_table(d, &add, &del, &err); /* such a driver has a table of its own */
	if (rc)
		strs_add(problems, mesh_err_text(&err, rc));
	d->proxies_stand &= !add.routed.len && !del.routed.len;
	nft_tasks_fini(&add);
	nft_tasks_fini(&del);
	/* After a restart, the entries of tasks that are not attached again yet have to stay. */
	if (d->proxies_stand || !d->attach_done)
		return;
	struct ip_addrs proxied = { 0 };
	find_proxied(d, &proxied);
	rc = proxy_set(d->underlay_ifindex, WIRE_PROTOCOL, &proxied, &err);
	d->has_proxies = proxied.len;
	vec_fini(&proxied);
	d->proxies_stand = !rc;
	if (rc)
		strs_add(problems, mesh_err_text(&err, rc));
}

void dp_outside_remove(struct dp *d)
{
	struct mesh_err err = { 0 };
	int rc = nft_remove(d->nft, &err);
	if (rc)
		log_warn("cannot remove our nftables table error=%s", mesh_err_text(&err, rc));
	rc = proxy_set(0, WIRE_PROTOCOL, &(struct ip_addrs){ 0 }, &err);
	if (rc)
		log_warn("cannot remove our neighbour proxies error=%s", mesh_err_text(&err, rc));
}
