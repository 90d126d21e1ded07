/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of rules between services, and of bans. */
#include "base/net/ip_addr.h"
#include "control/api/http/http.h"
#include "control/features/policy/bans.h"
#include "control/features/policy/check.h"
#include "control/features/policy/rules.h"
#include "control/findings/hooks.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/exposure/inside.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/peers.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/bans.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* ---- rules ---- */

/* Ranges are for clients and servers outside: a task is known by its service, as its address is used again. */
static int check_range(const struct store *s, const char *label, const struct md_policy_rule *a, struct mesh_err *err)
{
	struct ip_addr range, subnet;
	unsigned prefix, bits;
	if (!a->range || ip_addr_parse(a->range, &range, &prefix))
		return 0;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		for (size_t i = 0; i < n->ipam.configs.n; i++)
			if (!ip_addr_parse(n->ipam.configs.v[i].subnet, &subnet, &bits) && prefix >= bits &&
			    ip_addr_is_v4(&range) == ip_addr_is_v4(&subnet) &&
			    ip_addr_same_prefix(&range, &subnet, bits + (ip_addr_is_v4(&subnet) ? 96 : 0)))
				return mesh_fail(
					err, MESH_E_INVALID,
					"label %s: '%s' is of network '%s', whose tasks are known by their services: "
					"name those",
					label, a->text, n->spec.name);
	return 0;
}

/* A leader of an earlier level could not read the labels of such a service. */
static int check_peers(const struct store *s, const char *label, const struct md_policy_rules *rules,
                       struct mesh_err *err)
{
	LIST_EACH(&rules->part, const struct md_policy_rule, r)
		if (md_peer_named(r->service) && store_level(s) < STORE_LEVEL_PRIVATE)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "label %s: '%s' names a peer of the VPN: upgrade all managers first", label,
			                 r->text);
	return 0;
}

static const char *why_no_rules(const struct md_node *n)
{
	const char *driver = n->description.data_plane;
	if (!driver)
		return "no data plane";
	if (starts_with(driver, "nft"))
		return "it has the nft driver, and rules need eBPF";
	return "its data plane does not run";
}

/* Tasks that run stay where they are when a label changes. */
static int check_holders(const struct store *s, const char *self, struct mesh_err *err)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		const struct md_node *n =
			streq(t->service.s, self) && *self ? store_get(s, STORE_NODE, t->node.s) : NULL;
		if (!n || !md_task_wanted(t))
			continue;
		if (!sched_enforces_policy(n))
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"mesh.allow.*: a task runs on node '%s', which does not enforce rules (%s): move "
				"it first with a constraint",
				n->description.hostname, why_no_rules(n));
	}
	return 0;
}

static int check_policy(const struct store *s, const struct md_service_spec *spec, const char *self,
                        const struct md_labels *t, struct mesh_err *err)
{
	const char *label = smap_get(&spec->labels, MD_LABEL_ALLOW_FROM) ? MD_LABEL_ALLOW_FROM : MD_LABEL_ALLOW_TO;
	bool ours = spec->task.networks.n;
	for (size_t i = 0; i < spec->task.networks.n; i++)
		ours &= store_get(s, STORE_NETWORK, spec->task.networks.v[i].target) != NULL;
	if (!ours)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: only for services on networks of the cluster (--network): "
		                 "host and bridge networks have no policy",
		                 label);
	if (md_pod_name(&spec->labels))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: not for the tasks of a pod (" MD_LABEL_POD
		                 "): they use each other's addresses",
		                 label);
	int rc = check_peers(s, MD_LABEL_ALLOW_FROM, &t->from, err);
	if (!rc)
		rc = check_peers(s, MD_LABEL_ALLOW_TO, &t->to, err);
	for (size_t i = 0; i < t->from.part.n && !rc; i++)
		rc = check_range(s, MD_LABEL_ALLOW_FROM, &t->from.part.v[i], err);
	for (size_t i = 0; i < t->to.part.n && !rc; i++)
		rc = check_range(s, MD_LABEL_ALLOW_TO, &t->to.part.v[i], err);
	return rc ? rc : check_holders(s, self, err);
}

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	struct md_labels labels;
	if (!md_has_policy(&spec->labels))
		return 0;
	int rc = md_labels_parse(&spec->labels, &labels, err);
	if (!rc)
		rc = check_policy(a->store, spec, old ? old->meta.id : "", &labels, err);
	md_labels_fini(&labels);
	return rc;
}

