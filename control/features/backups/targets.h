/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses the node to which each saved copy of a volume is restored. Pure. */
#pragma once

#include "control/manager/store/store.h"

enum target_action : int {
	TARGET_NONE,    /* No node can take the copy. */
	TARGET_KEEP,    /* The node has data in the volume, and keeps it. */
	TARGET_FILL,    /* The node has no data in the volume. */
	TARGET_REPLACE, /* The node has data, but the user wants that of the backup. */
	TARGET_ACTION_MAX
};

struct target {
	/* The client describes the saved copy in these fields. */
	char *volume;
	char *from, *from_hostname; /* The copy was saved from this node. targets_choose follows its member. */
	/* The volume has driver options. No node reports such a volume as empty, but a node fills only an empty one. */
	bool options;
	int64_t saved_at;    /* The backup began at this time, which is cut to whole seconds. */
	char *path;          /* Only a folder has one. */
	int64_t modified_at; /* A file of the saved copy was last modified then, or later. It is 0 if that is not known. */

	char *member; /* A member of a stateful service had its files in the copy: "SERVICE.SLOT". It may be NULL. */

	/* targets_choose fills in these fields. */
	enum target_action action;
	char *node, *hostname;
	bool use;    /* "volume use" has to follow, with --from if the volume has several saved copies. */
	bool missed; /* The node keeps data that cannot stand in for the saved copy, until the user has chosen. */
	bool bound;  /* Services are bound to the lost copy, so their tasks wait for it. */
	char *why;   /* This text explains TARGET_NONE or TARGET_KEEP, and says what to do. */
	/* These say what the node has now. */
	bool looked; /* The node has said what is at the path of the folder. */
	bool empty_there;
	int64_t size_there, modified_there; /* The time is 0 if nothing is known. */
	struct str_list inside;             /* These folders of the node lie in the one that is replaced. */
};

/* The user says what becomes of data that is not the cluster's own, or is older than the backup. */
enum other_data : int { OTHER_STOPS, OTHER_IS_KEPT, OTHER_IS_REPLACED, OTHER_DATA_MAX };

/* A client sends this request, and gets it back with the choices. */
struct targets {
	SCH_LIST(struct target) copies;
	bool force; /* All data is replaced. */
	enum other_data other;
	struct str_list awaited; /* The nodes with these names are neither down, nor ready with a list of volumes. */
};
extern const struct schema targets_schema;

/*
 * Fills in `awaited` and, if no node is awaited, the choices. `disks` maps a node's id to the struct wire_volumes that it
 * has just sent.
 */
void targets_choose(const struct store *s, const struct map *disks, struct targets *all);
