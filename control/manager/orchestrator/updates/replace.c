/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/updates/replace.h"

#include "control/manager/orchestrator/gate/stop.h"
#include "control/model/nodes/replace.h"

static int check(const struct md_service *svc, const struct md_task *t, const struct md_node *n, struct mesh_err *err)
{
	if (!svc || !md_task_wanted(t))
		return mesh_fail(err, MESH_E_CONFLICT, "task %s has ended, or is stopping", t->meta.id);

	const char *name = svc->spec.name;
	if (t->job_iteration)
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s is a job, which runs again as a whole: meshctl service restart %s", name, name);
	if (t->replacement && task_up(t))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "task %s already waits for its successor: see meshctl service ps %s", t->meta.id,
		                 name);
	if (t->spec_version.index != svc->spec_version.index && !t->replacement)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "task %s has an earlier spec of %s, which no new task gets: end the update first, "
		                 "or take it back with meshctl service rollback %s",
		                 t->meta.id, name, name);
	if (n && md_node_absent(n))
		return mesh_fail(err, MESH_E_CONFLICT, "node %s does not answer, so it cannot stop task %s",
		                 md_node_name(n), t->meta.id);
	if (n && md_node_available(n) != MD_AVAIL_ACTIVE && (!t->slot || service_is(svc, SERVICE_BOUND)))
		return mesh_fail(err, MESH_E_CONFLICT, "node %s takes no new task, and this one can run nowhere else",
		                 md_node_name(n));
	return 0;
}

int orch_replace_task(struct store_tx *tx, const struct md_task *t, struct mesh_err *err)
{
	const struct md_service *svc = store_tx_get(tx, STORE_SERVICE, t->service.s);
	int rc = check(svc, t, store_tx_get(tx, STORE_NODE, t->node.s), err);
	if (rc)
		return rc;

	if (task_started(t) && !t->replacement) {
		struct md_task *e = store_tx_edit(tx, STORE_TASK, t->meta.id);
		e->replacement = MD_REPLACEMENT_RESTART;
		return 0;
	}

	/* The task is not up, so it need not wait for a successor. */
	(void)gate_stop(tx, &(struct stop){ MD_STOP_RESTART, t }, MD_TASK_SHUTDOWN);
	return 0;
}
