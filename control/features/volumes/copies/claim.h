/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds the copy of a volume that has a service's data, by the store and by the service's earlier tasks.
 * Pure:   reads a transaction, from which the results are borrowed.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define CLAIM_FAILURES_MAX 3 /* A slot stops preferring a node after so many failures on it. */

/* A task to be placed, with the earlier tasks of its service, oldest first. They may be limited to those of its slot. */
struct volume_claim {
	const struct md_service *service;
	const struct md_task *task;
	struct store_list earlier;
};

/* One volume of a claim. */
struct claimed_volume {
	const struct store_tx *tx;
	const struct volume_claim *claim;
	const char *name;
	const struct md_volume *v; /* It is NULL if the managers know no copy. */
	bool together;             /* The service's replicas are to have one copy (replicas.h). */
};

/* Returns NULL if the node was removed. */
const struct md_node *claim_node(const struct store_tx *tx, const char *id);
/* It also knows a removed node that has a copy of v, which may be NULL. */
const char *claim_hostname(const struct store_tx *tx, const struct md_volume *v, const char *node);
size_t claim_copies(const struct claimed_volume *cv);
/* May the node have a copy that it has not reported, and run the task? */
bool claim_node_is_unknown(const struct claimed_volume *cv, const struct md_node *n);
/* Returns the newest earlier task with the volume that its node may have started, or NULL. */
const struct md_task *claim_last_started(const struct claimed_volume *cv);
size_t claim_failures_on(const struct claimed_volume *cv, const char *node);
/* Can the node, which may be NULL, be asked to check a copy on its disk? */
bool claim_can_check(const struct md_node *n);
/*
 * Is the copy known to be of no use? The node has rejected the task before it made the volume, or tasks keep failing there
 * and have written nothing. Another node may then do better.
 */
bool claim_never_filled(const struct claimed_volume *cv, const struct md_volume_copy *c);
/* Is the service bound to a copy that was never filled? */
bool claim_leaves_own_copy(const struct claimed_volume *cv);
bool claim_used_by_another(const struct claimed_volume *cv, const struct md_volume_copy *c);
/* Returns the copy with data that suits a service best which is bound to none, or NULL. */
const struct md_volume_copy *claim_best_copy(const struct claimed_volume *cv);
/* Returns the node that has the service's data, or NULL. */
const char *claim_home(const struct claimed_volume *cv);
/* Has the copy data, and does nothing speak more for another? It is false if the store knows where the service has its data. */
bool claim_is_candidate(const struct claimed_volume *cv, const struct md_volume_copy *c);
