/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/leaving.h"

#include "control/manager/orchestrator/tasks.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"

const struct md_task *leaving_task(const struct slot *s)
{
	const struct view *v = s->stranded;
	return v && !s->down && v->node && v->node->description.leaving ? v->t : NULL;
}

/* A directory that a task writes may be the same on the other node. */
static bool may_run_twice(const struct md_service *svc)
{
	return !md_keeps_data(&svc->spec) && !service_is(svc, SERVICE_ONE_WRITER) && !service_is(svc, SERVICE_BOUND);
}

bool leaving_serves_on(const struct reconcile *rec, const struct slot *s)
{
	const struct md_task *t = leaving_task(s);
	if (!t || rec->mode != MD_MODE_REPLICATED || !task_started(t) || !may_run_twice(rec->svc))
		return false;
	/* Two versions run together only if the order of updates allows it. */
	if (s->outdated || !orch_task_current(rec->orch, rec->svc, t))
		return false;

	if (md_pod_name(&rec->svc->spec.labels))
		STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, mate)
			if (md_pod_same(&mate->spec.labels, &rec->svc->spec.labels) && !may_run_twice(mate))
				return false;
	return true;
}

bool leaving_in_vain(const struct slot *s)
{
	if (!leaving_task(s))
		return false;
	for (const struct view *v = s->stranded + 1; v < s->v + s->n; v++) {
		if (v->deleted)
			continue;
		const struct md_task_status *is = &v->t->status;
		if (md_task_has_result(v->t) || (is->state < MD_TASK_ASSIGNED && is->err && *is->err))
			return true;
	}
	return false;
}
