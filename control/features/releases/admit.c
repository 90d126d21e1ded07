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
#include "control/manager/orchestrator/gate/group.h"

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

/* A new verdict may borrow its name from `after`: a service without a verdict is unchanged, so it outlasts the trial. */
static void warn_of_openings(const struct store *before, const struct store *after, struct batch *verdicts)
{
	CLEAN_OPENINGS struct openings found = { 0 };
	openings_find(before, after, &found);
	VEC_EACH(&found, const struct opening, o) {
		CLEAN_FREE char *text = opening_text(o);
		strs_addf(&verdict_on(verdicts, o->service->spec.name)->warnings, OPENING_WORDS "%s", text);
	}
}

/* Returns NULL if the dependency is valid. A step may depend only on those before it, so there is no circle. */
static const char *dependency_error(const struct store *s, const struct md_release *r,
                                    const struct md_release_step *step, const struct md_dependency *d)
{
	const struct md_release_step *other = md_release_step(r, d->service);
	if (!other || other >= step || other->action == MD_ACTION_REMOVE)
		return "the release has no such service before this one";

	const struct md_service *svc = stack_service(s, r->stack, d->service);
	if (svc && d->condition == MD_CONDITION_COMPLETED && !spec_is_job(&svc->spec))
		return "it never completes: its deploy.mode must be replicated-job or global-job";
	return NULL;
}

