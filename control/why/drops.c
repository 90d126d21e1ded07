/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the packets that nodes have dropped while they watched. */
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define TOLD_MAX 4
#define PASSING "unknown_dst|unknown_src|arp_unknown|not_local|no_port|refusal" /* normal for a moment after a change */

const char *why_label_with(struct inquiry *q, const struct md_service *v, const char *label, const char *name)
{
	const char *has = smap_get(&v->spec.labels, label);
	if (streq(has, "") || streq(has, "none"))
		return why_quotef(q, "%s=%.80s", label, name);
	return why_quotef(q, "%s=%s,%.80s", label, has, name);
}

void why_allow(struct inquiry *q, struct finding *f, const struct md_service *from, const struct md_service *to,
               bool outbound)
{
	const struct md_service *own = outbound ? from : to, *peer = outbound ? to : from;
	const char *label = outbound ? MD_LABEL_ALLOW_TO : MD_LABEL_ALLOW_FROM;
	finding_mend(f, "if the call is meant to be, allow it");
	if (own)
		finding_update(f, own->spec.name, NULL, "--label-add %s",
		               why_label_with(q, own, label, peer ? peer->spec.name : "SERVICE"));
	else
		finding_command(f, "meshctl policy ls");
}

/* name: "shop_db" or "shop_db.1" */
static const struct md_service *service_of(const struct store *s, const char *name)
{
	CLEAN_FREE char *service = xstrndup(name, strcspn(name, "."));
	return store_by_name(s, STORE_SERVICE, service);
}

/* Clients of published ports call a node. */
static const struct md_service *called_service(const struct store *s, const struct why_drop *d)
{
	const struct md_service *named = service_of(s, *d->target ? d->target : d->to_name);
	const char *colon = strrchr(d->to, ':');
	unsigned long port = colon ? strtoul(colon + 1, NULL, 10) : 0;
	if (named || (*d->from_name && !store_by_name(s, STORE_NODE, d->to_name)))
		return named;

	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		for (size_t i = 0; port && i < v->endpoint.ports.n; i++)
			if (v->endpoint.ports.v[i].published == port)
				return v;
	return NULL;
}

char *why_rule_of_drop(const struct store *s, const struct why_drop *d)
{
	const struct md_service *own =
		streq(d->reason, "allow_to") ? service_of(s, d->from_name) : called_service(s, d);
	return FINDERS_FIRST(denying_rule, s, d->reason, own, store_by_name(s, STORE_NETWORK, d->network));
}

static const char *end_text(struct inquiry *q, const char *name, const char *place)
{
	return *name && *place ? why_text(q, "%.80s (%.60s)", name, place) : why_text(q, "%.80s", *name ? name : place);
}

static void mend_drop(struct inquiry *q, struct finding *f, const struct why_drop *d, const struct md_service *from,
                      const struct md_service *to)
{
	bool outbound = streq(d->reason, "allow_to");
	if (outbound || streq(d->reason, "allow_from") || streq(d->reason, "default_deny")) {
		CLEAN_FREE char *rule = why_rule_of_drop(q->s, d);
		if (rule)
			finding_evidence(f, "the rule: %s", rule);
		why_allow(q, f, from, to, outbound);
	} else if (streq(d->reason, "source") && to) {
		const char *has = smap_get(&to->spec.labels, "mesh.publish.sources");
		finding_mend(f, "if that client may call, add its address");
		finding_update(f, to->spec.name, NULL, "--label-add %s",
		               why_quotef(q, "mesh.publish.sources=%s,ADDRESS", has ?: ""));
	} else if (streq(d->reason, "banned")) {
		finding_mend(f, "if that client may call, lift its ban");
		finding_command(f, "meshctl ban rm ADDRESS");
	} else if (text_has_any(d->reason, "isolated|internal") && from) {
		finding_mend(f, "give the caller %s",
		             streq(d->reason, "internal") ? "a network that is not internal"
		                                          : "the network of that address");
		why_add_network(q, f, from, NULL, "--network-add NETWORK");
	} else if (text_has_any(d->reason, "no_backend|wake_late|refusal") && to && to != q->service) {
		finding_mend(f, "fix the service that is called");
		finding_command(f, "meshctl why %s", to->spec.name);
	} else if (text_has_any(d->reason, "unknown_dst|arp_unknown")) {
		finding_mend(f, "nothing, if a task has just ended; if it lasts, call services by their names");
		finding_command(f, "meshctl drops -f");
	} else {
		finding_mend(f, "look the reason up in the manual's table of drops, and watch whether it lasts");
		finding_command(f, "meshctl drops -f");
	}
}

