/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the packets that nodes have dropped while they watched. */
#include "control/why/drops.h"

#include "control/model/labels/labels.h"
#include "control/model/labels/peers.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/why/allow.h"
#include "control/why/inquiry.h"

#define TOLD_MAX 4
/* Drops for these reasons are normal for a moment after a change. */
#define TRANSIENT "unknown_dst|unknown_src|arp_unknown|not_local|no_port|refusal"
/* Many programs try these, and go on without them. */
#define OPTIONAL "multicast|ipv6|ethertype"

bool why_drop_is_noise(const char *reason)
{
	return streq(reason, "ipv6_nd") || streq(reason, "no_iface") || streq(reason, "icmp");
}

static bool is_harmless(const char *reason)
{
	return why_drop_is_noise(reason) || text_has_any(reason, OPTIONAL "|" TRANSIENT);
}

/* The name is that of a service or a task, such as "shop_db" or "shop_db.1". */
static const struct md_service *service_of(const struct store *s, const char *name)
{
	CLEAN_FREE char *service = xstrndup(name, strcspn(name, "."));
	return store_by_name(s, STORE_SERVICE, service);
}

static const struct md_service *called_service(const struct store *s, const struct why_drop *d)
{
	const struct md_service *named = service_of(s, *d->target ? d->target : d->to_name);
	if (named)
		return named;

	/* Clients of published ports call a node, so only the port tells the service. */
	if (*d->from_name && !store_by_name(s, STORE_NODE, d->to_name))
		return NULL;
	const char *colon = strrchr(d->to, ':');
	unsigned long port = colon ? strtoul(colon + 1, NULL, 10) : 0;
	if (!port)
		return NULL;

	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		LIST_EACH(&v->endpoint.ports, const struct md_port, p)
			if (p->published == port)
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
	if (*name && *place)
		return why_text(q, "%.255s (%.60s)", name, place);
	if (!*name && !*place)
		return "an unknown address";
	return why_text(q, "%.80s", *name ? name : place);
}

static bool is_to_outside(const struct store *s, const struct why_drop *d)
{
	return !*d->target && (!*d->to_name || store_by_name(s, STORE_NODE, d->to_name));
}

