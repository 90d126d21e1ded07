/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   where a task's volumes let it run (docs/guides/volumes.md).
 * Pure:   reads a transaction; only the functions that take it without const change it.
 * Owner:  a plan starts zeroed, and volume_plan_fini frees what it has.
 */
#pragma once

#include "control/features/volumes/copies/claim.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/copies/wait.h"

struct volume_plan {
	node_id node;            /* The task runs there or waits. It is empty if no volume binds the task. */
	struct str_list volumes; /* These volumes bind the task to the node. */
	char *from;     /* This is the node's hostname if commands must name it, because several copies are in use. */
	char *hostname; /* This is the node's hostname. */
	struct str_list avoid;  /* These are the ids of the nodes with an old or missing copy. */
	char *old;              /* The first node in `avoid` has an old or missing copy of this volume. */
	char *taken;            /* Other members have their files in this volume on nodes of `avoid`. */
	struct str_list prefer; /* These are the ids of the nodes with a copy. The best comes first. */
	node_id last;           /* This is the node of the slot's last task, if a volume makes it the first choice. */
	struct str_list left_behind; /* The task starts without the folders of these paths. */
	bool takeover;               /* The node has the standbys of copies that are lost. */
	bool bound;                  /* The task's service, or one of its pod, is bound to a copy on the node. */
	const char *replicas_of;     /* This service is bound because its replicas write one volume. It is borrowed. */
	/* The volumes with a copy that binds no task because a report says empty, and whose nodes have to look again. */
	struct str_list unchecked;
	struct str_list unchecked_on; /* These are the nodes that have to look again. */
	struct volume_wait why;       /* If no node will do, this says why. */
};

/* Adds what the claim's volumes ask for. The members of a pod are added to one plan. */
void volume_plan_add(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c);
/* Adds what its folders ask for, after the volumes of all members. */
void volume_plan_add_folders(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c);
/* Takes why, whose text may be empty. A plan keeps the first reason that it gets. */
void volume_plan_wait(struct volume_plan *p, struct volume_wait why);
void volume_plan_fini(struct volume_plan *p);
/* Has the nodes look at the unchecked copies, by a new generation that the task notes. */
void volume_plan_check(const struct volume_plan *p, struct store_tx *tx, struct md_task *t);
