/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   where a task's volumes let it run, and what to tell the user if that is nowhere (docs/guides/volumes.md).
 * Pure:   reads a transaction; only the functions that take it without const change it.
 * Owner:  a plan starts zeroed, and volume_plan_fini frees what it has.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/copies/wait.h"

struct volume_plan {
	node_id node;            /* The task runs there or waits. It is empty if no volume binds the task. */
	struct str_list volumes; /* These volumes bind the task to the node. */
	char *from;     /* This is the node's hostname if commands must name it, because several copies are in use. */
	char *hostname; /* This is the node's hostname. */
	struct str_list avoid;  /* These are the ids of the nodes with an old or missing copy. */
	char *old;              /* The first node in `avoid` has an old or missing copy of this volume. */
	struct str_list prefer; /* These are the ids of the nodes with a copy. The best comes first. */
	node_id last;           /* This is the node of the slot's last task, if a volume makes it the first choice. */
	bool takeover;          /* The node has the standbys of copies that are lost. */
	bool bound;             /* The task's service, or one of its pod, is bound to a copy on the node. */
	/* The volumes with a copy that binds no task because a report says empty, and whose nodes have to look again. */
	struct str_list unchecked;
	struct str_list unchecked_on; /* These are the nodes that have to look again. */
	struct volume_wait why;       /* If no node will do, this says why. */
};

/* A task to be placed, with the earlier tasks of its service, oldest first. They may be limited to those of its slot. */
struct volume_claim {
	const struct md_service *service;
	const struct md_task *task;
	struct store_list earlier;
};

/* Adds what the claim's volumes ask for. The members of a pod are added to one plan. */
void volume_plan_add(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c);
/* Adds what its folders ask for, after the volumes of all members. */
void volume_plan_add_folders(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c);
void volume_plan_fini(struct volume_plan *p);
/* Says why the task waits although the plan has a node. refusal is the scheduler's reason. The caller frees it. */
struct volume_wait volume_plan_why(const struct volume_plan *p, const struct store_tx *tx, const char *refusal);
/* Says why the task waits if no node without an old copy takes it. The caller frees the text. */
struct volume_wait volume_plan_why_avoided(const struct volume_plan *p, const struct store_tx *tx, const char *refusal);

/* Returns what the user should know if the task starts on its node, or NULL. The caller frees it. */
char *volume_plan_note(const struct store_tx *tx, const struct volume_claim *c);
/* Has the nodes look at the unchecked copies, by a new generation that the task notes. */
void volume_plan_check(const struct volume_plan *p, struct store_tx *tx, struct md_task *t);

enum volume_take {
	VOLUME_TAKE_PLANNED, /* The task has just got its node by a plan. */
	VOLUME_TAKE_RUNNING, /* The task has started already, so its service leaves no copy that binds it. */
};
/* Binds the service to the copies on the task's node, for the volumes that no other slot has. */
void volume_plan_take(struct store_tx *tx, const struct md_service *s, const struct md_task *t, enum volume_take mode);
/* Names in the task the copies that its node must have, and notes a takeover as tried. */
void volume_plan_expect(struct store_tx *tx, struct md_task *t);