static void mend_drop(struct inquiry *q, struct finding *f, const struct why_drop *d, const struct md_service *from,
                      const struct md_service *to)
{
	bool outbound = streq(d->reason, "allow_to");

	if (outbound || streq(d->reason, "allow_from") || streq(d->reason, "default_deny")) {
		CLEAN_FREE char *rule = why_rule_of_drop(q->s, d);
		if (rule)
			finding_evidence(f, "the rule: %s", rule);
		struct why_outside outside;
		if (md_peer_named(d->from_name))
			why_allow_from_peer(q, f, d->from_name, to);
		else if (md_peer_named(d->to_name))
			why_allow_to_peer(q, f, from, d->to_name);
		else if (outbound && is_to_outside(q->s, d) && why_outside_parse(d->to, d->to_host, &outside))
			why_allow_outside(q, f, from, &outside);
		else
			why_allow(q, f, from, to, outbound);
	} else if (streq(d->reason, "source") && to) {
		const char *sources = smap_get(&to->spec.labels, "mesh.publish.sources");
		finding_mend(f, "if that client may call, add its address");
		finding_update(f, to->spec.name, NULL, "--label-add %s",
		               why_quotef(q, "mesh.publish.sources=%s,ADDRESS", sources ?: ""));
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
	} else if (streq(d->reason, "multicast")) {
		finding_mend(
			f,
			"if the program needs it, use a network with the option mesh.multicast=true, which carries "
			"IPv4 between its tasks; on such a network, these are reports of groups or have no receiver");
	} else if (streq(d->reason, "ipv6")) {
		finding_mend(
			f,
			"if the program needs IPv6, use a network that was created with --ipv6, and is not internal");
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
	if (streq(d->reason, "isolated"))
		return WHY_HAS(q, FINDING_WARNING, FOUND_NETWORK);
	if (streq(d->reason, "internal"))
		return WHY_HAS(q, FINDING_WARNING, FOUND_INTERNAL);
	if (streq(d->reason, "flow_full"))
		return WHY_HAS(q, FINDING_WARNING, FOUND_TABLE);
	return false;
}

/* Returns whether a setting of the service could drop packets for this reason. */
static bool may_cause(struct inquiry *q, const char *reason)
{
	const struct str_map *labels = &q->service->spec.labels;
	CLEAN_VEC struct why_networks all = why_networks_of(q->s, q->service);
	WHY_EACH(&all, struct md_network, n)
		if (streq(reason, "default_deny") && md_network_closed(&n->spec))
			return !smap_get(labels, MD_LABEL_ALLOW_FROM);

	if (streq(reason, "allow_from"))
		return smap_get(labels, MD_LABEL_ALLOW_FROM);
	if (streq(reason, "allow_to"))
		return smap_get(labels, MD_LABEL_ALLOW_TO);
	if (streq(reason, "source"))
		return smap_get(labels, "mesh.publish.sources");
	if (streq(reason, "banned"))
		return q->service->endpoint.ports.n > 0;
	return false;
}

static bool was_seen(const struct inquiry *q, const char *reason)
{
	for (size_t i = 0; i < q->facts->drops.n; i++)
		if (streq(q->facts->drops.v[i].reason, reason))
			return true;
	return false;
}

/* Tells a node's count of earlier drops, once for each reason. told has the reasons so far. */
static void tell_total(struct inquiry *q, const struct why_drop *d, struct str_list *told)
{
	if (strs_has(told, d->reason) || was_seen(q, d->reason))
		return;
	strs_add(told, d->reason);

	struct finding *f = why_add(q, FINDING_INFO, FOUND_DROPS, "%s has dropped %llu packets earlier: %.200s",
	                            why_host(q, d->node.s), (unsigned long long)d->count, d->text);
	if (text_has_any(d->reason, "allow_|default_deny")) {
		finding_mend(f, "look who was refused");
		finding_command(f, "meshctl drops --since 24h");
		return;
	}
	finding_evidence(f, "to see whose they are, repeat the call that fails while this command runs");
	mend_drop(q, f, d, NULL, NULL);
}

/* A node with the nft driver counts its drops, but does not see their ends. */
static bool has_no_ends(const struct why_drop *d)
{
	return !*d->from && !*d->from_name && !*d->to && !*d->to_name;
}

static void tell_counted(struct inquiry *q, const struct why_drop *d)
{
	const char *remark = q->service ? ", perhaps of this service" : "";
	struct finding *f = why_add(q, FINDING_INFO, FOUND_DROPS, "%s drops packets%s: %.200s", why_host(q, d->node.s),
	                            remark, d->text);

	finding_evidence(f, "it dropped %llu just now, for the reason %.32s; its driver does not show whose they are",
	                 (unsigned long long)d->count, d->reason);
	mend_drop(q, f, d, NULL, q->service);
}

/* Other findings say why no task serves, so this one is only a note. */
static void tell_refused(struct inquiry *q, const struct why_drop *d)
{
	struct finding *f =
		why_add(q, FINDING_INFO, FOUND_DROPS, "clients of %s are refused: %.200s", q->name, d->text);

	finding_evidence(f, "%s refused %llu just now, from %s, for the reason %.32s", why_host(q, d->node.s),
	                 (unsigned long long)d->count, end_text(q, d->from_name, d->from), d->reason);
	finding_mend(f, "nothing, once a task serves");
	finding_command(f, "meshctl service ps %s", q->name);
}

static bool is_refusal_by_service(const struct inquiry *q, const struct why_drop *d)
{
	return q->service && called_service(q->s, d) == q->service &&
	       text_has_any(d->reason, "no_backend|refusal|wake_late");
}

static bool has_reason(const struct str_list *told, const char *reason)
{
	for (size_t i = 0; i < told->n; i++)
		if (starts_with(told->v[i], reason) && told->v[i][strlen(reason)] == ' ')
			return true;
	return false;
}

/* Returns the name of the service or peer at one end of a drop, or NULL. */
static const char *name_of_end(const struct md_service *service, const char *name)
{
	if (service)
		return service->spec.name;
	return md_peer_named(name) ? name : NULL;
}

/*
 * Tells a drop that a node has just seen, once for each reason and pair of services. told has those so far. Beyond
 * TOLD_MAX, only further reasons are told.
 */
static void tell_drop(struct inquiry *q, const struct why_drop *d, int severity, struct str_list *told)
{
	const struct md_service *from = service_of(q->s, d->from_name);
	const struct md_service *to = called_service(q->s, d);
	bool refusal = is_refusal_by_service(q, d);
	const char *caller = name_of_end(from, d->from_name);
	const char *callee = name_of_end(to, d->to_name);
	const char *key = why_text(q, "%s %s %s", d->reason, caller && !refusal ? caller : "", callee ?: d->to_host);
	if (strs_has(told, key) || (told->n >= TOLD_MAX && has_reason(told, d->reason)))
		return;
	strs_add(told, key);

	if (refusal) {
		tell_refused(q, d);
		return;
	}
	if (has_no_ends(d)) {
		tell_counted(q, d);
		return;
	}

	const char *source = end_text(q, d->from_name, d->from);
	const char *destination = end_text(q, *d->to_name ? d->to_name : d->to_host, d->to);

	struct finding *f = why_add(q, severity, FOUND_DROPS, "packets from %.320s to %.320s are dropped: %.200s",
	                            caller ?: source, callee ?: destination, d->text);
	finding_evidence(f, "%s dropped %llu just now, from %s to %s, for the reason %.32s", why_host(q, d->node.s),
	                 (unsigned long long)d->count, source, destination, d->reason);
	mend_drop(q, f, d, from, to);
}

static bool runs_on(const struct inquiry *q, const char *node)
{
	TASK_EACH(&q->all, t)
		if (md_task_wanted(t) && streq(t->node.s, node))
			return true;
	return false;
}

/* A drop without ends counts only for a service with a rule that causes such drops. */
static bool concerns_service(struct inquiry *q, const struct why_drop *d)
{
	if (!has_no_ends(d))
		return called_service(q->s, d) == q->service || service_of(q->s, d->from_name) == q->service;
	if (!may_cause(q, d->reason))
		return false;
	return text_has_any(d->reason, "source|banned") || runs_on(q, d->node.s);
}

/* A total with a target counts the refusals of that service. */
static bool is_of_node(const struct why_drop *total)
{
	return !*total->target;
}

void why_assess_service_drops(struct inquiry *q)
{
	CLEAN_STRS struct str_list told = { 0 };

	LIST_EACH(&q->facts->drops, const struct why_drop, d) {
		if (!concerns_service(q, d) || was_told(q, d))
			continue;
		if (is_harmless(d->reason) && !is_refusal_by_service(q, d))
			continue;
		tell_drop(q, d, streq(d->reason, "banned") ? FINDING_INFO : FINDING_WARNING, &told);
	}
}

void why_assess_node_drops(struct inquiry *q, const char *node)
{
	CLEAN_STRS struct str_list told = { 0 };

	LIST_EACH(&q->facts->drops, const struct why_drop, d)
		if (streq(d->node.s, node) && !why_drop_is_noise(d->reason))
			tell_drop(q, d, FINDING_INFO, &told);

	LIST_EACH(&q->facts->totals, const struct why_drop, d)
		if (streq(d->node.s, node) && is_of_node(d) && !why_drop_is_noise(d->reason) &&
		    !text_has_any(d->reason, TRANSIENT))
			tell_total(q, d, &told);
}

/* ---- sums ---- */

/* Nodes count their drops by reason alone, so no sum belongs to a service. */
static bool counts_for(const struct why_subject *subject, const struct why_drop *total)
{
	if (!is_of_node(total))
		return false;
	if (subject->kind == WHY_NODE)
		return streq(total->node.s, subject->id);
	return subject->kind == WHY_CLUSTER && !is_harmless(total->reason);
}

void why_tell_drop_totals(struct inquiry *q, const struct why_subject *subject)
{
	CLEAN_STRS struct str_list reasons = { 0 };
	CLEAN_BUF struct buf sums = { 0 };

	LIST_EACH(&q->facts->totals, const struct why_drop, d)
		if (counts_for(subject, d))
			strs_add_once(&reasons, d->reason);

	for (size_t i = 0; i < reasons.n; i++) {
		unsigned long long sum = 0;
		LIST_EACH(&q->facts->totals, const struct why_drop, d)
			if (counts_for(subject, d) && streq(d->reason, reasons.v[i]))
				sum += d->count;
		buf_printf(&sums, "%s%llu %.32s", i ? ", " : "", sum, reasons.v[i]);
	}

	if (reasons.n)
		strs_addf(&q->out->unknown, "whose packets %s dropped so far: %s (see meshctl drops)",
		          subject->kind == WHY_NODE ? "it has" : "the nodes have", buf_str(&sums));
}

void why_tell_refusals(struct inquiry *q, struct why_answer *out)
{
	unsigned long long sum = 0;

	LIST_EACH(&q->facts->totals, const struct why_drop, d)
		if (streq(d->target, q->service->spec.name))
			sum += d->count;
	if (sum && out->kind != WHY_NODE)
		strs_addf(&out->traffic, "refused so far, while no task of %s served: %llu connections or packets",
		          q->service->spec.name, sum);
}
