/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/kept_tasks.h"

#include "control/model/labels/labels.h"

bool release_step_started(const struct md_release *r, const struct md_release_step *step, const struct md_task *t)
{
	if (!t->status.container || !step->started_at || step->action == MD_ACTION_KEEP ||
	    !ID_EQ(step->service, t->service))
		return false;

	bool is_younger = t->meta.created_at >= step->started_at;
	if (step->spec_version == MD_STEP_OVERTAKEN)
		return is_younger && (!r->ended_at || t->meta.created_at <= r->ended_at);
	return t->spec_version.index == step->spec_version && (is_younger || !r->only_scales);
}

bool task_is_kept(const struct store *s, const struct md_task *t)
{
	return store_get(s, STORE_RELEASE, t->service.s);
}

/* Counts the tasks of the list that the release keeps, and that share their limit with t. */
static size_t count_alike(const struct store_tx *tx, struct store_list tasks, const struct md_release *r,
                          const struct md_task *t)
{
	size_t n = 0;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *o = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)tasks.v[i])->id);
		if (o && streq(o->service.s, r->meta.id) && streq(o->service_name, t->service_name) &&
		    md_task_failed(o) == md_task_failed(t))
			n++;
	}
	return n;
}

static bool has_room(const struct store_tx *tx, const struct md_release *r, const struct md_task *t)
{
	const struct store *s = store_tx_base(tx);
	size_t limit = md_task_failed(t) ? KEPT_FAILED_MAX : KEPT_OTHERS_MAX;
	size_t stored = count_alike(tx, store_tasks_of_service(s, r->meta.id), r, t);
	if (stored >= limit)
		return false;

	/* The store still lists those that this transaction has kept under their service. */
	return stored + count_alike(tx, store_tasks_of_service(s, t->service.s), r, t) < limit;
}

const struct md_release *task_keeper(const struct store_tx *tx, const struct md_task *t)
{
	const char *stack = smap_get(&t->service_labels, MD_LABEL_STACK);
	if (!stack || !md_task_ended(t) || !store_tx_get(tx, STORE_NODE, t->node.s))
		return NULL;

	STORE_EACH(store_tx_base(tx), STORE_RELEASE, struct md_release, r) {
		if (r->state == MD_RELEASE_COMPLETED || !streq(r->stack, stack))
			continue;
		if (streq(r->meta.id, t->service.s))
			return r;

		const struct md_release_step *step = md_release_step(r, t->service_name);
		if (step && release_step_started(r, step, t) && has_room(tx, r, t))
			return r;
	}
	return NULL;
}

void task_keep(struct md_task *t, const struct md_release *r)
{
	struct md_task kept = { .meta = t->meta,
		                .name = md_task_container_name(t),
		                .slot = t->slot,
		                .node = t->node,
		                .desired_state = t->desired_state,
		                .drained = t->drained };

	mesh_id_set(kept.service.s, r->meta.id);
	kept.service_name = TAKE(t->service_name);
	smap_set(&kept.service_labels, MD_LABEL_STACK, r->stack);

	kept.status = (struct md_task_status){ .timestamp = t->status.timestamp,
		                               .state = t->status.state,
		                               .cause = t->status.cause };
	kept.status.message = TAKE(t->status.message);
	kept.status.err = TAKE(t->status.err);
	kept.status.container = TAKE(t->status.container);

	/* A terminal's log has another format. */
	kept.spec.container = sch_new(&md_container_spec_schema);
	if (t->spec.container) {
		kept.spec.container->image = TAKE(t->spec.container->image);
		kept.spec.container->tty = t->spec.container->tty;
	}

	sch_clear(&md_task_schema, t);
	*t = kept;
}
