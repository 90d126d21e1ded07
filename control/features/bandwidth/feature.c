/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of mesh.bandwidth.*. Each node gives its tasks queues for them (dataplane/parts/bandwidth/part.c). */
#include "base/core/mem.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static int admit_service(const struct admission *, const struct md_service_spec *spec, const struct md_service *,
                         struct mesh_err *err)
{
	if (!md_has_bandwidth(&spec->labels))
		return 0;
	LIST_EACH(&spec->task.networks, const struct md_network_config, on)
		if (streq(on->target, "host"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "mesh.bandwidth.*: a task on the network 'host' has no interfaces of its own: "
			                 "use another network, and publish its ports with mode=host");
	return 0;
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

static const struct world_kind kinds[] = {
	{ .letter = 'w', .list = &world_dataplane, .name = name_limits, .fill = fill_limits },
	{ 0 },
};

static void mark(struct disp *d, const struct store_event *ev)
{
	disp_mark_stored(d, 'w', STORE_SERVICE, ev);
}

extern const struct feature_findings bandwidth_findings;

const struct feature bandwidth_feature = {
	.admit_service = admit_service,
	.kinds = kinds,
	.mark = mark,
	.findings = &bandwidth_findings,
};