static int admit_network(const struct store *, const struct md_network_spec *spec, struct mesh_err *err)
{
	const char *by_default = smap_get(&spec->driver.options, MD_NETWORK_DEFAULT);
	if (by_default && !streq(by_default, "deny") && !streq(by_default, "allow"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "network '%s': option " MD_NETWORK_DEFAULT ": '%s' is none of allow, deny", spec->name,
		                 by_default);
	return 0;
}

static void extend_service(const struct store *s, const struct md_service *svc, const struct md_network *net,
                           const struct md_labels *labels, struct dp_service *o)
{
	o->policy = policy_flags_of(&svc->spec.labels);
	/* Tasks that publish ports also meet on the ingress network: there they are as closed as on their own. */
	if (net->spec.ingress && world_any_network(s, svc, md_network_closed))
		o->policy |= DP_POLICY_CLOSED;
	if (!labels)
		return;
	for (size_t i = 0; i < labels->from.part.n; i++)
		policy_put_rules(s, svc, false, &labels->from.part.v[i], o);
	for (size_t i = 0; i < labels->to.part.n; i++)
		policy_put_rules(s, svc, true, &labels->to.part.v[i], o);
	if (o->names.n)
		cluster_inside(s, &o->inside);
}

/* ---- bans ---- */

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	if (ev->object == STORE_BANS)
		c->due = 0;
}

static void step(struct feature_ctx *c)
{
	if (c->due <= c->orch->now)
		c->due = bans_expire(c->orch->tx);
}

static void name_bans(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_BANS, .del = del, .bans = XNEW(struct dp_bans) };
	mesh_id_set(c->bans->id, ref->id);
}

static bool fill_bans(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_bans *o = ((struct dp_change *)change)->bans;
	const struct md_bans *l = store_get(s, STORE_BANS, ref->id);
	for (size_t i = 0; l && i < l->bans.n; i++)
		strs_add(&o->addresses, l->bans.v[i].address);
	return o->addresses.n;
}

static const struct world_kind kinds[] = {
	{ .letter = 'b', .list = &world_dataplane, .name = name_bans, .fill = fill_bans },
	{ 0 },
};

static void mark(struct disp *d, const struct store_event *ev)
{
	disp_mark_stored(d, 'b', STORE_BANS, ev);
	if (ev && (cluster_inside_changes(ev) || ev->object == STORE_PEER))
		disp_mark_naming(d);
}

static char *denying_rule(const struct store *s, const char *reason, const struct md_service *own,
                          const struct md_network *net)
{
	static const char *const reasons[] = { [DP_DENY_FROM] = "allow_from",
		                               [DP_DENY_TO] = "allow_to",
		                               [DP_DENY_DEFAULT] = "default_deny" };
	for (enum dp_verdict why = DP_ALLOW + 1; why < ARRAY_SIZE(reasons); why++)
		if (streq(reasons[why], reason))
			return policy_denying_rule(s, why, own, net);
	return NULL;
}

static char *forbidding_rule(const struct store *s, const struct md_service *from, const struct md_service *to,
                             uint32_t port)
{
	struct policy_verdicts v = { .brief = true };
	policy_check(s, &(struct policy_end){ .service = from }, &(struct policy_end){ .service = to }, port, &v);

	char *rule = NULL;
	if (!policy_verdicts_allow(&v) && v.on.n)
		rule = xstrdup(v.on.v[0].rule ?: "");
	policy_verdicts_fini(&v);
	return rule;
}

static const struct feature_findings findings = { .denying_rule = denying_rule, .forbidding_rule = forbidding_rule };
extern const struct route policy_routes[];

const struct feature policy_feature = {
	.admit_service = admit_service,
	.admit_network = admit_network,
	.on_event = on_event,
	.step = step,
	.kinds = kinds,
	.mark = mark,
	.extend_service = extend_service,
	.routes = policy_routes,
	.findings = &findings,
};
