/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of images that no registry has. */
#include "control/manager/feature/feature.h"

extern const struct feature_jobs images_jobs;
extern const struct node_hooks images_agent;

const struct feature images_feature = {
	.jobs = &images_jobs,
	.agent = &images_agent,
};
