/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of mesh.bandwidth.*. Each node gives its tasks queues for them (dataplane/parts/bandwidth/part.c). */
#include "base/core/mem.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* Tasks that run stay where they are when a label changes. */
static int check_nodes(const struct store *s, const struct md_service *svc, struct mesh_err *err)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
		if (n && md_task_wanted(t) && n->description.level < MD_NETWORKING_LEVEL)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "mesh.bandwidth.*: a task runs on node '%s', whose meshd has no such limits: "
			                 "upgrade it, or move the task first with a constraint",
			                 md_node_name(n));
	}
	return 0;
}

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	if (!md_has_bandwidth(&spec->labels))
		return 0;
	if (store_level(a->store) < MD_NETWORKING_LEVEL)
		return mesh_fail(err, MESH_E_INVALID,
		                 "mesh.bandwidth.*: needs a version of meshd that not all managers run yet");
	LIST_EACH(&spec->task.networks, const struct md_network_config, on)
		if (streq(on->target, "host"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "mesh.bandwidth.*: a task on the network 'host' has no interfaces of its own: "
			                 "use another network, and publish its ports with mode=host");
	return old && !md_has_bandwidth(&old->spec.labels) ? check_nodes(a->store, old, err) : 0;
}

static void name_limits(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_BANDWIDTH, .del = del, .bandwidth = XNEW(struct dp_bandwidth) };
	mesh_id_set(c->bandwidth->service.s, ref->id);
}

static bool fill_limits(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_bandwidth *o = ((struct dp_change *)change)->bandwidth;
	const struct md_service *svc = store_get(s, STORE_SERVICE, ref->id);
	struct md_labels labels;
	if (!svc || !md_has_bandwidth(&svc->spec.labels))
		return false;
	bool valid = md_labels_parse(&svc->spec.labels, &labels, NULL) == 0;
	o->bits_per_s[DP_IN] = labels.bandwidth_in;
	o->bits_per_s[DP_OUT] = labels.bandwidth_out;
	md_labels_fini(&labels);
	return valid;
}

static const struct world_kind kinds[] = { { 'w', MD_NETWORKING_LEVEL, &world_dataplane, name_limits, fill_limits },
	                                   { 0 } };

static void mark(struct disp *d, const struct store_event *ev)
{
	disp_mark_stored(d, 'w', STORE_SERVICE, ev);
}

static unsigned level_of(const char *key)
{
	return starts_with(key, "mesh.bandwidth.") ? MD_NETWORKING_LEVEL : 0;
}

extern const struct feature_findings bandwidth_findings;

const struct feature bandwidth_feature = {
	.admit_service = admit_service,
	.kinds = kinds,
	.mark = mark,
	.label_level = level_of,
	.findings = &bandwidth_findings,
};
