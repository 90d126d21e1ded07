/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/steer.h"

#include <net/if.h>
#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/drivers/nft/rules_int.h"
#include "dataplane/drivers/nft/timeouts.h"
#include "dataplane/netlink/marked.h"
#include "dataplane/netlink/reserve.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/state/egress.h"
#include "dataplane/wire/wire.h"

struct steer {
	struct kern *k;
	struct compiler compiler;
	struct nfnl *nfnl;
	bool six;
	char *mark, *name;          /* name: of the tables */
	struct rules_table table;   /* as nft's commands name ours */
	struct rules now;           /* in force, as far as we know */
	struct buf base;            /* the text that makes the tables without those rules */
	enum nft_likeness likeness; /* at the last comparison, until the tables are loaded again */
	bool stands, bans_stand, has_bans;
	struct nft_found counted; /* as of the last steer_count */
};

static int run(struct steer *l, const char *text, struct mesh_err *err)
{
	return compile_run(&l->compiler, l->nfnl, text, err);
}

int steer_open(struct kern *k, const char *mark, bool six, struct steer **out, struct mesh_err *err)
{
	struct steer *l = XNEW(struct steer);
	l->k = k;
	l->mark = xstrdup(mark);
	l->name = xasprintf("%s_lb", mark);
	l->six = six;
	l->compiler.ifindex = if_nametoindex;
	l->table = rules_table(mark, six);
	int rc = nfnl_open(&l->nfnl, err);
	if (rc) {
		steer_close(l);
		return rc;
	}
	*out = l;
	return 0;
}

void steer_close(struct steer *l)
{
	if (!l)
		return;
	compiler_fini(&l->compiler);
	nfnl_close(l->nfnl);
	nft_found_fini(&l->counted);
	rules_fini(&l->now);
	buf_fini(&l->base);
	free(l->mark);
	free(l->name);
	free(l);
}

int steer_probe(struct steer *l, const char *vxlan, const struct ip_addr *self, struct mesh_err *err)
{
	struct plan_table none = { 0 };
	struct rules empty = { 0 };
	struct buf text = { 0 };
	CLEAN_FREE char *mark = xasprintf("%s_try", l->mark);
	struct rules_in in = { .mark = mark, .vxlan = vxlan, .vxlan_port = 4789, .self = *self, .have = &none };
	rules_load_text(&in, &empty, &text);
	buf_printf(&text, "delete table ip %s_lb\ndelete table netdev %s_lb\n", mark, mark);
	int rc = run(l, buf_str(&text), err);
	buf_fini(&text);
	return rc;
}

bool steer_sets_timeouts(struct steer *l)
{
	CLEAN_BUF struct buf text = { 0 };

	rules_try_timeouts_text(l->mark, &text);
	return run(l, buf_str(&text), NULL) == 0;
}

const struct rules *steer_in_force(const struct steer *l)
{
	return l->stands ? &l->now : NULL;
}

void steer_reload(struct steer *l)
{
	l->stands = false;
}

/* The elements of bans are not compared: the kernel takes seconds to list a large set. */
bool steer_stands(struct steer *l)
{
	static const struct rules none;
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_MAP struct map ignored = { 0 };
	if (!l->stands)
		return false;
	buf_puts(&text, buf_str(&l->base));
	rules_prepare_text(l->table.s, &none, &l->now, &text);
	rules_change_text(l->table.s, &none, &l->now, &text);
	if (!l->bans_stand)
		map_put(&ignored, "bans", l);
	else if (l->has_bans)
		rules_bans_chain_text(l->table.s, l->six, &text);
	map_put(&ignored, "banned", l);
	map_put(&ignored, "banned_ranges", l);
	MAP_FOREACH(&l->now.stale_chains, e)
		map_put(&ignored, e->key, l);
	l->likeness = nft_compare_text(l->nfnl, buf_str(&text), &ignored);
	l->stands = l->likeness == NFT_SAME;
	return l->stands;
}

/* ---- routes -------------------------------------------------------------------------------------- */

static struct kern_route route_of(const struct rules_route *r, int ifindex)
{
	return (struct kern_route){ .ifindex = ifindex,
		                    .dst = r->dst,
		                    .prefix = r->prefix,
		                    .protocol = WIRE_PROTOCOL,
		                    .has_via = r->vni != 0,
		                    .via = r->dst };
}

