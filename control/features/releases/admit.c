/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/admit.h"

#include <inttypes.h>

#include "control/features/releases/cancel.h"
#include "control/features/releases/history.h"
#include "control/features/releases/progress.h"
#include "control/features/releases/rollout.h"
#include "control/features/releases/start.h"
#include "control/features/releases/states.h"
#include "control/manager/exposure/openings.h"
#include "control/model/stacks/history.h"

void release_draft_fini(struct release_draft *d)
{
	sch_clear(&md_release_schema, &d->release);
	sch_clear(&md_release_plan_schema, &d->plan);
}

/* ---- checking ---- */

static struct batch_item *verdict_on(struct batch *verdicts, const char *name)
{
	for (size_t i = 0; i < verdicts->len; i++)
		if (streq(verdicts->data[i].name, name))
			return &verdicts->data[i];
	vec_push(verdicts, ((struct batch_item){ name }));
	return &verdicts->data[verdicts->len - 1];
}

static struct str_list *errors_of(struct batch *verdicts, const struct md_release_step *step)
{
	return &verdict_on(verdicts, step->name)->errors;
}

/* A service without a verdict has not changed, so its name outlasts the trial. */
static void warn_of_openings(const struct store *before, const struct store *after, struct batch *verdicts)
{
	CLEAN_OPENINGS struct openings found = { 0 };
	openings_find(before, after, &found);
	VEC_EACH(&found, const struct opening, o) {
		CLEAN_FREE char *text = opening_text(o);
		strs_addf(&verdict_on(verdicts, o->service->spec.name)->warnings, OPENING_WORDS "%s", text);
	}
}

/* A step may depend only on those before it, so there is no circle. */
static bool check_dependencies(const struct store *s, const struct md_release *r, const struct md_release_step *step,
                               struct batch *verdicts)
{
	bool valid = true;
	for (size_t i = 0; i < step->after.n; i++) {
		const struct md_dependency *d = &step->after.v[i];
		const struct md_release_step *other = md_release_step(r, d->service);
		const struct md_service *svc = stack_service(s, r->stack, d->service);
		const char *why = NULL;
		if (!other || other >= step || other->action == MD_ACTION_REMOVE)
			why = "the release has no such service before this one";
		else if (svc && d->condition == MD_CONDITION_COMPLETED &&
		         md_service_mode_of(&svc->spec) < MD_MODE_REPLICATED_JOB)
			why = "it never completes: its deploy.mode must be replicated-job or global-job";
		if (why)
			strs_addf(errors_of(verdicts, step), "depends_on %.100s: %s", d->service ? d->service : "",
			          why);
		valid = valid && !why;
	}
	return valid;
}

static bool waits_for_a_step(const struct md_release *r, const struct md_release_step *step)
{
	for (size_t i = 0; i < step->after.n; i++)
		if (md_release_step(r, step->after.v[i].service)->state == MD_STEP_WAITING)
			return true;
	return false;
}

/* Runs the release as if all tasks came up. A service may need the port of one that depends on it. */
static bool check_order(const struct stage *before, const struct release_draft *d, struct batch *verdicts)
{
	CLEAN_STAGE struct stage trial = stage_try(before);
	SCH_LOCAL(md_release, r);
	bool valid = true;
	trial.foresees = true;
	sch_copy(&md_release_schema, &r, &d->release);
	release_meet(trial.draft, &r);
	do {
		for (size_t i = 0; i < r.steps.n; i++)
			if (!waits_for_a_step(&r, &r.steps.v[i]))
				sch_list_clear(&md_dependency_schema, &r.steps.v[i].after);
	} while (release_start(&trial, &r, &d->plan));
	for (size_t i = 0; i < r.steps.n; i++) {
		if (r.steps.v[i].state != MD_STEP_WAITING || r.steps.v[i].after.n || !r.steps.v[i].message)
			continue;
		strs_addf(errors_of(verdicts, &d->release.steps.v[i]),
		          "%s; depends_on puts the service that makes room after this one: deploy that change first",
		          r.steps.v[i].message);
		valid = false;
	}
	return valid;
}

/* Sending a spec again resumes its paused update. */
static bool changes_nothing(const struct md_service *was, const struct md_service *is)
{
	int state = was && was->update_status ? was->update_status->state : MD_UPDATE_NONE;
	return was && is && state != MD_UPDATE_PAUSED && state != MD_UPDATE_ROLLBACK_PAUSED &&
	       md_same_but_credentials(&was->spec, &is->spec);
}

