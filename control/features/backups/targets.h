/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses the node to which each saved copy of a volume is restored. Pure. */
#pragma once

#include "control/manager/store/store.h"

enum target_action {
	TARGET_NONE,    /* no node can take it */
	TARGET_KEEP,    /* the node has data in that volume, which stays */
	TARGET_FILL,    /* the node has none */
	TARGET_REPLACE, /* it has, and the user wants the backup's */
	TARGET_ACTION_MAX
};

struct target {
	/* Of the saved copy: */
	char *volume;
	char *from, *from_hostname; /* its node */
	bool options; /* it has driver options. No node reports such a volume as empty, and each fills only an empty one */
	int64_t saved_at; /* when its backup began, in whole seconds */
	/* The choice: */
	int action; /* enum target_action */
	char *node, *hostname;
	bool use;    /* "volume use" has to follow, with --from if the volume has several saved copies */
	bool missed; /* of TARGET_KEEP: the node's data has begun on an empty volume during this restore */
	bool bound;  /* services are bound to the lost copy, so their tasks wait for it */
	char *why;   /* of TARGET_NONE and TARGET_KEEP, with what to do */
};
struct targets {
	SCH_LIST(struct target) copies;
	bool force;
	struct str_list awaited; /* names of the nodes that are neither down, nor ready with a list of their volumes */
};
extern const struct schema targets_schema;

/* Fills in the choices, and `awaited`. They hold only if that is empty. disks: node id -> its fresh struct wire_volumes. */
void targets_choose(const struct store *s, const struct map *disks, struct targets *all);
