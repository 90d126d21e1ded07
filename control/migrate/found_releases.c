/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/batch.h"
#include "control/migrate/conversions.h"
#include "control/model/implied.h"
#include "control/model/labels/cron.h"
#include "control/model/stacks/history.h"
#include "control/model/stacks/release.h"

/* Returns true if the plan has the spec, apart from its replicas. A job that runs once counts as part of every plan. */
static bool has_version(const struct md_release_plan *plan, const struct md_service_spec *spec)
{
	if (md_service_mode_of(spec) >= MD_MODE_REPLICATED_JOB && !smap_get(&spec->labels, MD_LABEL_CRON))
		return true;

	const struct md_planned_service *p = md_planned_service(plan, spec->name);
	if (!p)
		return false;

	SCH_LOCAL(md_service_spec, respelled);
	sch_copy(&md_service_spec_schema, &respelled, spec);
	md_service_spec_spell_like(&respelled, &p->spec);
	return md_same_but_replicas(&respelled, &p->spec);
}

static const struct md_release *completed_before(const struct store *s, const struct md_release *r)
{
	const struct md_release *newest = NULL;
	STORE_EACH(s, STORE_RELEASE, struct md_release, other) {
		if (!streq(other->stack, r->stack) || other->state != MD_RELEASE_COMPLETED ||
		    other->number >= r->number)
			continue;
		if (!newest || other->number > newest->number)
			newest = other;
	}
	return newest;
}

static bool repeats_version(const struct store *s, const struct md_release *r)
{
	const struct md_release *before = completed_before(s, r);
	if (!before)
		return false;

	const struct md_release_plan *plan = store_get(s, STORE_PLAN, r->meta.id);
	const struct md_release_plan *plan_before = store_get(s, STORE_PLAN, before->meta.id);
	if (!plan || !plan_before)
		return false;

	LIST_EACH(&plan->services, const struct md_planned_service, p)
		if (!has_version(plan_before, &p->spec))
			return false;
	return true;
}

/*
 * Version 0.2.0 also recorded a stack "as found" if services were only scaled or removed by hand. A rollback must not
 * choose such a release, and it chooses only completed ones.
 */
void migrate_found_releases(struct store_tx *tx)
{
	struct migrate_batch batch = { 0 };
	STORE_EACH(store_tx_base(tx), STORE_RELEASE, struct md_release, was) {
		bool as_found = !was->steps.n && was->message && starts_with(was->message, "as found");
		if (!as_found || was->state != MD_RELEASE_COMPLETED || !repeats_version(store_tx_base(tx), was))
			continue;

		struct md_release *r = store_tx_edit(tx, STORE_RELEASE, was->meta.id);
		r->state = MD_RELEASE_SUPERSEDED;
		if (migrate_batch_fills(&batch, STORE_RELEASE, r))
			return;
	}
}
