/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/halt.h"

#include <sys/param.h>

#include "control/agent/task/actions.h"

size_t agent_tasks_in_service(const struct agent *a)
{
	size_t n = 0;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		n += !atask_standalone(t) && !t->sm.job && tk_running(&t->sm) && t->sm.phase < TK_FLOWS;
	}
	return n;
}

int64_t agent_halt(struct agent *a)
{
	CLEAN_STRS struct str_list ids = { 0 };
	int64_t longest = 0;

	/* All get the flag first: the end of one container may start another. */
	a->halted = true;
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		t->sm.halted = true;
		if (!tk_has_shim(&t->sm))
			continue;
		strs_add(&ids, e->key);
		longest = MAX(longest, t->sm.grace_ms);
	}

	for (size_t i = 0; i < ids.n; i++) {
		struct atask *t = map_get(&a->tasks, ids.v[i]);
		if (t)
			atask_event(t, &(struct tk_event){ .kind = TK_SHUT_DOWN });
	}
	return longest;
}

size_t agent_containers_left(const struct agent *a)
{
	size_t n = 0;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		n += tk_has_shim(&t->sm) || t->sock_on;
	}
	return n;
}
