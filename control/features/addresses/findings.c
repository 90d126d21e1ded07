/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/addresses/findings.h"

#include "base/core/mem.h"
#include "control/features/addresses/addresses.h"
#include "control/manager/store/restoring.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/network.h"

#define SETTLED_NS (15 * NS_PER_SEC) /* after a takeover; by then the leader knows whether the former holder is dead */

static void find_holders(const struct store *s, const struct md_address *a, int64_t now, struct findings *out)
{
	const struct md_node *holder = store_get(s, STORE_NODE, a->holder.s);
	if (!ID_EMPTY(a->target))
		return;
	if (!address_held_by(a, holder) || md_node_absent(holder)) {
		finding_mend(finding_add(out, FINDING_ERROR, FOUND_ADDRESS, NULL, NULL,
		                         "no node that is ready holds %s", a->addr),
		             "meshctl address inspect %s says what keeps each node from it", a->addr);
		return;
	}
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n != holder && now - a->since >= SETTLED_NS && address_held_by(a, n) && !md_node_absent(n))
			finding_add(out, FINDING_WARNING, FOUND_ADDRESS, n->description.hostname,
			            "unless one of them has just failed, they do not hear each other: fix their "
			            "link",
			            "%s has last said that it holds %s, as does %s", store_node_name(s, n->meta.id),
			            a->addr, store_node_name(s, a->holder.s));
}

static void find_conflict(const struct store *s, const struct md_address *a, struct findings *out)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const struct dp_address_status *st = md_address_status(n, a);
		bool own = address_is_own(n, a->addr);
		bool shared = st && (st->state == DP_ADDRESS_CONFLICT || (st->state == DP_ADDRESS_HELD && st->detail));
		if (md_node_absent(n) || !(own || shared))
			continue;
		CLEAN_FREE char *mend = xasprintf(
			"take it from that machine and from the pool of DHCP, or meshctl address rm %s", a->addr);
		if (own)
			finding_add(out, FINDING_ERROR, FOUND_ADDRESS, n->description.hostname, mend,
			            "%s has %s as an address of its own", md_node_name(n), a->addr);
		else
			finding_add(out, FINDING_ERROR, FOUND_ADDRESS, n->description.hostname, mend,
			            "another machine (%.40s) answers for %s", st->detail ?: "unknown", a->addr);
		return;
	}
}

static void find_program(const struct store *s, const struct md_address *a, struct findings *out)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const char *why = smap_get(&n->description.address_errors, a->addr);
		if (why && !md_node_absent(n))
			finding_add(out, address_held_by(a, n) ? FINDING_ERROR : FINDING_WARNING, FOUND_ADDRESS,
			            n->description.hostname,
			            "fix the program that meshd.conf names there; it is called again within a "
			            "minute",
			            "the address-program of %s fails for %s: %.300s", store_node_name(s, n->meta.id),
			            a->addr, why);
	}
}

static void find_deaf(const struct store *s, const struct md_address *a, struct findings *out)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (address_fault(a, n) == DP_FAULT_LINK_DEAF && !md_node_absent(n) && !address_excludes(a, n))
			finding_add(out, FINDING_ERROR, FOUND_ADDRESS, n->description.hostname,
			            "check its cable, and its port and VLAN at the switch",
			            "%s gets no answers on the link of %s, and other nodes do",
			            store_node_name(s, n->meta.id), a->addr);
}

static void find_standby(const struct store *s, const struct md_address *a, struct findings *out)
{
	size_t able = 0;
	for (size_t i = 0; i < a->nodes.n; i++) {
		const struct md_node *n = store_get(s, STORE_NODE, a->nodes.v[i]);
		able += n && !address_unable(a, n);
	}
	if (able == 1 && store_count(s, STORE_NODE) > 1)
		finding_mend(finding_add(out, FINDING_WARNING, FOUND_ADDRESS, NULL, NULL,
		                         "no second node could take %s over", a->addr),
		             "meshctl address inspect %s says what keeps each node from it", a->addr);
}

static void find_ipv6(const struct store *s, const struct md_address *a, struct findings *out)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress && !n->spec.ipv6_enabled && strchr(a->addr, ':'))
			finding_add(out, FINDING_WARNING, FOUND_ADDRESS, NULL, "meshctl network update --ipv6 ingress",
			            "published ports do not answer on %s: the ingress network has no IPv6", a->addr);
}

void doctor_address_find(const struct store *s, const struct md_address *a, int64_t now, struct findings *out)
{
	if (a->state != MD_ADDRESS_ACTIVE)
		return;
	find_conflict(s, a, out);
	find_holders(s, a, now, out);
	find_deaf(s, a, out);
	find_program(s, a, out);
	find_ipv6(s, a, out);
	find_standby(s, a, out);
}

/* No node is given an address in a drill, and the drill's own finding says so. */
static void of_cluster(const struct store *s, int64_t now, struct findings *out)
{
	if (restoring_is_drill(s))
		return;
	STORE_EACH(s, STORE_ADDRESS, struct md_address, a)
		doctor_address_find(s, a, now, out);
}

const struct feature_findings addresses_findings = { .of_service = why_assess_egress,
	                                             .tell_ways_out = why_tell_egress,
	                                             .plan = doctor_plan_egress,
	                                             .of_cluster = of_cluster };