static bool was_told(const struct inquiry *q, const struct why_drop *d)
{
	/* The finding about a callee also knows whether that is only starting. */
	if (text_has_any(d->reason, "no_backend|refusal|unknown_dst|arp_unknown"))
		return WHY_HAS(q, FINDING_INFO, FOUND_CALLEE);
	if (text_has_any(d->reason, "allow_|default_deny"))
		return WHY_HAS(q, FINDING_WARNING, FOUND_POLICY);
	return (streq(d->reason, "isolated") && WHY_HAS(q, FINDING_WARNING, FOUND_NETWORK)) ||
	       (streq(d->reason, "internal") && WHY_HAS(q, FINDING_WARNING, FOUND_INTERNAL));
}

/* Could a setting of the service be what drops packets for this reason? */
static bool may_cause(struct inquiry *q, const char *reason)
{
	const struct str_map *labels = &q->service->spec.labels;
	CLEAN_VEC struct why_networks all = why_networks_of(q->s, q->service);
	WHY_EACH(&all, struct md_network, n)
		if (streq(reason, "default_deny") && md_network_closed(&n->spec))
			return !smap_get(labels, MD_LABEL_ALLOW_FROM);
	return (streq(reason, "allow_from") && smap_get(labels, MD_LABEL_ALLOW_FROM)) ||
	       (streq(reason, "allow_to") && smap_get(labels, MD_LABEL_ALLOW_TO)) ||
	       (streq(reason, "source") && smap_get(labels, "mesh.publish.sources")) ||
	       (streq(reason, "banned") && q->service->endpoint.ports.n);
}

static bool was_seen(const struct inquiry *q, const char *reason)
{
	for (size_t i = 0; i < q->facts->drops.n; i++)
		if (streq(q->facts->drops.v[i].reason, reason))
			return true;
	return false;
}

/* Nodes count their drops by reason alone, so earlier ones may be those of other services. */
static void assess_totals(struct inquiry *q, const char *node)
{
	CLEAN_STRS struct str_list told = { 0 };
	for (size_t i = 0; i < q->facts->totals.n && told.n < TOLD_MAX; i++) {
		const struct why_drop *d = &q->facts->totals.v[i];
		if (strs_has(&told, d->reason) || was_seen(q, d->reason) || (!node && was_told(q, d)) ||
		    (node ? !streq(d->node.s, node) || text_has_any(d->reason, PASSING) : !may_cause(q, d->reason)))
			continue;
		strs_add(&told, d->reason);
		struct finding *f =
			why_add(q, FINDING_INFO, FOUND_DROPS, "%s has dropped %llu packets earlier%s: %.200s",
		                why_host(q, d->node.s), (unsigned long long)d->count,
		                node ? "" : ", perhaps of this service", d->text);
		bool outbound = streq(d->reason, "allow_to");
		finding_evidence(f, "to see whose they are, repeat the call that fails while this command runs");
		mend_drop(q, f, d, outbound ? q->service : NULL, outbound ? NULL : q->service);
	}
}

void why_assess_drops(struct inquiry *q, const char *node)
{
	CLEAN_STRS struct str_list told = { 0 };
	for (size_t i = 0; i < q->facts->drops.n && told.n < TOLD_MAX; i++) {
		const struct why_drop *d = &q->facts->drops.v[i];
		const struct md_service *from = service_of(q->s, d->from_name), *to = called_service(q->s, d);
		if (node ? !streq(d->node.s, node) : from != q->service && to != q->service)
			continue;
		/* That a service without tasks gets no packets is no news. */
		if (!node &&
		    (was_told(q, d) || (to == q->service && text_has_any(d->reason, "no_backend|refusal|wake_late"))))
			continue;
		const char *key = why_text(q, "%s %s %s", d->reason, from ? from->meta.id : "", to ? to->meta.id : "");
		if (strs_has(&told, key))
			continue;
		strs_add(&told, key);
		bool harmless = node || text_has_any(d->reason, "banned|" PASSING);
		struct finding *f = why_add(q, harmless ? FINDING_INFO : FINDING_WARNING, FOUND_DROPS,
		                            "packets from %s to %s are dropped: %.200s",
		                            from ? from->spec.name : end_text(q, d->from_name, d->from),
		                            to ? to->spec.name : end_text(q, d->to_name, d->to), d->text);
		finding_evidence(f, "%s dropped %llu just now, from %s to %s, for the reason %.32s",
		                 why_host(q, d->node.s), (unsigned long long)d->count,
		                 end_text(q, d->from_name, d->from), end_text(q, d->to_name, d->to), d->reason);
		mend_drop(q, f, d, from, to);
	}
	if (!told.n)
		assess_totals(q, node);
}
