/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the last release of a stack. */
#include "control/features/releases/history.h"
#include "control/why/inquiry.h"

/* A service that has its new spec speaks for itself, so a failure that is over raises no alarm. */
static void of_stack(struct inquiry *q, const char *stack)
{
	const struct md_release *r = release_find(q->s, stack, 0);
	CLEAN_STRS struct str_list drift = { 0 };
	CLEAN_STRS struct str_list missing = { 0 };
	if (!r || r->state == MD_RELEASE_COMPLETED)
		return;
	stack_drift(q->s, stack, release_plan(q->s, r), &drift);
	for (size_t i = 0; i < r->steps.n; i++) {
		const struct md_release_step *step = &r->steps.v[i];
		if (!step->started_at && step->state != MD_STEP_COMPLETED && step->spec_version != MD_STEP_OVERTAKEN &&
		    strs_has(&drift, step->name))
			strs_add(&missing, step->name);
	}
	if (!missing.n)
		return;
	bool runs = r->state == MD_RELEASE_RUNNING;
	q->kind = WHY_STACK;
	q->name = stack;
	struct finding *f =
		why_add(q, runs ? FINDING_INFO : FINDING_ERROR, FOUND_RELEASE, "release %llu has not deployed %s%s",
	                (unsigned long long)r->number, why_join(q, &missing), runs ? " yet" : "");
	if (r->message)
		finding_evidence(f, "%s", r->message);
	finding_mend(f, "%s",
	             runs ? "the leader goes on by itself" : "fix that and deploy again, or roll the stack back");
	finding_command(f, "meshctl stack history %s", stack);
}

const struct feature_findings releases_findings = { .of_stack = of_stack };
