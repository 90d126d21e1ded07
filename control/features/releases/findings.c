/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the last release of a stack. */
#include "control/features/releases/history.h"
#include "control/why/inquiry.h"

/* Lists the services whose step has not started, and which differ from the release's plan. */
static void list_undeployed(const struct store *s, const struct md_release *r, struct str_list *out)
{
	CLEAN_STRS struct str_list drift = { 0 };
	stack_drift(s, r->stack, release_plan(s, r), &drift);

	LIST_EACH(&r->steps, const struct md_release_step, step) {
		if (step->started_at || step->state == MD_STEP_COMPLETED || step->spec_version == MD_STEP_OVERTAKEN)
			continue;
		if (strs_has(&drift, step->name))
			strs_add(out, step->name);
	}
}

/* A service that has got its new spec has findings of its own, so a failure that is over raises no alarm here. */
static void of_stack(struct inquiry *q, const char *stack)
{
	const struct md_release *r = release_newest(q->s, stack);
	if (!r || r->state == MD_RELEASE_COMPLETED)
		return;

	CLEAN_STRS struct str_list missing = { 0 };
	list_undeployed(q->s, r, &missing);
	if (!missing.n)
		return;

	unsigned long long number = r->number;
	const char *names = why_join(q, &missing);
	struct finding *f;
	q->kind = WHY_STACK;
	q->name = stack;
	if (r->state == MD_RELEASE_RUNNING) {
		f = why_add(q, FINDING_INFO, FOUND_RELEASE, "release %llu has not deployed %s yet", number, names);
		finding_mend(f, "the leader goes on by itself");
	} else {
		f = why_add(q, FINDING_ERROR, FOUND_RELEASE, "release %llu has not deployed %s", number, names);
		finding_mend(f, "fix that and deploy again, or roll the stack back");
	}

	if (r->message)
		finding_evidence(f, "%s", r->message);
	finding_command(f, "meshctl stack history %s", stack);
}

const struct feature_findings releases_findings = { .of_stack = of_stack };