static int set_route(struct steer *l, const struct rules_route *r, const struct ip_addr *self, int ifindex)
{
	struct kern_route k = route_of(r, ifindex);
	struct kern_neigh n = { .ifindex = ifindex, .ip = r->dst };
	if (!r->vni)
		return kern_route_set(l->k, &k);
	memcpy(n.mac, r->mac, 6);
	int rc = kern_neigh_set(l->k, &n);
	return rc ? rc : kern_route_tunnel_set(l->k, &k, r->vni, self, &r->node);
}

static void del_neighbour(struct steer *l, const struct ip_addr *ip, int ifindex)
{
	int rc = kern_neigh_del(l->k, &(struct kern_neigh){ .ifindex = ifindex, .ip = *ip });
	if (rc)
		log_debug("neighbour not removed error=%s", mesh_code_text(rc));
}

static void del_route(struct steer *l, const struct rules_route *r, int ifindex)
{
	struct kern_route k = route_of(r, ifindex);
	int rc = kern_route_del(l->k, &k);
	if (rc)
		log_debug("route not removed error=%s", mesh_code_text(rc));
	else if (r->vni)
		del_neighbour(l, &r->dst, ifindex);
}

/*
 * Sets routes that are new or changed. After a failure the others are set all the same. Each is noted in l->now at once,
 * so that a later commit removes it even if this one fails.
 */
static int set_routes(struct steer *l, const struct rules_in *in, struct rules *want, int ifindex, struct mesh_err *err)
{
	const struct ip_addr *self = !ip_addr_is_none(&in->underlay6) ? &in->underlay6
	                             : !ip_addr_is_none(&in->source)  ? &in->source
	                                                              : &in->self;
	int first = 0;
	MAP_FOREACH(&want->routes, e) {
		const struct rules_route *r = e->value;
		struct rules_route *was = MAP_ENSURE(&l->now.routes, e->key, struct rules_route);
		if (l->stands && rules_route_equal(was, r))
			continue;

		int rc = set_route(l, r, self, ifindex);
		if (rc && !first)
			first = mesh_fail(err, rc, "route to %s", e->key);
		/* The address of a task that is gone keeps a route, but no tunnel. */
		if (was->vni && !r->vni)
			del_neighbour(l, &r->dst, ifindex);
		*was = *r;
	}
	return first;
}

static void del_routes(struct steer *l, const struct rules *want, int ifindex)
{
	MAP_FOREACH(&l->now.routes, e)
		if (!map_has(&want->routes, e->key))
			del_route(l, e->value, ifindex);
}

/* ---- the commit ---------------------------------------------------------------------------------- */

static int read_all(struct steer *l, struct nft_found *out)
{
	int rc = nft_read_counters(l->nfnl, l->six, l->name, out);
	for (size_t i = 0; i < RULES_COUNTING_MAX && !rc; i++)
		rc = nft_read_elems(l->nfnl, l->six, l->name, rules_counting[i], out);
	return rc;
}

/* Reads the elements of all sets of rules_listed. */
static int read_listed(struct steer *l, const struct rules_in *in, struct map *out)
{
	struct buf base = { 0 };
	struct compiled unsent = { 0 };
	const char *set;
	/* The compiler learns the types of the sets from their declarations. */
	rules_base_text(in, &base);
	int rc = compile(&l->compiler, buf_str(&base), &unsent, NULL);
	for (size_t i = 0; !rc && (set = rules_listed(i)); i++)
		rc = nft_read_listed(l->nfnl, l->six, l->name, set + 4, map_get(&l->compiler.sets, set + 4), out);
	compiled_fini(&unsent);
	buf_fini(&base);
	return rc;
}

/* Changes from to want; packets meanwhile see one or the other (rules.h). */
static int change(struct steer *l, const struct rules *from, struct rules *want, struct mesh_err *err)
{
	struct buf text = { 0 };
	rules_prepare_text(l->table.s, from, want, &text);
	int rc = text.len ? run(l, buf_str(&text), err) : 0;
	buf_clear(&text);
	rules_change_text(l->table.s, from, want, &text);
	if (!rc && text.len)
		rc = run(l, buf_str(&text), err);
	if (!rc)
		rules_changed(from, want);
	buf_fini(&text);
	return rc;
}

