/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the hooks of one-offs: a task starts when its client is attached, and is removed when that client is gone. */
#include "control/api/http/http.h"
#include "control/manager/admission/admission.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/labels/one_off.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* A lease is counted in ticks, so that no step of a clock ends it. A new leader begins to count anew. */
#define TICK_NS (10 * NS_PER_SEC)
#define LEASE_TICKS 6

struct leases {
	struct map idle_ticks; /* This maps the id of a one-off to an unsigned, the ticks since its last renewal. */
	int64_t ticked_at;
};

/* ---- admission ---- */

static int admit_service(const struct admission *, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	if (old && md_is_one_off(&old->spec.labels))
		return mesh_fail(err, MESH_E_INVALID, "service %s belongs to a stack run, and can only be removed",
		                 old->spec.name);

	LIST_EACH(&spec->labels, const struct str_pair, label)
		if (starts_with(label->key, MD_ONE_OFF_PREFIX))
			return mesh_fail(err, MESH_E_INVALID, "label %.100s: only meshctl stack run sets it",
			                 label->key);
	return 0;
}

/* ---- starting ---- */

static void new_task(struct feature_ctx *, const struct md_service *svc, const struct listened *, struct md_task *t)
{
	if (md_is_one_off(&svc->spec.labels))
		t->desired_state = MD_TASK_READY;
}

static bool task_has(struct feature_ctx *, const struct md_service *svc, const struct md_task *t, enum task_trait trait)
{
	if (trait != TASK_BLOCKED || !md_is_one_off(&svc->spec.labels))
		return false;
	return !streq(smap_get(&svc->spec.labels, MD_ONE_OFF_TASK), t->meta.id);
}

/* ---- removing ---- */

static void leases_close(struct feature_ctx *c)
{
	struct leases *l = c->data;
	map_free_values(&l->idle_ticks);
}

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	struct leases *l = c->data;
	const struct md_service *svc = ev->new ?: ev->old;
	if (ev->object != STORE_SERVICE || !md_is_one_off(&svc->spec.labels))
		return;

	if (!ev->new) {
		free(map_del(&l->idle_ticks, svc->meta.id));
		return;
	}
	*MAP_ENSURE(&l->idle_ticks, svc->meta.id, unsigned) = 0;
	c->due = 0;
}

static void step(struct feature_ctx *c)
{
	struct leases *l = c->data;
	int64_t now = c->orch->now;
	if (!l->idle_ticks.count) {
		c->due = NEVER;
		return;
	}

	if (now < l->ticked_at || now - l->ticked_at >= TICK_NS) {
		l->ticked_at = now;
		MAP_FOREACH(&l->idle_ticks, e)
			++*(unsigned *)e->value;
	}
	c->due = l->ticked_at + TICK_NS;
}

static void after_step(struct feature_ctx *c)
{
	struct leases *l = c->data;

	MAP_FOREACH(&l->idle_ticks, e)
		if (*(unsigned *)e->value > LEASE_TICKS)
			store_tx_delete(c->orch->tx, STORE_SERVICE, e->key);
}

static void on_stack(struct store_tx *tx, const char *stack, enum stack_event event)
{
	if (event != STACK_REMOVED)
		return;

	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, svc)
		if (md_is_one_off(&svc->spec.labels) && streq(smap_get(&svc->spec.labels, MD_LABEL_STACK), stack))
			store_tx_delete(tx, STORE_SERVICE, svc->meta.id);
}

/* The command may have run since the state was saved. */
static void restored(struct store_tx *tx, const char *)
{
	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, svc)
		if (md_is_one_off(&svc->spec.labels))
			store_tx_delete(tx, STORE_SERVICE, svc->meta.id);
}

extern const struct route runs_routes[];

const struct feature runs_feature = {
	.admit_service = admit_service,
	.size = sizeof(struct leases),
	.close = leases_close,
	.on_event = on_event,
	.on_stack = on_stack,
	.restored = restored,
	.step = step,
	.after_step = after_step,
	.new_task = new_task,
	.task_is = task_has,
	.routes = runs_routes,
};
