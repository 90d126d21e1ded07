/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/states.h"

/* ---- versions ---- */

/* Returns true if the plan has the spec, apart from its replicas. A job that runs once counts as part of every plan. */
static bool has_version(const struct md_release_plan *plan, const struct md_service_spec *spec)
{
	const struct md_planned_service *p = md_planned_service(plan, spec->name);
	struct md_service_spec adjusted = *spec;
	if (p && adjusted.mode.replicated && p->spec.mode.replicated)
		adjusted.mode.replicated = p->spec.mode.replicated;

	return spec_runs_once(spec) || plan_has(plan, &adjusted);
}

static bool has_versions(const struct md_release_plan *plan, const struct md_release_plan *other)
{
	LIST_EACH(&other->services, const struct md_planned_service, p)
		if (!has_version(plan, &p->spec))
			return false;
	return true;
}

/* A rollback does not remove a service that no release has deployed. */
static bool is_released(const struct releases *all, const char *service)
{
	for (size_t i = 0; i < all->len; i++)
		if (md_release_step(all->data[i], service))
			return true;
	return false;
}

/* Returns true if a rollback from one plan to the other would change more than replicas. */
static bool changes_version(const struct releases *all, const struct md_release_plan *from,
                            const struct md_release_plan *to)
{
	LIST_EACH(&from->services, const struct md_planned_service, p) {
		if (spec_runs_once(&p->spec) || md_planned_service(to, p->spec.name))
			continue;
		if (is_released(all, p->spec.name))
			return true;
	}
	return !has_versions(from, to);
}

static bool runs_tasks(const struct md_planned_service *p)
{
	return md_service_mode_of(&p->spec) != MD_MODE_REPLICATED || md_service_replicas(&p->spec) > 0;
}

/* ---- what runs ---- */

/*
 * Returns true if the spec comes from the last completed release or a later one. A release that has not completed may
 * have left a service as it was, or rolled it back. A job that runs once always counts.
 */
static bool comes_from_release(const struct store *s, const struct releases *all, const struct md_service_spec *spec)
{
	for (size_t i = all->len; i--;) {
		const struct md_release *r = all->data[i];
		const struct md_release_step *step = md_release_step(r, spec->name);
		bool skipped = step && step->state == MD_STEP_SKIPPED;

		if (!skipped && has_version(release_plan(s, r), spec))
			return true;
		if (r->state == MD_RELEASE_COMPLETED)
			break;
	}
	return spec_runs_once(spec);
}

bool stack_was_changed(const struct store *s, const char *stack, const struct md_release_plan *present)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);

	LIST_EACH(&present->services, const struct md_planned_service, p)
		if (!comes_from_release(s, &all, &p->spec))
			return true;
	return false;
}

void stack_fill_gaps(const struct store *s, const char *stack, struct md_release_plan *present,
                     const struct md_release_plan *next)
{
	const struct md_release_plan *last = stack_last_up(s, stack);
	LIST_EACH(&next->services, const struct md_planned_service, wanted) {
		const struct md_planned_service *old = last ? md_planned_service(last, wanted->spec.name) : NULL;
		struct md_planned_service *found = md_planned_service(present, wanted->spec.name);

		if (!found && old) {
			sch_copy(&md_service_spec_schema, &LIST_ADD(&present->services)->spec, &old->spec);
		} else if (found && !runs_tasks(found) && runs_tasks(wanted)) {
			const struct md_planned_service *source = old ?: wanted;
			found->spec.mode.replicated->replicas.v = md_service_replicas(&source->spec);
		}
	}
}

const struct md_release_plan *stack_last_up(const struct store *s, const char *stack)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);

	for (size_t i = all.len; i--;)
		if (all.data[i]->state == MD_RELEASE_COMPLETED)
			return release_plan(s, all.data[i]);
	return NULL;
}

bool stack_has_run(const struct store *s, const char *stack, const struct md_service_spec *spec)
{
	const struct md_release_plan *plan = stack_last_up(s, stack);
	return plan && plan_has(plan, spec);
}

/* ---- the way back ---- */

/* Compares versions without the service's labels, which "service update --image" does not bring back. */
static bool has_tasks(const struct md_release_plan *plan, const struct md_service_spec *spec)
{
	const struct md_planned_service *p = md_planned_service(plan, spec->name);
	struct md_service_spec adjusted = *spec;
	if (p)
		adjusted.labels = p->spec.labels;
	return has_version(plan, &adjusted);
}

/* Returns true if the spec is that of an older release of the lineage. Labels count only if nothing else has changed. */
static bool went_back(const struct store *s, const struct releases *lineage, const struct md_service_spec *spec)
{
	bool same_tasks = has_tasks(release_plan(s, lineage->data[0]), spec);

	for (size_t i = 1; i < lineage->len; i++) {
		const struct md_release_plan *plan = release_plan(s, lineage->data[i]);
		bool matches = same_tasks ? has_version(plan, spec) : has_tasks(plan, spec);
		if (matches)
			return true;
	}
	return false;
}

