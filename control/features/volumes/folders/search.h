/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds the node for a folder that has none yet. All nodes say what they have at its path before anything is made. The
 *        task goes to the node with its files, or else to the one with a folder around it or inside it.
 * Pure:  changes in a transaction.
 */
#pragma once

#include "control/features/volumes/copies/claim.h"
#include "control/features/volumes/copies/wait.h"
#include "control/model/wire/wire.h"

/* The message of a waiting task takes the name of the awaited node, and the path. */
#define SEARCH_AWAITS "pending task scheduling: %s has not said yet what it has at %s"

struct folder_search {
	struct store_tx *tx;
	const struct map *disks; /* This comes from volumes_disks. */
	const char *bound_to;    /* Named volumes bind the task to this node. It is "" if none does. */
	/* The search sets these. */
	const struct md_node *awaited; /* This node has not answered yet. */
	const char *path;              /* It was asked about this path, which is borrowed from the transaction. */
	struct str_list avoid;         /* These nodes lack files that several others have. The caller clears it. */
	struct volume_wait why;        /* Several nodes have different files. The caller frees its text. */
};

/* Gives each new folder of the claim a copy on its node, if there is one. */
void search_folders(struct folder_search *x, const struct volume_claim *c);
/* Does the node's answer count for the task? */
bool search_asks(const struct md_node *n, const struct md_task *t);
/* Is the answer a better place for the folder than the other one? Both may be NULL. */
bool search_is_better(const struct wire_path *a, const struct wire_path *b);
/* Do two nodes have the same files? One of 0.5.0 tells only their size. */
bool search_have_same_files(const struct wire_path *a, const struct wire_path *b);
/* Does one of the two folders lie inside the other? */
bool search_are_nested(const struct md_volume *a, const struct md_volume *b);
