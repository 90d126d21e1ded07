/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/serving.h"

#include "base/core/mem.h"
#include "control/model/labels/ready.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"

bool node_usable(const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE;
}

bool node_keeps_tasks(const struct md_node *n)
{
	return n && n->status.state != MD_NODE_DOWN && md_node_available(n) != MD_AVAIL_DRAIN;
}

enum serving task_serving(const struct md_task *t)
{
	enum serving is = SERVING_WELL;
	if (t->status.state != MD_TASK_RUNNING || t->desired_state > MD_TASK_RUNNING)
		return SERVING_NOT;
	if (t->status.traffic >= MD_TRAFFIC_SERVING ? !t->known : t->endpoint.ports.n > 0)
		return SERVING_NOT;
	/* A task that wants no clients may well close its port. */
	if (md_task_unready(t))
		return SERVING_UNREADY;
	if (md_task_ejected(t))
		return SERVING_EJECTED;

	LIST_EACH(&t->status.faults, const struct dp_port_state, p) {
		if (dp_port_fails(p->fault))
			return SERVING_FAILS;
		if (p->fault == DP_PORT_STALLED)
			is = SERVING_STALLED;
	}
	return is;
}

bool task_started(const struct md_task *t)
{
	return t->desired_state == MD_TASK_RUNNING && t->status.state >= MD_TASK_STARTING && !md_task_ended(t);
}
