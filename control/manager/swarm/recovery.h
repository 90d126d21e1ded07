/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a swarm that goes on from one manager's copy of it: after the others were lost, or from a backup.
 * Epochs: each time, the swarm gets one more epoch. A manager of a former epoch that comes back is told so and becomes a worker.
 * Pure.
 */
#pragma once

#include "base/core/id.h"
#include "control/manager/store/store.h"

struct alone {
	const char *node; /* is in the store */
	uint64_t member;  /* of Raft */
	const char *addr; /* host:port where the others find it */
};
/* Does this task of a job wait for its node to say whether it has run since the state was saved? */
bool alone_awaits_report(const struct md_task *t);
/* Ends a job's task that may have run. The job does not try again. */
void alone_orphan(struct md_task *t, int64_t now);
/*
 * Makes a->node the only manager and all others workers, and begins a new epoch. Tasks may have run since this copy was
 * made, so none of them is started on a node that does not have it already.
 */
void alone_begin(struct store_tx *tx, const struct alone *a, struct mesh_rng *rng);
/* Gives all managers but this node the role worker, and turns the replacement of managers off (mesh.managers). */
void alone_demote(struct store_tx *tx, const char *node);
/* Does the store know of no other manager? */
bool alone_is(const struct store *s, const char *node);

enum epoch {
	EPOCH_SAME,
	EPOCH_FORMER, /* theirs came before ours */
	EPOCH_LATER,  /* theirs came after ours */
	EPOCH_APART,  /* both went on from the same one */
};
/* Tells a swarm from one that went on from its backup. The first epoch has the swarm's id. Borrowed. */
const char *epoch_name(const struct md_cluster *c);
enum epoch epoch_compare(const struct str_list *ours, const struct str_list *theirs);
