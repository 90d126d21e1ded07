/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/start.h"

#include "control/features/releases/history.h"
#include "control/features/releases/rollout.h"
#include "control/model/labels/cron.h"

static bool share_volume(const struct md_container_spec *a, const struct md_container_spec *b)
{
	for (size_t i = 0; a && b && i < a->mounts.n; i++)
		for (size_t k = 0; k < b->mounts.n; k++) {
			const struct md_mount *m = &a->mounts.v[i];
			if (!m->read_only && !streq(m->source, "") && streq(m->source, b->mounts.v[k].source))
				return true;
		}
	return false;
}

static bool needs_volume_of(const struct batch *b, const struct md_service *svc)
{
	for (size_t i = 0; svc && i < b->len; i++)
		if (b->data[i].spec && share_volume(svc->spec.task.container, b->data[i].spec->task.container))
			return true;
	return false;
}

struct choice {
	const struct stage *st;
	struct md_release *r;
	const struct md_release_plan *plan;
	struct map refused; /* names of steps */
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
	if (step->action == MD_ACTION_KEEP || (p && has_schedule(&p->spec) && (!svc || has_schedule(&svc->spec))))
		return NULL;
	if (job_works(s, svc))
		return step->name;
	if (!p || md_service_mode_of(&p->spec) < MD_MODE_REPLICATED_JOB)
		return NULL;

	/* The job that goes may be the same migration under its old name. */
	LIST_EACH(&r->steps, const struct md_release_step, other)
		if (other->action == MD_ACTION_REMOVE && job_works(s, stack_service(s, r->stack, other->name)))
			return other->name;
	return NULL;
}

static bool waits_for_job(const struct choice *c, struct md_release_step *step)
{
	const char *job = c->st->foresees ? NULL : release_awaited_job(c->st->draft, c->r, c->plan, step);
	if (!job)
		return false;

	free(step->message);
	step->message = xasprintf("job %s is still running, and is not interrupted", job);
	return true;
}

static void choose(const struct choice *c, bool remove_all, struct batch *b)
{
	bool last = true;
	for (size_t i = 0; i < c->r->steps.n; i++) {
		struct md_release_step *step = &c->r->steps.v[i];
		const struct md_planned_service *p =
			step->state == MD_STEP_WAITING ? md_planned_service(c->plan, step->name) : NULL;
		if (p && (step->after.n || map_has(&c->refused, step->name) || waits_for_job(c, step)))
			last = false;
		else if (p)
			vec_push(b, ((struct batch_item){ step->name, &p->spec }));
	}
	for (size_t i = 0; i < c->r->steps.n; i++) {
		struct md_release_step *step = &c->r->steps.v[i];
		if (step->state != MD_STEP_WAITING || step->action != MD_ACTION_REMOVE)
			continue;
		bool due =
			last || remove_all || needs_volume_of(b, stack_service(c->st->draft, c->r->stack, step->name));
		if (due && !waits_for_job(c, step))
			vec_push(b, ((struct batch_item){ step->name }));
	}
}

static bool passes(const struct choice *c, bool remove_all, struct batch *b)
{
	CLEAN_STAGE struct stage trial = stage_try(c->st);
	batch_clear(b);
	choose(c, remove_all, b);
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

bool release_start(const struct stage *st, struct md_release *r, const struct md_release_plan *plan)
{
	struct choice c = { st, r, plan };
	CLEAN_BATCH struct batch b = { 0 };
	while (!passes(&c, false, &b) && !passes(&c, true, &b))
		note_refusals(&c, &b);
	map_fini(&c.refused);
	(void)batch_admit(st, &b); /* it has just passed on the same state */
	for (size_t i = 0; i < b.len; i++) {
		struct md_release_step *step = md_release_step(r, b.data[i].name);
		const struct md_service *svc = stack_service(st->draft, r->stack, step->name);
		step->state = b.data[i].spec ? MD_STEP_RUNNING : MD_STEP_COMPLETED;
		step->started_at = store_tx_now(st->a.tx);
		free(TAKE(step->message));
		if (!svc)
			continue;
		mesh_id_set(step->service.s, svc->meta.id);
		step->spec_version = svc->spec_version.index;
	}
	return b.len;
}
