/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/states.h"

/* A release that has not completed may have left a service as it was, or rolled it back. */
static bool explains_spec(const struct store *s, const struct releases *all, const struct md_service_spec *spec)
{
	for (size_t i = all->len; i--;) {
		if (plan_has(release_plan(s, all->data[i]), spec))
			return true;
		if (all->data[i]->state == MD_RELEASE_COMPLETED)
			break;
	}
	return false;
}

static bool is_to_come(const struct md_release *r, const char *service)
{
	const struct md_release_step *step = md_release_step(r, service);
	return step && step->action == MD_ACTION_CREATE && !step->started_at;
}

bool stack_was_changed(const struct store *s, const char *stack, const struct md_release_plan *now)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);
	LIST_EACH(&now->services, const struct md_planned_service, p)
		if (!explains_spec(s, &all, &p->spec))
			return true;
	if (!all.len || !now->services.n)
		return false;

	const struct md_release *newest = all.data[all.len - 1];
	LIST_EACH(&release_plan(s, newest)->services, const struct md_planned_service, p)
		if (!md_planned_service(now, p->spec.name) && !is_to_come(newest, p->spec.name))
			return true;
	return false;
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

/*
 * The present state is the one that was asked for last, also if it has failed. A rollback stands at the place of its
 * release, so what was left by it does not come back.
 */
uint64_t stack_way_back(const struct store *s, const char *stack)
{
	CLEAN_VEC struct releases all = { 0 };
	SCH_LOCAL(md_release_plan, now);
	releases_of(s, stack, &all);
	plan_add_others(&now, s, stack);
	if (!all.len)
		return 0;

	const struct md_release *newest = all.data[all.len - 1];
	bool changed = !now.services.n || stack_was_changed(s, stack, &now);
	const struct md_release_plan *present = changed ? &now : release_plan(s, newest), *named = present;
	uint64_t from = UINT64_MAX;
	bool reached = false; /* the release with the number "from" is the present state */
	for (size_t i = all.len; i--;) {
		const struct md_release *r = all.data[i];
		const struct md_release_plan *plan = release_plan(s, r);
		bool completed = r->state == MD_RELEASE_COMPLETED;
		if (r->number > from)
			continue;
		if (r->number == from)
			named = reached ? plan : NULL;
		if (completed && (!named || !(plan_same(plan, present) || plan_same(plan, named))))
			return r->number;
		if (r->rollback_of) {
			from = r->rollback_of;
			reached = completed;
		}
	}
	return 0;
}
