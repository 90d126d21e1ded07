/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the hooks of mesh.job.timeout. The agent of the task's node enforces the limit. */
#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/timeout.h"
#include "control/model/objects/service.h"

static int admit_service(const struct admission *, const struct md_service_spec *spec, const struct md_service *,
                         struct mesh_err *err)
{
	if (!smap_get(&spec->labels, MD_LABEL_TIMEOUT))
		return 0;

	enum md_service_mode mode = md_service_mode_of(spec);
	if (mode != MD_MODE_REPLICATED_JOB && mode != MD_MODE_GLOBAL_JOB)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_TIMEOUT ": needs a job: the mode replicated-job or global-job");
	return 0;
}

const struct feature timeout_feature = {
	.admit_service = admit_service,
};
