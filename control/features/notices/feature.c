/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of the notices that the leader posts to the cluster's owner. */
#include "control/api/http/http.h"
#include "control/findings/hooks.h"

extern const struct route notices_routes[];
extern const struct feature_findings notices_findings;
extern const struct feature_jobs notices_jobs;

const struct feature notices_feature = {
	.routes = notices_routes,
	.findings = &notices_findings,
	.jobs = &notices_jobs,
};
