/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/start.h"

#include "control/features/releases/history.h"
#include "control/features/releases/rollout.h"
#include "control/model/labels/cron.h"

/* Returns true if container a may write to a volume or path that container b mounts. */
static bool share_volume(const struct md_container_spec *a, const struct md_container_spec *b)
{
	if (!a || !b)
		return false;

	LIST_EACH(&a->mounts, const struct md_mount, m) {
		if (m->read_only || streq(m->source, ""))
			continue;
		LIST_EACH(&b->mounts, const struct md_mount, other)
			if (streq(m->source, other->source))
				return true;
	}
	return false;
}

static bool needs_volume_of(const struct batch *b, const struct md_service *svc)
{
	if (!svc)
		return false;

	for (size_t i = 0; i < b->len; i++)
		if (b->data[i].spec && share_volume(svc->spec.task.container, b->data[i].spec->task.container))
			return true;
	return false;
}

struct choice {
	const struct stage *st;
	struct md_release *r;
	const struct md_release_plan *plan;
	struct map refused; /* Admission has refused the steps with these names. */
};

enum removals {
	REMOVE_IF_DUE, /* A service is removed with the last other step, or with one that needs its volume. */
	REMOVE_ALL,    /* All but running jobs are removed now, which frees their ports and names. */
};

static bool has_schedule(const struct md_service_spec *spec)
{
	return smap_get(&spec->labels, MD_LABEL_CRON);
}

/* New credentials alone interrupt nothing, and a change of a scheduled job applies from its next run. */
const char *release_awaited_job(const struct store *s, const struct md_release *r, const struct md_release_plan *plan,
                                const struct md_release_step *step)
{
	const struct md_service *svc = stack_service(s, r->stack, step->name);
	const struct md_planned_service *p = md_planned_service(plan, step->name);
	bool was_unscheduled = svc && !has_schedule(&svc->spec);
	bool will_be_scheduled = p && has_schedule(&p->spec);

	if (step->action == MD_ACTION_KEEP)
		return NULL;
	if (will_be_scheduled && !was_unscheduled)
		return NULL;
	if (job_is_running(s, svc))
		return step->name;
	if (!p || !spec_is_job(&p->spec))
		return NULL;

	/* A job that the release removes may be the same migration under its old name. */
	LIST_EACH(&r->steps, const struct md_release_step, other)
		if (other->action == MD_ACTION_REMOVE && job_is_running(s, stack_service(s, r->stack, other->name)))
			return other->name;
	return NULL;
}

/* Returns true if the step has to wait for a running job, and then says so in the step's message. */
static bool hold_for_job(const struct choice *c, struct md_release_step *step)
{
	if (c->st->assumes_jobs_ended)
		return false;

	const char *job = release_awaited_job(c->st->draft, c->r, c->plan, step);
	if (!job)
		return false;

	free(step->message);
	step->message = xasprintf("job %s is still running, and is not interrupted", job);
	return true;
}

/* Adds the waiting steps that have a spec and can start. Returns true if no step with a spec is left waiting. */
static bool choose_changes(const struct choice *c, struct batch *b)
{
	bool all_chosen = true;
	LIST_EACH(&c->r->steps, struct md_release_step, step) {
		if (step->state != MD_STEP_WAITING)
			continue;
		const struct md_planned_service *p = md_planned_service(c->plan, step->name);
		if (!p)
			continue;

		bool blocked = step->after.n || map_has(&c->refused, step->name);
		if (blocked || hold_for_job(c, step))
			all_chosen = false;
		else
			vec_push(b,
			         ((struct batch_item){
					 .name = step->name, .spec = &p->spec, .rolls_back = c->r->rollback_of != 0 }));
	}
	return all_chosen;
}

static void choose(const struct choice *c, enum removals removals, struct batch *b)
{
	bool is_last_batch = choose_changes(c, b);

	LIST_EACH(&c->r->steps, struct md_release_step, step) {
		if (step->state != MD_STEP_WAITING || step->action != MD_ACTION_REMOVE)
			continue;

		const struct md_service *svc = stack_service(c->st->draft, c->r->stack, step->name);
		bool due = is_last_batch || removals == REMOVE_ALL || needs_volume_of(b, svc);
		if (due && !map_has(&c->refused, step->name) && !hold_for_job(c, step))
			vec_push(b, ((struct batch_item){ .name = step->name }));
	}
}

/* Fills the batch anew, and returns true if admission accepts it on a trial stage. */
static bool try_batch(const struct choice *c, enum removals removals, struct batch *b)
{
	CLEAN_STAGE struct stage trial = stage_try(c->st);
	batch_clear(b);
	choose(c, removals, b);
	return batch_admit(&trial, b);
}

static void note_refusals(struct choice *c, const struct batch *b)
{
	for (size_t i = 0; i < b->len; i++) {
		if (!b->data[i].errors.n)
			continue;
		str_set(&md_release_step(c->r, b->data[i].name)->message, b->data[i].errors.v[0]);
		map_put(&c->refused, b->data[i].name, NULL);
	}
}

/* Leaves out refused steps until admission accepts the rest, which may be empty. */
static void find_batch(const struct stage *st, struct md_release *r, const struct md_release_plan *plan,
                       struct batch *b)
{
	struct choice c = { .st = st, .r = r, .plan = plan };

	for (;;) {
		if (try_batch(&c, REMOVE_IF_DUE, b))
			break;
		if (try_batch(&c, REMOVE_ALL, b))
			break;
		note_refusals(&c, b);
	}
	map_fini(&c.refused);
}

static void mark_started(const struct stage *st, struct md_release *r, const struct batch_item *item)
{
	struct md_release_step *step = md_release_step(r, item->name);
	step->state = item->spec ? MD_STEP_RUNNING : MD_STEP_COMPLETED;
	step->started_at = store_tx_now(st->a.tx);
	free(TAKE(step->message));

	const struct md_service *svc = stack_service(st->draft, r->stack, step->name);
	if (svc) {
		mesh_id_set(step->service.s, svc->meta.id);
		step->spec_version = svc->spec_version.index;
	}
}

bool release_start(const struct stage *st, struct md_release *r, const struct md_release_plan *plan)
{
	CLEAN_BATCH struct batch b = { 0 };
	find_batch(st, r, plan, &b);
	(void)batch_admit(st, &b); /* The batch has just passed on the same state. */

	for (size_t i = 0; i < b.len; i++)
		mark_started(st, r, &b.data[i]);
	return b.len > 0;
}
