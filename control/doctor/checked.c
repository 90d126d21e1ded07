/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/checked.h"

#include "control/doctor/connections.h"

struct tally {
	size_t opened, untried, failed;
};

static void tell(const struct doctor_check *c, const struct tally *t, struct doctor_checked *out)
{
	if (c->skipped)
		strs_addf(&out->untried, "%s: %s", c->what, c->skipped);
	else if (t->untried)
		strs_addf(&out->untried, "%s: a node did not answer, or a task has ended", c->what);
	else if (t->opened && !t->failed)
		strs_addf(&out->passed, "%s: %zu connection%s", c->what, t->opened, t->opened == 1 ? "" : "s");
}

void doctor_checked_make(const struct doctor_plan *p, const struct doctor_node *nodes, size_t n, uint32_t port,
                         struct map *out)
{
	CLEAN_FREE struct tally *tallies = xcalloc(p->checks.len + 1, sizeof(*tallies));
	VEC_EACH(&p->attempts, const struct doctor_attempt, a) {
		tallies[a->check].opened += a->end == DOCTOR_OPENED && a->kind != DOCTOR_LISTENER;
		tallies[a->check].untried += a->end == DOCTOR_UNTRIED;
		tallies[a->check].failed += doctor_has_failed(a);
	}
	for (size_t i = 0; i < p->checks.len; i++) {
		const struct doctor_check *c = &p->checks.data[i];
		for (size_t k = 0; k < c->services.n; k++) {
			struct doctor_checked *of = MAP_ENSURE(out, c->services.v[k], struct doctor_checked);
			tell(c, &tallies[i], of);
			if (tallies[i].failed && !of->failed.n)
				doctor_plan_steps(p, c->services.v[k], nodes, n, port, &of->failed);
		}
	}
}

void doctor_checked_fini(struct map *all)
{
	MAP_FOREACH(all, e) {
		struct doctor_checked *of = e->value;
		findings_fini(&of->failed);
		strs_clear(&of->passed);
		strs_clear(&of->untried);
	}
	map_free_values(all);
}
