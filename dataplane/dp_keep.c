/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/dp_keep.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_subnets.h"
#include "dataplane/egress/egress.h"
#include "dataplane/forwarding.h"
#include "dataplane/netlink/kept.h"
#include "dataplane/netlink/legacy.h"
#include "dataplane/netlink/marked.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nft/compare.h"
#include "dataplane/nft/compile.h"
#include "dataplane/nft/foreign.h"
#include "dataplane/nft/sources.h"
#include "dataplane/pins.h"

#define LINKS_EVERY_NS (5 * NS_PER_SEC)
#define REST 20     /* after a comparison, as a multiple of its time */
#define OWN_RESTS 5 /* so many of those, while all changes of the ruleset seem to be ours */

struct dp_keep {
	struct map set;               /* netlink/kept.h */
	uint32_t generation, commits; /* of the ruleset and of compile.h, at the last comparison */
	bool settled;                 /* all tables were known then */
	int64_t tables_at, own_at, links_at;
};

void dp_keep_open(struct dp *d)
{
	d->keep = XNEW(struct dp_keep);
	kern_keep_in(d->wire.k, &d->keep->set);
}

void dp_keep_close(struct dp *d)
{
	if (d->keep)
		map_free_values(&d->keep->set);
	free(d->keep);
}

/* ---- sysctls ------------------------------------------------------------------------------------- */

/* Switches IPv6 forwarding on again. Only the tasks' way out needs it. */
static void keep_forwarding6(struct dp *d)
{
	char on[8];
	if (!d->wire.forwards6 || sysctl_get("net/ipv6/conf/all/forwarding", on, sizeof(on)) || strcmp(on, "0") != 0)
		return;
	int rc = wire_forward6(&d->wire);
	log_warn("somebody turned net.ipv6.conf.all.forwarding off, turned on again error=%s",
	         rc ? mesh_code_text(rc) : "");
}

/* Without forwarding no packet gets to a task or out of it. */
void dp_keep_forwarding(struct dp *d)
{
	char on[8];
	keep_forwarding6(d);
	if (sysctl_get("net/ipv4/ip_forward", on, sizeof(on)) || strcmp(on, "0") != 0)
		return;
	int rc = forwarding_enable(d->wire.forwarding, false, NULL);
	d->forwarding_lost++;
	if (rc)
		log_error("somebody turned net.ipv4.ip_forward off, and it cannot be turned on again: published ports "
		          "and "
		          "the tasks' way out are dead error=%s",
		          mesh_code_text(rc));
	else
		log_warn("somebody turned net.ipv4.ip_forward off, turned on again");
}

static bool keep_sysctls(struct dp *d)
{
	char on[8];
	dp_keep_forwarding(d);
	wire_sysctls(&d->wire);
	(void)!reserve_keep(&d->reserved_ports, &d->published); /* a pass logs the error */
	if (!d->has_proxies || sysctl_get("net/ipv6/conf/all/proxy_ndp", on, sizeof(on)) || !streq(on, "0"))
		return true;
	d->proxies_stand = false;
	return false;
}

/* ---- links and routes ---------------------------------------------------------------------------- */

static const struct wire_iface *iface_at(const struct dp *d, int ifindex)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (t->nets.v[i].wire.ifindex == ifindex)
				return &t->nets.v[i].wire;
	}
	return NULL;
}

/* Sets a link up that is down, if it is ours and has to be up. Returns whether it did. */
static bool raise_link(struct dp *d, const struct kern_link *l)
{
	const struct wire_iface *task = iface_at(d, l->ifindex);
	const char *end = starts_with(l->name, d->name) ? l->name + strlen(d->name) : "";
	bool needed = task || l->ifindex == d->vxlan_ifindex || streq(end, "hold") || streq(end, "held");
	for (int i = 0; i < 2; i++)
		needed |= l->ifindex == d->wireguard.link[i].ifindex && d->wireguard.link[i].up;
	if (!needed)
		return false;
	int rc = kern_link_up(d->wire.k, l->ifindex, 0);
	if (!rc && task)
		rc = wire_route(&d->wire, task);
	if (!rc && l->ifindex == d->vxlan_ifindex && d->drv->routes)
		rc = d->drv->attach_vxlan(d, NULL);
	if (rc)
		log_error("cannot set a link of ours up again link=%s error=%s", l->name, mesh_code_text(rc));
	return !rc;
}

static bool keep_links(struct dp *d)
{
	struct kern_links links = { 0 };
	bool changed = false;
	if (kern_links(d->wire.k, &links) == 0) {
		VEC_EACH(&links, const struct kern_link, l)
			changed |= !l->up && raise_link(d, l);
		changed |= kept_restore(&d->keep->set, d->wire.k, &links, d->name) > 0;
	}
	vec_fini(&links);
	if (d->steer6 && marked_keep(RULES_MARK_BACK))
		log_debug("cannot set the routing rule for answers to IPv6 clients");
	dp_subnets_claim(d);
	return !changed;
}

/* ---- tables -------------------------------------------------------------------------------------- */

static bool keep_fence(struct dp *d)
{
	forwarding_keep(d->wire.forwarding, true);
	return true;
}