static bool check_dependencies(const struct store *s, const struct md_release *r, struct batch *verdicts)
{
	bool valid = true;
	LIST_EACH(&r->steps, const struct md_release_step, step) {
		LIST_EACH(&step->after, const struct md_dependency, d) {
			const char *error = dependency_error(s, r, step, d);
			if (!error)
				continue;

			strs_addf(errors_of(verdicts, step), "depends_on %.100s: %s", d->service ?: "", error);
			valid = false;
		}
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

/* Simulates the release as if all tasks came up. This finds a service that needs the port of one that depends on it. */
static bool check_order(const struct stage *before, const struct release_draft *d, struct batch *verdicts)
{
	CLEAN_STAGE struct stage trial = stage_try(before);
	SCH_LOCAL(md_release, r);
	trial.assumes_jobs_ended = true;
	sch_copy(&md_release_schema, &r, &d->release);

	release_drop_met_dependencies(trial.draft, &r);
	do {
		LIST_EACH(&r.steps, struct md_release_step, step)
			if (!waits_for_a_step(&r, step))
				sch_list_clear(&md_dependency_schema, &step->after);
	} while (release_start(&trial, &r, &d->plan));

	bool valid = true;
	for (size_t i = 0; i < r.steps.n; i++) {
		const struct md_release_step *step = &r.steps.v[i];
		bool refused = step->state == MD_STEP_WAITING && !step->after.n && step->message;
		if (!refused)
			continue;

		strs_addf(errors_of(verdicts, &d->release.steps.v[i]),
		          "%s; depends_on puts the service that makes room after this one: deploy that change first",
		          step->message);
		valid = false;
	}
	return valid;
}

/* Sending a spec again resumes its paused update. */
static bool changes_nothing(const struct md_service *old, const struct md_service *updated)
{
	if (!old || !updated || service_update_is_paused(old))
		return false;
	return md_same_but_credentials(&old->spec, &updated->spec);
}

/* Returns the time since which the service has been trying to come up, or 0 if its spec is known to have come up. */
static int64_t coming_up_since(const struct stage *st, const char *name, const struct md_service *svc)
{
	const struct md_release *last = release_newest(st->draft, st->stack);
	const struct md_release_step *earlier = last ? md_release_step(last, name) : NULL;
	if (earlier && earlier->state != MD_STEP_COMPLETED && earlier->started_at)
		return earlier->started_at;
	if (service_is_up(st->draft, svc, store_tx_now(st->a.tx)))
		return 0;

	SCH_LOCAL(md_release_plan, scratch);
	const struct md_planned_service *planned = plan_add(&scratch, st->draft, &svc->spec);
	if (stack_has_run(st->draft, st->stack, &planned->spec))
		return 0;
	return svc->meta.updated_at;
}

/* Makes the step keep its service. A service that is not known to have come up is watched again. */
static void keep(const struct stage *before, struct md_release_step *step, const struct md_service *old,
                 const struct md_service *updated)
{
	step->action = MD_ACTION_KEEP;
	sch_list_clear(&md_dependency_schema, &step->after);

	/* A step with new credentials goes on waiting, so that release_start stores them. */
	if (old && updated && !sch_equal(&md_service_spec_schema, &old->spec, &updated->spec))
		return;

	step->started_at = old ? coming_up_since(before, step->name, old) : 0;
	if (step->started_at) {
		step->state = MD_STEP_RUNNING;
		step->spec_version = old->spec_version.index;
	} else {
		step->state = MD_STEP_COMPLETED;
		step->spec_version = 0;
	}
}

static bool keeps_all(const struct md_release *r)
{
	LIST_EACH(&r->steps, const struct md_release_step, step)
		if (step->action != MD_ACTION_KEEP)
			return false;
	return true;
}

static bool is_unchanged(const struct stage *st, const struct release_draft *d)
{
	if (d->release.rollback_of || !keeps_all(&d->release))
		return false;

	const struct md_release_plan *came_up = stack_last_up(st->draft, st->stack);
	return came_up && plan_same(came_up, &d->plan);
}

static void complete_step(struct release_draft *d, struct md_release_step *step, const struct stage *st,
                          const struct store *after)
{
	const struct md_service *old = stack_service(st->draft, d->release.stack, step->name);
	const struct md_service *updated = stack_service(after, d->release.stack, step->name);

	if (updated) {
		struct md_planned_service *p = plan_add(&d->plan, after, &updated->spec);
		LIST_EACH(&step->after, const struct md_dependency, dependency)
			sch_copy(&md_dependency_schema, LIST_ADD(&p->after), dependency);
	}

	mesh_id_set(step->service.s, old ? old->meta.id : "");
	if (step->action == MD_ACTION_KEEP || changes_nothing(old, updated))
		keep(st, step, old, updated);
	else if (updated)
		step->action = old ? MD_ACTION_UPDATE : MD_ACTION_CREATE;
}

/* Replaces the specs as they were sent by those that admission has made of them. */
static void complete_draft(struct release_draft *d, const struct stage *st, const struct store *after)
{
	struct md_release *r = &d->release;

	/* The sent specs move to a local plan, which frees them on return. */
	SCH_LOCAL(md_release_plan, sent);
	sent.services = d->plan.services;
	memset(&d->plan.services, 0, sizeof(d->plan.services));

	LIST_EACH(&r->steps, struct md_release_step, step)
		complete_step(d, step, st, after);
	plan_add_others(&d->plan, after, r->stack);

	const struct md_release *last = release_newest(st->draft, r->stack);
	r->has_source = d->plan.source != NULL;
	r->only_scales = last && plan_only_scales(release_plan(st->draft, last), &d->plan);
	r->unchanged = is_unchanged(st, d);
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

/* A rollback takes the commit and the files of the release to which it returns. */
static void inherit_for_rollback(const struct store *s, struct release_draft *d)
{
	if (!d->release.rollback_of)
		return;
	const struct md_release *from = release_find(s, d->release.stack, d->release.rollback_of);
	if (!from)
		return;

	const struct md_release_plan *plan = release_plan(s, from);
	str_set(&d->release.commit, from->commit);
	str_set(&d->plan.source, plan->source);

	/* The API shows no registry credentials, so a client cannot send those of a service that was removed since. */
	LIST_EACH(&d->plan.services, struct md_planned_service, p) {
		struct md_container_spec *c = p->spec.task.container;
		if (!c || c->pull_auth || stack_service(s, from->stack, p->spec.name))
			continue;

		const struct md_planned_service *old = md_planned_service(plan, p->spec.name);
		if (old && old->spec.task.container)
			str_set(&c->pull_auth, old->spec.task.container->pull_auth);
	}
}

static size_t bytes_of(struct store_tx *tx)
{
	CLEAN_BUF struct buf b = { 0 };
	store_tx_encode(tx, &b);
	return b.len;
}

static void list_changes(const struct release_draft *d, struct batch *out)
{
	LIST_EACH(&d->release.steps, const struct md_release_step, step) {
		if (step->action == MD_ACTION_KEEP)
			continue;

		const struct md_planned_service *p = md_planned_service(&d->plan, step->name);
		const struct batch_item item = { .name = step->name,
			                         .spec = p ? &p->spec : NULL,
			                         .rolls_back = d->release.rollback_of != 0 };
		vec_push(out, item);
	}
}

/* A group is noted once, with its first service. */
static void note_groups(const struct store *s, const struct md_release *r, struct batch *verdicts)
{
	LIST_EACH(&r->steps, const struct md_release_step, step) {
		const struct md_service *svc = stack_service(s, r->stack, step->name);
		if (!svc || !service_may_have_group(svc))
			continue;

		CLEAN_STRS struct str_list names = { 0 };
		CLEAN_BUF struct buf list = { 0 };
		group_names(s, svc, &names);
		strs_put(&list, &names, ", ");

		if (names.n > 1 && streq(names.v[0], svc->spec.name))
			strs_addf(&verdict_on(verdicts, step->name)->notes,
			          "%s are one group, whose members stop in turn", buf_str(&list));
	}
}

static bool has_dependencies(const struct md_release *r)
{
	LIST_EACH(&r->steps, const struct md_release_step, step)
		if (step->after.n)
			return true;
	return false;
}

bool release_check(const struct stage *st, struct release_draft *d, struct batch *verdicts)
{
	CLEAN_STAGE struct stage trial = stage_try(st);
	bool ordered = has_dependencies(&d->release);

	inherit_for_rollback(st->draft, d);
	repeat_failed_jobs(st->draft, d);
	list_changes(d, verdicts);

	/* Both checks run, so that the client gets all errors at once. */
	bool admitted = batch_admit(&trial, verdicts);
	bool dependencies_valid = check_dependencies(trial.draft, &d->release, verdicts);
	if (!admitted || !dependencies_valid)
		return false;

	warn_of_openings(st->draft, trial.draft, verdicts);
	note_groups(trial.draft, &d->release, verdicts);
	complete_draft(d, st, trial.draft);

	CLEAN_BUF struct buf encoded_plan = { 0 };
	sch_encode(&md_release_plan_schema, &d->plan, &encoded_plan);
	d->bytes = bytes_of(st->a.tx) + bytes_of(trial.a.tx) + encoded_plan.len;

	if (!ordered)
		return true;
	return check_order(st, d, verdicts);
}

bool release_repeats(const struct store *s, const struct release_draft *d)
{
	const struct md_release *r = &d->release;
	LIST_EACH(&r->steps, const struct md_release_step, step)
		if (step->state == MD_STEP_WAITING)
			return false;

	const struct md_release *last = release_newest(s, r->stack);
	if (!last || last->state == MD_RELEASE_FAILED || md_release_is_overtaken(last))
		return false;
	if (!streq(last->commit, r->commit))
		return false;
	if (r->rollback_of && r->rollback_of != last->rollback_of)
		return false;

	const struct md_release_plan *plan = release_plan(s, last);
	CLEAN_STRS struct str_list drift = { 0 };
	stack_drift(s, r->stack, plan, &drift);
	return !drift.n && streq(plan->source, d->plan.source);
}

/* ---- beginning ---- */

static void *create_copy(struct store_tx *tx, enum store_kind k, const char *id, const void *from)
{
	struct md_meta *o = store_tx_create(tx, k, id);
	const struct md_meta meta = *o;

	sch_replace(store_kind_schema(k), o, from);
	*o = meta;
	return o;
}

static struct md_release *store_release(const struct stage *st, const struct release_draft *d, uint64_t number)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(st->rng, id);
	store_draft_put(st->draft, STORE_PLAN, create_copy(st->a.tx, STORE_PLAN, id, &d->plan));

	struct md_release *r = create_copy(st->a.tx, STORE_RELEASE, id, &d->release);
	r->number = number;
	r->name = xasprintf("%s/%" PRIu64, st->stack, number);
	store_draft_put(st->draft, STORE_RELEASE, r);
	return r;
}

/* Returns the name of a service that is not up, and whose spec the last completed release lacks, or NULL. */
static const char *find_down_service(const struct stage *st, const struct md_release_plan *present)
{
	int64_t now = store_tx_now(st->a.tx);
	const char *down = NULL;

	LIST_EACH(&present->services, const struct md_planned_service, p) {
		const struct md_service *svc = stack_service(st->draft, st->stack, p->spec.name);
		if (!service_is_up(st->draft, svc, now) && !stack_has_run(st->draft, st->stack, &p->spec))
			down = p->spec.name;
	}
	return down;
}

/*
 * Drafts a release without steps that records what other clients, or earlier daemons, have made of the stack. Returns
 * false if the history has that version already.
 */
static bool draft_as_found(const struct stage *st, const struct md_release *last, const struct md_release_plan *next,
                           struct release_draft *d)
{
	plan_add_others(&d->plan, st->draft, st->stack);
	if (!stack_was_changed(st->draft, st->stack, &d->plan))
		return false;

	struct md_release *r = &d->release;
	const char *down = find_down_service(st, &d->plan);
	const char *when = last ? "after changes without a release" : "before the first release";
	r->stack = xstrdup(st->stack);
	if (down) {
		r->state = MD_RELEASE_SUPERSEDED;
		r->message = xasprintf("as found %s; %s was not up", when, down);
	} else {
		r->state = MD_RELEASE_COMPLETED;
		r->message = xasprintf("as found %s", when);
	}

	stack_fill_gaps(st->draft, st->stack, &d->plan, next);
	if (last)
		strs_add_all(&d->plan.networks, &release_plan(st->draft, last)->networks);
	return true;
}

const struct md_release *release_begin(const struct stage *st, const struct release_draft *d)
{
	struct store_tx *tx = st->a.tx;
	const struct md_release *last = release_newest(st->draft, st->stack);
	cancel_for_release(st->draft, tx, &d->release);

	struct release_draft found = { 0 };
	uint64_t number = last ? last->number : 0;
	size_t new_major = 0;
	if (draft_as_found(st, last, &d->plan, &found)) {
		store_release(st, &found, ++number);
		new_major++;
	}
	release_draft_fini(&found);

	struct md_release *r = store_release(st, d, ++number);
	if (!md_release_is_minor(r))
		new_major++;
	releases_trim(tx, st->stack, new_major, stack_way_back(st->draft, st->stack));

	release_drop_met_dependencies(st->draft, r);
	release_start(st, r, &d->plan);
	return r;
}
