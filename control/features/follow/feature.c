/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of stacks that follow a repository. */
#include "control/api/http/http.h"
#include "control/features/follow/requests.h"
#include "control/manager/feature/feature.h"

static void on_stack(struct store_tx *tx, const char *stack, enum stack_event event)
{
	if (event == STACK_FIRST_RELEASE)
		follow_first_release(tx, stack);
	else if (event == STACK_ROLLED_BACK)
		follow_suspend(tx, stack, "the stack was rolled back");
	else
		follow_remove(tx, stack);
}

extern const struct route follow_routes[];
extern const struct feature_findings follow_findings;
extern const struct feature_jobs follow_jobs;

const struct feature follow_feature = {
	.on_stack = on_stack,
	.check_secret_removal = follow_check_unused,
	.routes = follow_routes,
	.findings = &follow_findings,
	.jobs = &follow_jobs,
};
