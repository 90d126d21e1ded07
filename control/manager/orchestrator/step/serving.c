/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/serving.h"

#include "base/core/mem.h"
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

bool task_started(const struct md_task *t)
{
	return t->desired_state == MD_TASK_RUNNING && t->status.state >= MD_TASK_STARTING && !md_task_ended(t);
}