static int frames(struct steer *l, const struct rules_in *in, struct mesh_err *err)
{
	struct buf text = { 0 };
	struct nft_found found = { 0 };
	CLEAN_FREE char *table = xasprintf("%s%s", l->name, l->six ? "6" : "");
	if (nft_read_netdev(l->nfnl, table, &found) || !rules_frames_stand(in, &found))
		rules_frames_text(in, &text);
	nft_found_fini(&found);
	int rc = text.len ? run(l, buf_str(&text), err) : 0;
	buf_fini(&text);
	return rc;
}

/*
 * Changes only what differs from an earlier run's tables. False: their part that never changes is not ours, or a change
 * failed.
 */
static bool change_left(struct steer *l, const struct rules_in *in, struct rules *want, const struct nft_found *found)
{
	struct map listed = { 0 };
	struct rules left = { 0 };
	struct mesh_err err = { 0 };
	bool ok = read_listed(l, in, &listed) == 0 && rules_left(in, want, found, &listed, &left);
	if (ok) {
		ok = frames(l, in, &err) == 0 && change(l, &left, want, &err) == 0;
		if (!ok)
			log_warn("our nftables tables cannot be taken over as they are error=\"%s\"", err.msg);
	}
	MAP_FOREACH(&listed, e)
		free(e->value);
	map_fini(&listed);
	rules_fini(&left);
	return ok;
}

/*
 * Loads everything around the counters and stored flows of an earlier run; if that fails (its tables were different),
 * without them.
 */
static int load_all(struct steer *l, const struct rules_in *in, struct rules *want, struct mesh_err *err)
{
	struct nft_found found = { 0 };
	struct buf text = { 0 };
	l->bans_stand = false;
	buf_clear(&l->base);
	rules_load_text(in, &(struct rules){ 0 }, &l->base);
	int rc = l->likeness == NFT_DORMANT ? mesh_fail(err, MESH_E_CONFLICT, "somebody has made them dormant")
	                                    : nft_read_chains(l->nfnl, l->six, l->name, &found);
	if (!rc)
		rc = nft_read_rules(l->nfnl, l->six, l->name, &found);
	if (!rc)
		rc = read_all(l, &found);
	if (!rc && !(found.stamped && l->likeness == NFT_SAME && change_left(l, in, want, &found))) {
		rules_adopt_text(in, want, &found, &text);
		rc = run(l, buf_str(&text), err);
	}
	if (rc) {
		log_warn(
			"our nftables tables cannot be taken over, made anew: connections passed on to other nodes are "
			"chosen again error=\"%s\"",
			mesh_err_text(err, rc));
		buf_clear(&text);
		rules_load_text(in, want, &text);
		rc = run(l, buf_str(&text), err);
	}
	if (!rc)
		l->likeness = NFT_SAME;
	buf_fini(&text);
	nft_found_fini(&found);
	return rc;
}

static int load(struct steer *l, const struct rules_in *in, struct rules *want, struct mesh_err *err)
{
	if (!l->stands)
		return load_all(l, in, want, err);
	int rc = change(l, &l->now, want, err);
	if (!rc)
		return 0;
	/* Somebody may have flushed the ruleset: if it cannot be changed, everything is loaded. */
	log_warn("a change of our nftables tables failed, made anew error=\"%s\"", mesh_err_text(err, rc));
	return load_all(l, in, want, err);
}

#define ANSWER_S 5 /* for so long a task can still answer a flow that has left it */

/*
 * Deletes UDP flows to tasks that get no new ones any more: a later datagram from the same client port would go
 * there, too.
 */
static void move_datagrams(struct steer *l, const struct rules *want)
{
	struct ct_flows flows = { 0 };
	bool any = false;
	MAP_FOREACH(&l->now.takes, e)
		any |= !map_has(&want->takes, e->key);
	MAP_FOREACH(&l->now.stopping, e)
		any |= !map_has(&want->stopping, e->key);
	if (!any)
		return;
	const struct timeouts udp = timeouts_get();
	int rc = ct_translated(l->nfnl, l->six, &flows);
	for (size_t i = 0; i < flows.len; i++) {
		const struct ct_flow *f = &flows.data[i];
		uint32_t quiet = timeouts_quiet_s(&udp, f);
		if (!rules_moves(&l->now, want, f, quiet))
			continue;
		int failed = ct_forget(l->nfnl, f);
		if (!failed && quiet < ANSWER_S && !f->masqueraded && rules_is_vip(want, &f->dst))
			failed = ct_await_answers(l->nfnl, f, ANSWER_S);
		rc = rc ? rc : failed;
	}
	if (rc)
		log_debug("flows of datagrams at a task that ends are not forgotten error=%s", mesh_code_text(rc));
	vec_fini(&flows);
}

