/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/states.h"

/* ---- versions ---- */

/* A job that runs once is in every version. */
static bool has_version(const struct md_release_plan *plan, const struct md_service_spec *spec)
{
	const struct md_planned_service *p = md_planned_service(plan, spec->name);
	struct md_service_spec like = *spec;
	if (p && like.mode.replicated && p->spec.mode.replicated)
		like.mode.replicated = p->spec.mode.replicated;
	return spec_runs_once(spec) || plan_has(plan, &like);
}

static bool has_versions(const struct md_release_plan *plan, const struct md_release_plan *of)
{
	LIST_EACH(&of->services, const struct md_planned_service, p)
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

/* Would a rollback from one plan to the other change more than replicas? */
static bool changes_version(const struct releases *all, const struct md_release_plan *from,
                            const struct md_release_plan *to)
{
	LIST_EACH(&from->services, const struct md_planned_service, p)
		if (!spec_runs_once(&p->spec) && !md_planned_service(to, p->spec.name) &&
		    is_released(all, p->spec.name))
			return true;
	return !has_versions(from, to);
}

static bool runs_tasks(const struct md_planned_service *p)
{
	return p && (md_service_mode_of(&p->spec) != MD_MODE_REPLICATED || md_service_replicas(&p->spec));
}

/* ---- what runs ---- */

/* A release that has not completed may have left a service as it was, or rolled it back. */
static bool explains_spec(const struct store *s, const struct releases *all, const struct md_service_spec *spec)
{
	for (size_t i = all->len; i--;) {
		const struct md_release_step *step = md_release_step(all->data[i], spec->name);
		if (!(step && step->state == MD_STEP_SKIPPED) && has_version(release_plan(s, all->data[i]), spec))
			return true;
		if (all->data[i]->state == MD_RELEASE_COMPLETED)
			break;
	}
	return spec_runs_once(spec);
}

bool stack_was_changed(const struct store *s, const char *stack, const struct md_release_plan *now)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);
	LIST_EACH(&now->services, const struct md_planned_service, p)
		if (!explains_spec(s, &all, &p->spec))
			return true;
	return false;
}

void stack_fill_gaps(const struct store *s, const char *stack, struct md_release_plan *now,
                     const struct md_release_plan *next)
{
	const struct md_release_plan *last = stack_last_up(s, stack);
	LIST_EACH(&next->services, const struct md_planned_service, will) {
		const struct md_planned_service *was = last ? md_planned_service(last, will->spec.name) : NULL;
		struct md_planned_service *is = md_planned_service(now, will->spec.name);
		if (!is && was)
			sch_copy(&md_service_spec_schema, &LIST_ADD(&now->services)->spec, &was->spec);
		else if (is && !runs_tasks(is) && runs_tasks(will))
			is->spec.mode.replicated->replicas.v = md_service_replicas(&(was ?: will)->spec);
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

/* "service update --image" brings back the tasks of a release, but not its labels. */
static bool has_tasks(const struct md_release_plan *plan, const struct md_service_spec *spec)
{
	const struct md_planned_service *p = md_planned_service(plan, spec->name);
	struct md_service_spec like = *spec;
	if (p)
		like.labels = p->spec.labels;
	return has_version(plan, &like);
}

static bool went_back(const struct store *s, const struct releases *line, const struct md_service_spec *spec)
{
	bool same_tasks = has_tasks(release_plan(s, line->data[0]), spec);
	for (size_t i = 1; i < line->len; i++)
		if ((same_tasks ? has_version : has_tasks)(release_plan(s, line->data[i]), spec))
			return true;
	return false;
}

/* Is it a state as found, in which a service was taken back by hand from the newest release of the line? */
static bool took_back(const struct store *s, const struct releases *line, const struct md_release *r)
{
	if (r->steps.n || !line->len)
		return false;
	LIST_EACH(&release_plan(s, r)->services, const struct md_planned_service, p)
		if (!has_version(release_plan(s, line->data[0]), &p->spec) && went_back(s, line, &p->spec))
			return true;
	return false;
}

/* Lists the first n releases, newest first, without those that a rollback has left. It may have been one by hand. */
static void lineage(const struct store *s, const struct releases *all, size_t n, struct releases *out)
{
	if (!n)
		return;
	const struct md_release *r = all->data[--n];
	while (r->rollback_of && n && all->data[n - 1]->number > r->rollback_of)
		n--;
	CLEAN_VEC struct releases older = { 0 };
	lineage(s, all, n, &older);
	const struct md_release_plan *left = took_back(s, &older, r) ? release_plan(s, older.data[0]) : NULL;
	size_t i = 0;
	while (left && i < older.len && !changes_version(all, left, release_plan(s, older.data[i])))
		i++;
	vec_push(out, r);
	for (; i < older.len; i++)
		vec_push(out, older.data[i]);
}

/*
 * Puts the version that a rollback leaves into out. It is that of the newest release, also if that has failed, with the changes
 * by hand since then. Whoever has taken a service back by hand is leaving the release itself; the result is true then.
 */
static bool version_left(const struct store *s, const struct releases *all, const struct releases *line,
                         struct md_release_plan *out)
{
	const struct md_release *newest = line->data[0];
	SCH_LOCAL(md_release_plan, now);
	plan_add_others(&now, s, newest->stack);
	sch_replace(&md_release_plan_schema, out, release_plan(s, newest));
	LIST_EACH(&now.services, const struct md_planned_service, p) {
		struct md_planned_service *planned = md_planned_service(out, p->spec.name);
		if (explains_spec(s, all, &p->spec))
			continue;
		if (went_back(s, line, &p->spec)) {
			sch_replace(&md_release_plan_schema, out, release_plan(s, newest));
			return true;
		}
		sch_replace(&md_service_spec_schema, &(planned ?: LIST_ADD(&out->services))->spec, &p->spec);
	}
	return false;
}

/* Has the release deployed a service otherwise than the plan has it? Replicas and jobs count here. */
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

/* Earlier daemons also stored a state as found if services were only scaled or removed by hand. */
static bool found_no_version(const struct store *s, const struct releases *all, const struct md_release *r)
{
	if (r->steps.n)
		return false;

	for (size_t i = all->len; i--;)
		if (all->data[i]->number < r->number && all->data[i]->state == MD_RELEASE_COMPLETED)
			return has_versions(release_plan(s, all->data[i]), release_plan(s, r));
	return false;
}

static bool scales_forgotten_release(const struct store *s, const struct md_release *r)
{
	return r->only_scales && !r->rollback_of && !release_find(s, r->stack, r->number - 1);
}

uint64_t stack_way_back(const struct store *s, const char *stack)
{
	CLEAN_VEC struct releases all = { 0 };
	CLEAN_VEC struct releases line = { 0 };
	SCH_LOCAL(md_release_plan, left);
	releases_of(s, stack, &all);
	lineage(s, &all, all.len, &line);
	if (!line.len)
		return 0;

	const struct md_release *newest = line.data[0], *undone = newest;
	bool left_by_hand = version_left(s, &all, &line, &left);
	for (size_t i = 0; i < line.len; i++) {
		const struct md_release *r = line.data[i];
		const struct md_release_plan *plan = release_plan(s, r);
		if (r->state != MD_RELEASE_COMPLETED)
			continue;
		if (newest->state != MD_RELEASE_COMPLETED && r->number == newest->rollback_of)
			return r->number;
		if (found_no_version(s, &all, r))
			continue;

		if (changes_version(&all, &left, plan))
			return r->number;
		if (left_by_hand || r == newest)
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
