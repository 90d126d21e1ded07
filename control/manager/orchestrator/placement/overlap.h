/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: with start-first, decides whether a successor without room waits, or may take the room of its predecessor.
 *       It waits while tasks are about to free room, and while another replica of its service is updated that way.
 *       Each wait ends with a change of a task, after which waiting tasks are tried again.
 */
#pragma once

#include "control/manager/orchestrator/step/state.h"

/* The tasks are borrowed from the step's transaction. */
struct overlap {
	struct map olds;            /* slot key -> its wanted task that has a node */
	struct map freeing;         /* ids of nodes that the service may use, where a task is about to end */
	const struct md_task *turn; /* has taken its predecessor's room, and is not up yet */
};

void overlap_init(struct overlap *o, struct orch *orch, const struct md_service *svc);
void overlap_fini(struct overlap *o);
/* The task whose room t may take now, or NULL. */
const struct md_task *overlap_predecessor(const struct overlap *o, const struct md_task *t);
/* Does the successor wait for an address that only the end of the old task can free? */
bool overlap_lacks_address(struct orch *orch, const struct md_task *successor, const struct md_task *old);