/* A service that is not known to have come up is watched again. New credentials are stored as a change is. */
static void keep(const struct stage *before, struct md_release_step *step, const struct md_service *svc,
                 const struct md_service *next)
{
	const struct md_release *last = release_find(before->draft, before->stack, 0);
	const struct md_release_step *was = last ? md_release_step(last, step->name) : NULL;
	int64_t now = store_tx_now(before->a.tx), since = was && was->state != MD_STEP_COMPLETED ? was->started_at : 0;
	SCH_LOCAL(md_release_plan, one);
	step->action = MD_ACTION_KEEP;
	sch_list_clear(&md_dependency_schema, &step->after);
	if (svc && next && !sch_equal(&md_service_spec_schema, &svc->spec, &next->spec))
		return;

	if (svc && !since && !service_is_up(before->draft, svc, now) &&
	    !stack_has_run(before->draft, before->stack, &plan_add(&one, before->draft, &svc->spec)->spec))
		since = svc->meta.updated_at;
	step->state = svc && since ? MD_STEP_RUNNING : MD_STEP_COMPLETED;
	step->started_at = svc ? since : 0;
	step->spec_version = svc && since ? svc->spec_version.index : 0;
}

static bool keeps_all(const struct md_release *r)
{
	LIST_EACH(&r->steps, const struct md_release_step, step)
		if (step->action != MD_ACTION_KEEP)
			return false;
	return true;
}

/* Replaces the specs as they were sent by those that admission has made of them. */
static void complete(struct release_draft *d, const struct stage *st, const struct store *after)
{
	const struct store *before = st->draft;
	const struct md_release_plan *came_up = stack_last_up(before, st->stack);
	struct md_release *r = &d->release;
	const struct md_release *last = release_find(before, r->stack, 0);
	SCH_LOCAL(md_release_plan, sent);
	sent.services = d->plan.services;
	memset(&d->plan.services, 0, sizeof(d->plan.services));
	for (size_t i = 0; i < r->steps.n; i++) {
		struct md_release_step *step = &r->steps.v[i];
		const struct md_service *was = stack_service(before, r->stack, step->name),
					*is = stack_service(after, r->stack, step->name);
		struct md_planned_service *p = is ? plan_add(&d->plan, after, &is->spec) : NULL;
		for (size_t k = 0; p && k < step->after.n; k++)
			sch_copy(&md_dependency_schema, LIST_ADD(&p->after), &step->after.v[k]);
		mesh_id_set(step->service.s, was ? was->meta.id : "");
		if (step->action == MD_ACTION_KEEP || changes_nothing(was, is))
			keep(st, step, was, is);
		else if (is)
			step->action = was ? MD_ACTION_UPDATE : MD_ACTION_CREATE;
	}
	plan_add_others(&d->plan, after, r->stack);
	r->has_source = d->plan.source;
	r->only_scales = last && plan_only_scales(release_plan(before, last), &d->plan);
	r->unchanged = store_level(before) >= MD_STATES_LEVEL && !r->rollback_of && keeps_all(r) && came_up &&
	               plan_same(came_up, &d->plan);
}

/* A client sends no spec for a service that has not changed, but a job that has failed needs one to run again. */
static void repeat_failed_jobs(const struct store *s, struct release_draft *d)
{
	LIST_EACH(&d->release.steps, struct md_release_step, step) {
		const struct md_service *svc = stack_service(s, d->release.stack, step->name);
		if (step->action != MD_ACTION_KEEP || !svc || !job_has_failed(s, svc))
			continue;
		step->action = MD_ACTION_UPDATE;
		plan_add(&d->plan, s, &svc->spec);
	}
}

/* The API shows no registry credentials, so a client cannot send those of a service that was removed since. */
static void inherit(const struct store *s, struct release_draft *d)
{
	const struct md_release *from =
		d->release.rollback_of ? release_find(s, d->release.stack, d->release.rollback_of) : NULL;
	if (!from)
		return;
	const struct md_release_plan *plan = release_plan(s, from);
	str_set(&d->release.commit, from->commit);
	str_set(&d->plan.source, plan->source);
	for (size_t i = 0; i < d->plan.services.n; i++) {
		struct md_service_spec *spec = &d->plan.services.v[i].spec;
		const struct md_planned_service *was = md_planned_service(plan, spec->name);
		struct md_container_spec *c = spec->task.container;
		if (c && !c->pull_auth && was && was->spec.task.container && !stack_service(s, from->stack, spec->name))
			str_set(&c->pull_auth, was->spec.task.container->pull_auth);
	}
}

static size_t bytes_of(struct store_tx *tx)
{
	CLEAN_BUF struct buf b = { 0 };
	store_tx_encode(tx, &b);
	return b.len;
}

