/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the engines of a swarm answer to `swarm adopt`. */
#include <assert.h>

#include "tests/support/adopt_plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	JSON_CLEAN survey = json_loadb((const char *)data, size, JSON_ALLOW_NUL, NULL);
	CLEAN_BUF struct buf text = { 0 };

	if (!json_is_object(survey))
		return 0;
	JSON_CLEAN original = json_deep_copy(survey);
	JSON_CLEAN plan = adopt_plan(survey);
	JSON_CLEAN back = adopt_plan_back(survey, size & 1 ? survey : NULL);
	JSON_CLEAN summary = adopt_plan_summary(plan);
	assert(summary && json_equal(survey, original) && !adopt_plan_differs(plan, plan));
	JSON_CLEAN probes = probes_plan(survey, plan);
	JSON_CLEAN changed = probes_changed(jo(survey, "Probes"), probes);
	probes_describe(jo(survey, "Probes") ?: probes, plan);
	EACH(p, changed)
		free(probe_change_format(p));
	adopt_plan_format(plan, &text);
	adopt_plan_format(back, &text);
	EACH(n, jo(survey, "Nodes"))
		free(node_address(n));
	EACH(s, jo(plan, "Services"))
		adopted_keep(jo(list_find(jo(survey, "Services"), "Spec.Name", js(s, "Name")), "Spec"), jo(s, "Spec"));
	return 0;
}