/* Conntrack translates a flow only at its first packet, and a stream may have begun before its port was published. */
static void forget_unserved(struct steer *l, const struct rules *want)
{
	static const char open[] = "open\nudp . ";
	struct port_set opened = { 0 };
	struct ct_flows flows = { 0 };
	bool any = false;
	MAP_FOREACH(&want->elems, e) {
		if (!starts_with(e->key, open) || map_has(&l->now.elems, e->key))
			continue;
		port_set_add(&opened, (unsigned)atoi(e->key + strlen(open)));
		any = true;
	}
	int rc = any ? ct_datagrams(l->nfnl, l->six, &flows) : 0;
	VEC_EACH(&flows, const struct ct_flow, f)
		if (!rc && !f->translated && !f->masqueraded && !f->answered && port_set_has(&opened, f->dport))
			rc = ct_forget(l->nfnl, f);
	if (rc)
		log_warn("streams of datagrams that began before their port reach no task error=%s",
		         mesh_code_text(rc));
	vec_fini(&flows);
}

/* The next datagram of each flow that this deletes goes to a task here. */
static void bring_home(struct steer *l, const struct rules *want)
{
	CLEAN_VEC struct ct_flows flows = { 0 };
	bool any = false;

	MAP_FOREACH(&want->only_here, e) {
		const char *was = map_get(&l->now.only_here, e->key);
		any |= !was || !streq(was, e->value);
	}
	int rc = any ? ct_datagrams(l->nfnl, l->six, &flows) : 0;
	VEC_EACH(&flows, const struct ct_flow, f)
		if (!rc && rules_comes_home(&l->now, want, f))
			rc = ct_forget(l->nfnl, f);
	if (rc)
		log_warn("this host's streams of datagrams do not reach a task that has moved here error=%s",
		         mesh_code_text(rc));
}

int steer_commit(struct steer *l, const struct rules_in *in, int vxlan_ifindex, struct mesh_err *err)
{
	struct rules want = { 0 };
	struct rules_in next = *in;
	next.had_proxied = map_has(&l->now.chains, RULES_TO_PROXY);
	rules_build(&next, &want);

	int rc = set_routes(l, in, &want, vxlan_ifindex, err);
	if (!rc)
		rc = load(l, in, &want, err);
	if (!rc) {
		del_routes(l, &want, vxlan_ifindex);
		move_datagrams(l, &want);
		forget_unserved(l, &want);
		bring_home(l, &want);
	}
	l->stands = !rc;
	rules_fini(rc ? &want : &l->now);
	if (!rc)
		l->now = want;
	return rc;
}

int steer_ban(struct steer *l, const struct bans *b, struct mesh_err *err)
{
	struct buf text = { 0 };
	bool any = b->lists.count;
	if (l->stands)
		rules_bans_text(l->table.s, l->six, b, b->all || !l->bans_stand || any != l->has_bans, &text);
	l->has_bans = any;
	int rc = text.len ? run(l, buf_str(&text), err) : 0;
	l->bans_stand = l->stands && !rc;
	buf_fini(&text);
	return rc;
}

/* ---- counters ------------------------------------------------------------------------------------ */

int steer_count(struct steer *l)
{
	nft_found_fini(&l->counted);
	return read_all(l, &l->counted);
}

struct nft_count steer_counter(const struct steer *l, const char *name)
{
	const struct nft_count *c = map_get(&l->counted.counters, name);
	return c ? *c : (struct nft_count){ 0 };
}

struct nft_count steer_counted(const struct steer *l, enum rules_counting what, const struct ip_addr *ip)
{
	char key[96], text[IP_ADDR_TEXT_MAX];
	snprintf(key, sizeof(key), "%s\n%s", rules_counting[what], ip_addr_format(ip, text));
	const struct nft_count *c = map_get(&l->counted.elems, key);
	return c ? *c : (struct nft_count){ 0 };
}

