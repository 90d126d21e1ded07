/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the hooks of mesh.ready. */
#include "base/core/mem.h"
#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/ready.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	(void)old;
	if (!smap_get(&spec->labels, MD_LABEL_READY))
		return 0;

	if (store_level(a->store) < MD_MEMBERS_LEVEL)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY ": needs a version of meshd that not all managers run yet");
	return 0;
}

static bool outdates(const struct str_map *new, const struct str_map *labels)
{
	return !md_ready_same(new, labels);
}

static unsigned level_of(const char *key)
{
	return streq(key, MD_LABEL_READY) ? MD_MEMBERS_LEVEL : 0;
}

const struct feature ready_feature = {
	.admit_service = admit_service,
	.outdates = outdates,
	.label_level = level_of,
};
