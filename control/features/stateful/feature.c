/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the hooks of mesh.stateful. */
#include "base/core/mem.h"
#include "control/features/stateful/names.h"
#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/service.h"
#include "control/features/stateful/scaling.h"
#include "control/model/labels/slots.h"
#include "control/model/labels/pod.h"

static int check_lasting_slots(const struct md_service_spec *spec, struct mesh_err *err)
{
	enum md_service_mode mode = md_service_mode_of(spec);

	if (mode != MD_MODE_REPLICATED && mode != MD_MODE_GLOBAL)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_STATEFUL
		                 ": a job has no lasting slots: use the mode replicated or global");
	if (smap_get(&spec->labels, MD_LABEL_AUTOSCALE))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_STATEFUL ": " MD_LABEL_AUTOSCALE
		                 " would add and remove members: set the replicas by hand");
	return 0;
}

static int check_companions(const struct md_service_spec *spec, struct mesh_err *err)
{
	bool stateful = md_is_stateful(&spec->labels);
	bool numbered = md_service_mode_of(spec) == MD_MODE_REPLICATED && (stateful || md_pod_name(&spec->labels));

	if (smap_get(&spec->labels, MD_LABEL_GROUP) && !stateful)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_GROUP ": means nothing without " MD_LABEL_STATEFUL "=true");
	if (smap_get(&spec->labels, MD_LABEL_MEMBER_PORTS) && !stateful)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_MEMBER_PORTS ": means nothing without " MD_LABEL_STATEFUL "=true");
	if (smap_get(&spec->labels, MD_LABEL_SKIP) && !numbered)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_SKIP ": is only for a replicated service with " MD_LABEL_STATEFUL
		                 "=true or " MD_LABEL_POD);
	return 0;
}

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	if (check_companions(spec, err))
		return MESH_E_INVALID;
	if (!md_is_stateful(&spec->labels))
		return 0;

	if (check_lasting_slots(spec, err))
		return MESH_E_INVALID;
	if (old && a->warnings)
		scaling_warn(a->tx, old, spec, a->warnings);
	return member_names_admit(spec, err);
}

static bool outdates(const struct str_map *new, const struct str_map *labels)
{
	return md_is_stateful(new) != md_is_stateful(labels);
}

static bool has_trait(const struct md_service *svc, enum service_trait trait)
{
	bool of_members = trait == SERVICE_EXCLUSIVE || trait == SERVICE_ONE_WRITER || trait == SERVICE_NUMBERED;

	return of_members && md_is_stateful(&svc->spec.labels);
}

extern const struct feature_findings stateful_findings;

const struct feature stateful_feature = {
	.findings = &stateful_findings,
	.admit_service = admit_service,
	.kinds = member_names_kinds,
	.mark = member_names_mark,
	.extend_service = member_names_extend_service,
	.outdates = outdates,
	.service_is = has_trait,
};