/* ---- connections --------------------------------------------------------------------------------- */

int steer_translated(struct steer *l, struct ct_flows *out)
{
	return ct_translated(l->nfnl, l->six, out);
}

int steer_redirect(struct steer *l, const struct ip_addr *address, const struct ip_addr *from, const struct ip_addr *to)
{
	struct ct_flows flows = { 0 };
	int rc = steer_translated(l, &flows);
	for (size_t i = 0; i < flows.len && !rc; i++) {
		const struct ct_flow *f = &flows.data[i];
		if (f->mark == rules_origin_mark(from) && memcmp(&f->dst, address, sizeof(*address)) == 0)
			rc = ct_set_mark(l->nfnl, f, to ? rules_origin_mark(to) : 0);
	}
	vec_fini(&flows);
	return rc;
}

/* ---- removal ------------------------------------------------------------------------------------- */

static const struct rules_route *wanted_route(const struct steer *l, const struct ip_addr *dst, unsigned prefix)
{
	char key[64], ip[IP_ADDR_TEXT_MAX];
	snprintf(key, sizeof(key), "%s/%u", ip_addr_format(dst, ip), prefix);
	return map_get(&l->now.routes, key);
}

static void sweep_routes(struct steer *l, int ifindex)
{
	CLEAN_VEC struct kern_routes all = { 0 };
	if (kern_routes(l->k, &all))
		return;

	VEC_EACH(&all, const struct kern_route, r) {
		bool ours = r->ifindex == ifindex && r->protocol == WIRE_PROTOCOL && ip_addr_is_v4(&r->dst) != l->six;
		if (ours && !wanted_route(l, &r->dst, r->prefix))
			del_route(l, &(struct rules_route){ .dst = r->dst, .prefix = r->prefix, .vni = r->has_via },
			          ifindex);
	}
}

/* Only the gateway of parts/egress is a permanent neighbour of the tunnel device that is not ours. */
static void sweep_neighbours(struct steer *l, int ifindex)
{
	const struct ip_addr gateway = egress_gateway(l->six);
	CLEAN_VEC struct kern_neighs all = { 0 };
	if (kern_neighs(l->k, &all))
		return;

	VEC_EACH(&all, const struct kern_neigh, n) {
		if (n->ifindex != ifindex || ip_addr_is_v4(&n->ip) == l->six ||
		    !memcmp(&n->ip, &gateway, sizeof(gateway)))
			continue;
		const struct rules_route *r = wanted_route(l, &n->ip, l->six ? 128 : 32);
		if (!r || !r->vni)
			del_neighbour(l, &n->ip, ifindex);
	}
}

void steer_sweep(struct steer *l, int vxlan_ifindex)
{
	sweep_routes(l, vxlan_ifindex);
	sweep_neighbours(l, vxlan_ifindex);
}

static void remove_one(struct steer *l, int vxlan_ifindex)
{
	struct mesh_err err = { 0 };
	struct buf text = { 0 };
	const char *of = l->six ? "6" : "";
	buf_printf(&text, "add table %s\ndelete table %s\n", l->table.s, l->table.s);
	buf_printf(&text, "add table netdev %s%s\ndelete table netdev %s%s\n", l->name, of, l->name, of);
	int rc = run(l, buf_str(&text), &err);
	if (rc && !l->six) /* a kernel without IPv6 has no table ip6 */
		log_warn("cannot remove our nftables tables error=%s", mesh_err_text(&err, rc));
	buf_fini(&text);
	if (l->six && marked_del(RULES_MARK_BACK))
		log_debug("the rule for answers to IPv6 clients stays, or the kernel has no IPv6");
	steer_sweep(l, vxlan_ifindex);
}

static void remove_tables(struct kern *k, const char *mark, bool six, int vxlan_ifindex)
{
	struct steer *l = NULL;
	if (steer_open(k, mark, six, &l, NULL) == 0)
		remove_one(l, vxlan_ifindex);
	steer_close(l);
}

void steer_remove_six(struct kern *k, const char *mark, int vxlan_ifindex)
{
	remove_tables(k, mark, true, vxlan_ifindex);
}

void steer_remove(struct kern *k, const char *mark, int vxlan_ifindex)
{
	remove_tables(k, mark, false, vxlan_ifindex);
	remove_tables(k, mark, true, vxlan_ifindex);
}
