/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a swarm that goes on from one manager's copy of it: after the others were lost, or from a backup.
 * Eras: each time, the swarm gets one more era. A manager of a former era that comes back is told so and becomes a worker.
 * Pure.
 */
#ifndef CONTROL_MANAGER_ORCHESTRATOR_RECOVERY_H
#define CONTROL_MANAGER_ORCHESTRATOR_RECOVERY_H

#include "base/id.h"
#include "control/manager/store/store.h"

struct alone {
	const char *node; /* is in the store */
	uint64_t member;  /* of Raft */
	const char *addr; /* host:port where the others find it */
};
/* The message of a job's task until its node says what became of it. */
#define ALONE_UNREPORTED "waiting for its node to say what became of it"
/* Ends a job's task that may have run. The job does not try again. */
void alone_orphan(struct md_task *t, int64_t now);
/*
 * Makes a->node the only manager and all others workers, and begins a new era. Tasks may have run since this copy was
 * made, so none of them is started on a node that does not have it already.
 */
void alone_begin(struct store_tx *tx, const struct alone *a, struct mesh_rng *rng);
/* Gives all managers but this node the role worker, and turns the replacement of managers off (mesh.managers). */
void alone_demote(struct store_tx *tx, const char *node);
/* Does the store know of no other manager? */
bool alone_is(const struct store *s, const char *node);

enum era {
	ERA_SAME,
	ERA_FORMER, /* theirs came before ours */
	ERA_LATER,  /* theirs came after ours */
	ERA_APART,  /* both went on from the same one */
};
enum era era_compare(const struct str_list *ours, const struct str_list *theirs);

#endif
