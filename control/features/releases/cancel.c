/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/cancel.h"

#include "control/features/releases/history.h"
#include "control/features/releases/progress.h"
#include "control/features/releases/rollout.h"
#include "control/model/labels/labels.h"
#include "control/model/stacks/history.h"

/* The field `clock` says how a job's run is timed, and a job that runs once has no other use for it. */
static void cancel_job(const struct store *s, struct store_tx *tx, const struct md_service *svc)
{
	if (!svc || !svc->job_status || !spec_runs_once(&svc->spec) || job_is_cancelled(svc))
		return;

	const struct rollout o = rollout_of(s, svc, ROLLOUT_IGNORE_FAILURES);
	if (rollout_converged(&o))
		return;

	struct md_service *job = store_tx_edit(tx, STORE_SERVICE, svc->meta.id);
	if (job)
		job->job_status->clock = MD_JOB_CANCELLED;
}

static void resume_job(struct store_tx *tx, const struct md_service *svc)
{
	if (!job_is_cancelled(svc))
		return;

	struct md_service *job = store_tx_edit(tx, STORE_SERVICE, svc->meta.id);
	job->job_status->clock = MD_JOB_UNTIMED;
}

void cancel_for_release(const struct store *s, struct store_tx *tx, const struct md_release *next)
{
	const struct md_release *last = release_newest(s, next->stack);
	if (last && last->state == MD_RELEASE_RUNNING)
		release_supersede(store_tx_edit(tx, STORE_RELEASE, last->meta.id), store_tx_now(tx));

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		if (!stack_has(next->stack, svc))
			continue;

		const struct md_release_step *step = md_release_step(next, svc->spec.name);
		if (step && step->action == MD_ACTION_KEEP)
			resume_job(tx, svc);
		else
			cancel_job(s, tx, svc);
	}
}

/* Scaling and restarting ask for no version. A client that sends the running spec again asks for that version. */
static bool asks_for_a_version(enum spec_origin origin, const struct md_service *svc, const struct md_service *old)
{
	if (origin != SPEC_UPDATED || sch_equal(&md_service_spec_schema, &svc->spec, &old->spec))
		return true;

	struct md_service_spec adjusted = svc->spec;
	adjusted.task.force_update = old->spec.task.force_update;
	return !md_same_but_replicas(&adjusted, &old->spec);
}

void cancel_for_update(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                       const struct md_service *old)
{
	const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
	if (!stack || a->by_release || !asks_for_a_version(origin, svc, old))
		return;
	if (origin == SPEC_DEPLOYED)
		resume_job(a->tx, svc);

	const struct md_release *newest = release_newest(a->store, stack);
	if (!newest || newest->state == MD_RELEASE_COMPLETED || !md_release_step(newest, svc->spec.name))
		return;

	struct md_release *r = store_tx_edit(a->tx, STORE_RELEASE, newest->meta.id);
	md_release_step(r, svc->spec.name)->spec_version = MD_STEP_OVERTAKEN;
	release_cancel(r, svc->spec.name);

	LIST_EACH(&r->steps, const struct md_release_step, step) {
		const struct md_service *job = stack_service(a->store, stack, step->name);
		if (job && job->spec_version.index == step->spec_version)
			cancel_job(a->store, a->tx, job);
	}
}