/* Returns true if r records a stack as found, with a service rolled back by hand from the lineage's newest release. */
static bool records_manual_rollback(const struct store *s, const struct releases *lineage, const struct md_release *r)
{
	if (r->steps.n || !lineage->len)
		return false;

	LIST_EACH(&release_plan(s, r)->services, const struct md_planned_service, p)
		if (!has_version(release_plan(s, lineage->data[0]), &p->spec) && went_back(s, lineage, &p->spec))
			return true;
	return false;
}

/* Counts the releases at the start of the lineage that have the version of its newest one. */
static size_t count_newest_version(const struct store *s, const struct releases *all, const struct releases *lineage)
{
	const struct md_release_plan *newest = release_plan(s, lineage->data[0]);
	for (size_t i = 0; i < lineage->len; i++)
		if (changes_version(all, newest, release_plan(s, lineage->data[i])))
			return i;
	return lineage->len;
}

/* Lists the oldest n releases, newest first, without those that were undone by a rollback or by hand. */
static void list_lineage(const struct store *s, const struct releases *all, size_t n, struct releases *out)
{
	if (!n)
		return;

	const struct md_release *r = all->data[n - 1];
	size_t before = n - 1;
	if (r->rollback_of) {
		while (before && all->data[before - 1]->number > r->rollback_of)
			before--;
	}

	CLEAN_VEC struct releases older = { 0 };
	list_lineage(s, all, before, &older);
	size_t undone = 0;
	if (records_manual_rollback(s, &older, r))
		undone = count_newest_version(s, all, &older);

	vec_push(out, r);
	for (size_t i = undone; i < older.len; i++)
		vec_push(out, older.data[i]);
}

/*
 * Writes the version that a rollback would undo. That is the plan of the newest release, even a failed one, with the later
 * changes by hand. If a user has rolled a service back by hand, it is that plan alone, and the function returns true.
 */
static bool version_to_undo(const struct store *s, const struct releases *all, const struct releases *lineage,
                            struct md_release_plan *out)
{
	const struct md_release *newest = lineage->data[0];
	SCH_LOCAL(md_release_plan, present);
	plan_add_others(&present, s, newest->stack);
	sch_replace(&md_release_plan_schema, out, release_plan(s, newest));

	LIST_EACH(&present.services, const struct md_planned_service, p) {
		if (comes_from_release(s, all, &p->spec))
			continue;
		if (went_back(s, lineage, &p->spec)) {
			sch_replace(&md_release_plan_schema, out, release_plan(s, newest));
			return true;
		}

		struct md_planned_service *planned = md_planned_service(out, p->spec.name);
		if (!planned)
			planned = LIST_ADD(&out->services);
		sch_replace(&md_service_spec_schema, &planned->spec, &p->spec);
	}
	return false;
}

/* Returns true if a step of the release makes a service differ from the plan. Replicas and jobs count here. */
static bool deploys_change(const struct store *s, const struct md_release *r, const struct md_release_plan *before)
{
	LIST_EACH(&r->steps, const struct md_release_step, step) {
		const struct md_planned_service *p = md_planned_service(release_plan(s, r), step->name);
		if (p && !plan_has(before, &p->spec))
			return true;
		if (!p && md_planned_service(before, step->name))
			return true;
	}
	return false;
}

static bool scales_forgotten_release(const struct store *s, const struct md_release *r)
{
	return r->only_scales && !r->rollback_of && !release_find(s, r->stack, r->number - 1);
}

uint64_t stack_way_back(const struct store *s, const char *stack)
{
	CLEAN_VEC struct releases all = { 0 };
	CLEAN_VEC struct releases lineage = { 0 };
	SCH_LOCAL(md_release_plan, to_undo);
	releases_of(s, stack, &all);
	list_lineage(s, &all, all.len, &lineage);
	if (!lineage.len)
		return 0;

	const struct md_release *newest = lineage.data[0];
	const struct md_release *undone = newest;
	bool undone_by_hand = version_to_undo(s, &all, &lineage, &to_undo);
	for (size_t i = 0; i < lineage.len; i++) {
		const struct md_release *r = lineage.data[i];
		const struct md_release_plan *plan = release_plan(s, r);
		if (r->state != MD_RELEASE_COMPLETED)
			continue;
		if (newest->state != MD_RELEASE_COMPLETED && r->number == newest->rollback_of)
			return r->number;

		if (changes_version(&all, &to_undo, plan))
			return r->number;
		if (undone_by_hand || r == newest)
			continue;
		if (deploys_change(s, undone, plan))
			return r->number;

		/* An older version must not stand in for replica counts that are no longer known. */
		if (scales_forgotten_release(s, undone))
			return 0;
		undone = r;
	}
	return 0;
}