bool release_check(const struct stage *st, struct release_draft *d, struct batch *verdicts)
{
	CLEAN_STAGE struct stage trial = stage_try(st);
	const struct md_release *r = &d->release;
	bool ordered = false;
	inherit(st->draft, d);
	repeat_failed_jobs(st->draft, d);
	for (size_t i = 0; i < r->steps.n; i++) {
		const struct md_planned_service *p = md_planned_service(&d->plan, r->steps.v[i].name);
		if (r->steps.v[i].action != MD_ACTION_KEEP)
			vec_push(verdicts, ((struct batch_item){ r->steps.v[i].name, p ? &p->spec : NULL }));
		ordered |= r->steps.v[i].after.n > 0;
	}
	bool valid = batch_admit(&trial, verdicts);
	for (size_t i = 0; i < r->steps.n; i++)
		valid = check_dependencies(trial.draft, r, &r->steps.v[i], verdicts) && valid;
	if (!valid)
		return false;
	warn_of_openings(st->draft, trial.draft, verdicts);
	complete(d, st, trial.draft);
	CLEAN_BUF struct buf kept = { 0 };
	sch_encode(&md_release_plan_schema, &d->plan, &kept);
	d->bytes = bytes_of(st->a.tx) + bytes_of(trial.a.tx) + kept.len;
	return !ordered || check_order(st, d, verdicts);
}

bool release_repeats(const struct store *s, const struct release_draft *d)
{
	const struct md_release *r = &d->release, *last = release_find(s, r->stack, 0);
	CLEAN_STRS struct str_list drift = { 0 };
	LIST_EACH(&r->steps, const struct md_release_step, step)
		if (step->state == MD_STEP_WAITING)
			return false;
	if (!last || last->state == MD_RELEASE_FAILED || md_release_is_overtaken(last) ||
	    !streq(last->commit, r->commit) || (r->rollback_of && r->rollback_of != last->rollback_of))
		return false;
	stack_drift(s, r->stack, release_plan(s, last), &drift);
	return !drift.n && streq(release_plan(s, last)->source, d->plan.source);
}

/* ---- beginning ---- */

static void *put(struct store_tx *tx, enum store_kind k, const char *id, const void *from)
{
	struct md_meta *o = store_tx_create(tx, k, id), meta = *o;
	sch_replace(store_kind_schema(k), o, from);
	*o = meta;
	return o;
}

static struct md_release *store_release(const struct stage *st, const struct release_draft *d, uint64_t number)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(st->rng, id);
	store_draft_put(st->draft, STORE_PLAN, put(st->a.tx, STORE_PLAN, id, &d->plan));
	struct md_release *r = put(st->a.tx, STORE_RELEASE, id, &d->release);
	r->number = number;
	r->name = xasprintf("%s/%" PRIu64, st->stack, number);
	store_draft_put(st->draft, STORE_RELEASE, r);
	return r;
}

/* Describes what other clients, or earlier versions, have made of the stack. False: the history has that version. */
static bool find_state(const struct stage *st, const struct md_release *last, const struct md_release_plan *next,
                       struct release_draft *d)
{
	struct md_release *r = &d->release;
	int64_t now = store_tx_now(st->a.tx);
	plan_add_others(&d->plan, st->draft, st->stack);
	if (!stack_was_changed(st->draft, st->stack, &d->plan))
		return false;

	const char *down = NULL, *when = last ? "after changes without a release" : "before the first release";
	LIST_EACH(&d->plan.services, const struct md_planned_service, p)
		if (!service_is_up(st->draft, stack_service(st->draft, st->stack, p->spec.name), now) &&
		    !stack_has_run(st->draft, st->stack, &p->spec))
			down = p->spec.name;
	r->stack = xstrdup(st->stack);
	r->state = down ? MD_RELEASE_SUPERSEDED : MD_RELEASE_COMPLETED;
	r->message = down ? xasprintf("as found %s; %s was not up", when, down) : xasprintf("as found %s", when);
	stack_fill_gaps(st->draft, st->stack, &d->plan, next);
	if (last)
		strs_add_all(&d->plan.networks, &release_plan(st->draft, last)->networks);
	return true;
}

const struct md_release *release_begin(const struct stage *st, const struct release_draft *d)
{
	struct store_tx *tx = st->a.tx;
	const struct md_release *last = release_find(st->draft, st->stack, 0);
	cancel_for_release(st->draft, tx, &d->release);

	struct release_draft found = { 0 };
	uint64_t number = last ? last->number : 0;
	bool was_changed = find_state(st, last, &d->plan, &found);
	if (was_changed)
		store_release(st, &found, ++number);
	release_draft_fini(&found);

	struct md_release *r = store_release(st, d, ++number);
	releases_trim(tx, st->stack, (size_t)!md_release_is_minor(r) + was_changed,
	              stack_way_back(st->draft, st->stack));
	release_meet(st->draft, r);
	release_start(st, r, &d->plan);
	return r;
}
