/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader drives each release to its end. */
#include "control/api/http/http.h"
#include "control/features/releases/cancel.h"
#include "control/features/releases/history.h"
#include "control/features/releases/progress.h"
#include "control/features/releases/removed.h"
#include "control/features/releases/rollout.h"
#include "control/features/releases/start.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/admission/stack_limits.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/manager/store/size.h"
#include "control/model/stacks/history.h"

#define TICK_NS (100 * NS_PER_MS)

constexpr size_t OTHER_CHANGES_BYTES = 1536 << 10;

struct driver {
	struct map running; /* This maps the id of a running release to its marks for release_progress. */
	bool sweep;         /* A stack may have lost its last object, or the copy of a config its last release. */
	bool ticked;        /* The releases were due in the leader's present step. */
};

static void marks_free(struct map *marks)
{
	if (marks)
		map_free_values(marks);
	free(marks);
}

static void driver_close(struct feature_ctx *c)
{
	struct driver *d = c->data;
	map_fini_with(&d->running, marks_free);
}

static void sweep_soon(struct feature_ctx *c)
{
	struct driver *d = c->data;
	d->sweep = true;
	c->due = 0;
}

static bool can_belong_to_stack(enum store_kind k)
{
	return k == STORE_SERVICE || k == STORE_NETWORK || k == STORE_SECRET || k == STORE_CONFIG;
}

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	struct driver *d = c->data;
	enum store_kind k = ev->object;
	bool deleted = !ev->new;

	if (deleted && can_belong_to_stack(k) && store_count(c->orch->s, STORE_RELEASE))
		sweep_soon(c);
	if (k != STORE_RELEASE)
		return;

	if (deleted)
		sweep_soon(c);

	const struct md_release *r = deleted ? ev->old : ev->new;
	if (store_tasks_of_service(c->orch->s, r->meta.id).n)
		orch_dirty(c->orch,
		           r->meta.id); /* It may keep these tasks no longer (control/manager/store/kept_tasks.h). */
	if (deleted || r->state != MD_RELEASE_RUNNING) {
		marks_free(map_del(&d->running, r->meta.id));
		return;
	}

	(void)MAP_ENSURE(&d->running, r->meta.id, struct map);
	c->due = 0;
}

static void step(struct feature_ctx *c)
{
	struct driver *d = c->data;
	struct orch *orch = c->orch;

	d->ticked = c->due <= orch->now;
	if (!d->ticked)
		return;
	c->due = d->running.count ? orch->now + TICK_NS : NEVER;

	if (d->sweep) {
		releases_sweep(orch->tx);
		removed_sweep(orch->tx);
	}
	d->sweep = false;

	MAP_FOREACH(&d->running, e) {
		struct md_release *r = store_tx_edit(orch->tx, STORE_RELEASE, e->key);
		if (r)
			release_progress(orch->s, r, e->value, orch->now);
	}
}

/* Accepts every time zone, because the manager that admitted the release has checked it. */
static int any_zone(const char *, struct zone **, struct mesh_err *)
{
	return 0;
}

/* The steps of a release may take 6 MiB. The running releases themselves are in the transaction at every tick. */
static bool has_room_for_steps(const struct driver *d, struct orch *orch)
{
	size_t allowed = OTHER_CHANGES_BYTES;
	MAP_FOREACH(&d->running, e)
		allowed += store_object_bytes(orch->s, STORE_RELEASE, e->key);
	return store_tx_bytes(orch->tx) <= allowed;
}

/* One release starts steps at a time, because those of two may not fit into one entry of the log. */
static void after_step(struct feature_ctx *c)
{
	struct driver *d = c->data;
	struct orch *orch = c->orch;
	bool started = false;
	if (!d->ticked || !d->running.count)
		return;

	bool has_room = has_room_for_steps(d, orch);
	struct store *draft = store_draft_new(orch->s);
	MAP_FOREACH(&d->running, e) {
		struct md_release *r = store_tx_edit(orch->tx, STORE_RELEASE, e->key);
		if (!r)
			continue;

		const struct stack_limit limit = { .stack = r->stack, .before = orch->s };
		const struct stage st = {
			.a = { .store = draft,
			       .tx = orch->tx,
			       .load_zone = any_zone,
			       .limit = r->limited ? &limit : NULL,
			       .user = r->author },
			.draft = draft,
			.rng = orch->rng,
			.stack = r->stack,
		};
		if (!started && has_room)
			started = release_start(&st, r, release_plan(orch->s, r));
		release_conclude(r, orch->now);
	}
	store_draft_free(draft);
}

static void before_update(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                          struct md_service_spec *spec)
{
	if (origin != SPEC_DEPLOYED || !job_has_failed(a->store, svc) || !md_same_but_credentials(spec, &svc->spec))
		return;

	spec->task.force_update++;
	strs_add(a->warnings, "the job has failed, so it runs again");
}

extern const struct route releases_routes[];
extern const struct feature_findings releases_findings;

const struct feature releases_feature = {
	.before_update = before_update,
	.admitted = cancel_for_update,
	.before_secret_removal = removed_prepare,
	.size = sizeof(struct driver),
	.open = sweep_soon,
	.close = driver_close,
	.on_event = on_event,
	.retry = sweep_soon,
	.step = step,
	.after_step = after_step,
	.routes = releases_routes,
	.findings = &releases_findings,
};