static bool keep_driver(struct dp *d)
{
	struct source_ranges sources = { 0 };
	if (!d->nft_stands)
		return true; /* the next pass writes all */
	sources_plan(&d->avoided, &sources);
	d->nft_stands = d->drv->commit ? d->drv->stands(d) : nft_stands(d->nft, &d->leaving, &sources);
	vec_fini(&sources);
	return d->nft_stands;
}

static bool keep_nat(struct dp *d)
{
	return nat_stands(d->nat, d->foreign);
}

/* A saved ruleset may bring tables back that nothing here uses now. */
static bool keep_unused_away(struct dp *d)
{
	const struct {
		const char *family, *end;
		bool used;
	} all[] = {
		{ "ip", "", !d->steer },          { "ip6", "", !d->steer },        { "ip", "_fw", !d->steer },
		{ "ip6", "_fw", !d->steer },      { "ip", "_lb", d->steer },       { "netdev", "_lb", d->steer },
		{ "ip6", "_lb", d->steer6 },      { "netdev", "_lb6", d->steer6 }, { "ip", "_addr", d->addresses },
		{ "ip6", "_addr", d->addresses },
	};
	bool found = false;
	for (size_t i = 0; d->swept && i < ARRAY_SIZE(all); i++) {
		CLEAN_FREE char *name = xasprintf("%s%s", d->name, all[i].end);
		found |= !all[i].used && nft_discard(d->foreign, all[i].family, name);
	}
	return !found;
}

/* ---- the loop ------------------------------------------------------------------------------------ */

static const struct {
	const char *what;
	bool in_ruleset;
	bool (*keep)(struct dp *d); /* false: it differed, and the next pass completes the repair */
} parts[] = {
	{ "sysctls", false, keep_sysctls },
	{ "links and routes", false, keep_links },
	{ "the table that limits forwarding", true, keep_fence },
	{ "the driver's tables", true, keep_driver },
	{ "the tables for tasks", true, task_net_stands },
	{ "the table for nodes behind NAT", true, keep_nat },
	{ "the routes for mesh.egress", false, dp_egress_routes_stand },
	{ "the tables for mesh.egress", true, dp_egress_tables_stand },
	{ "unused tables", true, keep_unused_away },
};

/* Returns the earliest time of the next call. */
static int64_t keep_parts(struct dp *d, bool in_ruleset)
{
	int64_t began = clock_mono_ns();
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		if (parts[i].in_ruleset != in_ruleset || parts[i].keep(d))
			continue;
		log_warn("somebody has changed what is ours, it is restored what=\"%s\"", parts[i].what);
		d->dirty |= d->passes > 0;
	}
	return began + REST * (clock_mono_ns() - began);
}

/* A commit of ours that changes nothing raises no generation, and can hide another program's until own_at. */
static bool ruleset_is_due(struct dp *d, int64_t now)
{
	struct dp_keep *k = d->keep;
	uint32_t generation, commits = compile_commits();
	bool settled = d->swept && d->nft_stands;
	if (now < k->tables_at || foreign_generation(d->foreign, &generation))
		return false;
	bool ours = generation - k->generation == commits - k->commits && now < k->own_at;
	if (settled == k->settled && (generation == k->generation || ours))
		return false;
	k->generation = generation;
	k->commits = commits;
	k->settled = settled;
	return true;
}

void dp_keep(struct dp *d)
{
	int64_t now = clock_mono_ns();
	forwarding_keep(d->wire.forwarding, false);
	if (ruleset_is_due(d, now)) {
		d->keep->tables_at = keep_parts(d, true);
		d->keep->own_at = now + OWN_RESTS * (d->keep->tables_at - now);
	}
	if (now >= d->keep->links_at)
		d->keep->links_at = keep_parts(d, false) + LINKS_EVERY_NS;
}

/* ---- status -------------------------------------------------------------------------------------- */

void dp_machine_get(const struct dp *d, struct dp_machine *out)
{
	char text[64];
	unsigned low = 32768, high = 60999;
	struct port_set reserved = { 0 };
	CLEAN_FREE char *all = xcalloc(1, PORT_SET_TEXT_MAX);
	*out = (struct dp_machine){ .mtu = d->underlay_mtu, .forwarding_lost = d->forwarding_lost };
	CLEAN_FREE char *pins = xasprintf("%s/bpf", d->run_dir);
	out->pins_end = d->drv && d->drv->pins && !pins_last(pins);
	out->subnet_taken = d->subnet_taken;
	out->leaves[0] = d->leaves[0];
	out->leaves[1] = d->leaves[1];
	out->has_legacy = legacy_has(false, SHARED_TABLE) || legacy_has(true, SHARED_TABLE);
	out->forwarding = sysctl_get("net/ipv4/ip_forward", text, sizeof(text)) || strcmp(text, "0") != 0;
	if (sysctl_get("net/ipv4/ip_local_port_range", text, sizeof(text)) == 0)
		(void)!sscanf(text, "%u %u", &low, &high); /* the kernel's defaults stay */
	if (sysctl_get("net/ipv4/ip_local_reserved_ports", all, PORT_SET_TEXT_MAX) || port_set_parse(all, &reserved))
		return;
	for (unsigned p = low; p <= high && p < 65536; p++) {
		out->ports++;
		out->ports_reserved += port_set_has(&reserved, p);
	}
}
