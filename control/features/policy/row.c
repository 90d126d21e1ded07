/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/policy/row.h"

#include "base/core/mem.h"
#include "control/features/policy/check.h"
#include "control/features/policy/rules.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/peers.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* One direction of a service's rules, and where its words go. */
struct side {
	const struct store *s;
	const struct md_service *svc;
	bool to;
	struct str_list *named, *idle;
};

/* Why not is set to the reason of a refusal. */
static bool connects(const struct side *x, const struct policy_end *peer, uint32_t port, char **why_not)
{
	const struct policy_end own = { .service = x->svc };
	struct policy_verdicts v = { .brief = true };
	policy_check(x->s, x->to ? &own : peer, x->to ? peer : &own, port, &v);
	bool yes = policy_verdicts_allow(&v);
	if (!yes)
		str_set(why_not, v.on.v[0].rule);
	policy_verdicts_fini(&v);
	return yes;
}

static void name(const struct side *x, const char *text)
{
	strs_add_once(x->named, text);
}

/* The peer's own label may consent to some ports only: names it with these. */
static bool connects_by_port(const struct side *x, const struct policy_end *peer, const char *text)
{
	struct md_labels p;
	char *why_not = NULL;
	bool any = false;
	if (!peer->service)
		return false;
	(void)md_labels_parse(&peer->service->spec.labels, &p, NULL);
	const struct md_policy_rules *theirs = x->to ? &p.from : &p.to;
	for (size_t i = 0; i < theirs->part.n; i++) {
		uint32_t port = theirs->part.v[i].port;
		if (!port || !connects(x, peer, port, &why_not))
			continue;
		CLEAN_FREE char *with_port = xasprintf("%s:%u", text, port);
		name(x, with_port);
		any = true;
	}
	free(why_not);
	md_labels_fini(&p);
	return any;
}

static bool peer_of(const struct store *s, const struct dp_rule *r, struct policy_end *out)
{
	unsigned bits;
	*out = (struct policy_end){ .service = store_get(s, STORE_SERVICE, r->service.s),
		                    .peer = store_get(s, STORE_PEER, r->service.s) };
	if (out->service || out->peer)
		return true;
	if (ip_addr_parse(r->range, &out->outside, &bits))
		return false;
	out->free_bits = (ip_addr_is_v4(&out->outside) ? 32 : 128) - bits;
	/* No address at all would mean a task. */
	out->outside.b[15] |= ip_addr_is_none(&out->outside);
	return true;
}

static const char *absence_of(const struct md_policy_rule *a)
{
	if (a->stack)
		return "no such stack";
	return md_peer_named(a->service) ? "no such peer" : "no such service";
}

static void put_part(const struct side *x, const struct md_policy_rule *a)
{
	struct dp_service *o = sch_new(&dp_service_schema);
	struct policy_end peer;
	CLEAN_FREE char *why_not = xstrdup(absence_of(a));
	bool yes = false;
	policy_put_rules(x->s, x->svc, x->to, a, o);
	if (a->host && policy_host_is_service(x->s, x->svc, a->host)) {
		str_set(&why_not, "it is a service: write its name without '" MD_HOST_PREFIX "'");
	} else if (a->host) {
		peer = policy_end_of_host(a->host);
		yes = connects(x, &peer, a->port, &why_not);
	}
	for (size_t i = 0; i < o->rules.n && !yes; i++)
		yes = peer_of(x->s, &o->rules.v[i], &peer) && connects(x, &peer, a->port, &why_not);
	if (yes)
		name(x, a->text);
	for (size_t i = 0; i < o->rules.n && !yes && !a->port && !a->stack; i++)
		yes = peer_of(x->s, &o->rules.v[i], &peer) && connects_by_port(x, &peer, a->text);
	if (!yes)
		strs_addf(x->idle, "%s (%s)", a->text, why_not);
	sch_free(&dp_service_schema, o);
}

/* Without mesh.allow.from the networks decide. */
static void put_default_callers(const struct side *x)
{
	const struct md_service_spec *spec = &x->svc->spec;
	size_t closed = 0;
	for (size_t i = 0; i < spec->task.networks.n; i++) {
		const struct md_network *n = store_get(x->s, STORE_NETWORK, spec->task.networks.v[i].target);
		closed += n && md_network_closed(&n->spec);
	}
	if (!closed)
		name(x, "everybody");
	for (size_t i = 0; closed && i < spec->task.networks.n; i++) {
		const struct md_network *n = store_get(x->s, STORE_NETWORK, spec->task.networks.v[i].target);
		CLEAN_FREE char *text = n && !md_network_closed(&n->spec) ? xasprintf("all on %s", n->spec.name) : NULL;
		if (text)
			name(x, text);
	}
	if (closed && x->svc->endpoint.ports.n)
		name(x, "outside");
}

void policy_row(const struct store *s, const struct md_service *svc, struct policy_row *out)
{
	struct side from = { s, svc, false, &out->callers, &out->idle },
		    to = { s, svc, true, &out->called, &out->idle };
	struct md_labels p;
	*out = (struct policy_row){ .has_policy = md_has_policy(&svc->spec.labels) };
	(void)md_labels_parse(&svc->spec.labels, &p, NULL);
	for (size_t i = 0; i < p.from.part.n; i++)
		put_part(&from, &p.from.part.v[i]);
	for (size_t i = 0; i < p.to.part.n; i++)
		put_part(&to, &p.to.part.v[i]);
	if (!smap_get(&svc->spec.labels, MD_LABEL_ALLOW_FROM))
		put_default_callers(&from);
	if (!smap_get(&svc->spec.labels, MD_LABEL_ALLOW_TO))
		name(&to, "everybody");
	out->has_policy |= !out->callers.n || !streq(out->callers.v[0], "everybody");
	if (!out->callers.n)
		name(&from, "nobody");
	if (!out->called.n)
		name(&to, "nobody");
	md_labels_fini(&p);
}

void policy_row_fini(struct policy_row *r)
{
	strs_clear(&r->callers);
	strs_clear(&r->called);
	strs_clear(&r->idle);
}
