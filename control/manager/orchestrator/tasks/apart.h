/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the members of a stateful service and of its siblings (gate/group.h) on different nodes, and says when they are not. */
#pragma once

#include "control/manager/orchestrator/step/view.h"

/* Begins a batch that also avoids the nodes of the service's siblings. */
struct sched_batch *apart_batch_new(struct orch *orch, const struct md_task *like);
/* Counts the tasks of the service and of its siblings on the node. */
uint32_t apart_count(const struct store *s, const struct sched *sched, const char *service, const char *node);

struct crowd {
	const struct md_node *node; /* It has more than half of at least two members; NULL if no node has. */
	size_t here, all;
};
struct crowd apart_crowd(const struct store *s, const struct md_service *svc);
/* Adds a sentence for each member that a drain of the node would wait for, and for each node that would have most members. */
void apart_drain_notes(const struct store *s, const struct md_node *drained, struct str_list *out);
