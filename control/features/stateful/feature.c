/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the hooks of mesh.stateful. */
#include "base/core/mem.h"
#include "control/features/stateful/names.h"
#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"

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

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	(void)old;
	if (!smap_get(&spec->labels, MD_LABEL_STATEFUL))
		return 0;

	if (store_level(a->store) < MD_MEMBERS_LEVEL)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_STATEFUL ": needs a version of meshd that not all managers run yet");
	if (md_is_stateful(&spec->labels) && check_lasting_slots(spec, err))
		return MESH_E_INVALID;
	return member_names_admit(spec, err);
}

static bool outdates(const struct str_map *new, const struct str_map *labels)
{
	return md_is_stateful(new) != md_is_stateful(labels);
}

static unsigned level_of(const char *key)
{
	return streq(key, MD_LABEL_STATEFUL) ? MD_MEMBERS_LEVEL : 0;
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
	.label_level = level_of,
	.service_is = has_trait,
};
