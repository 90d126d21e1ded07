/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides which path a relative mount of a stack file stands for, if its service has had a folder at that target. meshctl
 *        asks before each deploy, because only it knows which mounts are relative.
 * Pure:  reads the store, and what the nodes have just said.
 */
#pragma once

#include "base/core/map.h"
#include "control/manager/store/store.h"

enum deploy_action : int {
	DEPLOY_AS_GIVEN,
	DEPLOY_KEEP,   /* The service keeps its data, which is at another path. */
	DEPLOY_FOLLOW, /* The data has moved to the source from another path. */
	DEPLOY_AFRESH, /* The service was removed, and its data deleted. */
	DEPLOY_FOUND,  /* The service has had no data there, and a node has files at the source. */
	DEPLOY_LEAVE,  /* The same, but its former folder has changed, although no task was seen to write it. */
	DEPLOY_ACTION_MAX
};

struct deploy_mount {
	/* The client describes the mount in these fields. */
	char *stack, *service, *target, *source;
	char *relative; /* The source ends with this in each checkout. */
	bool read_only;

	/* deploy_decide fills in these fields. */
	enum deploy_action action;
	char *path, *hostname; /* The data is here, or was. */
	bool missing;          /* The data that the service keeps is not on the disk. */
	bool newly_saved;      /* It is read-only or a single file, and no backup of the cluster has it yet. */
	char *rival;           /* This node has other files at a source that was found. */
};

struct deploy_mounts {
	SCH_LIST(struct deploy_mount) mounts;
};
extern const struct schema deploy_mounts_schema;

/* Adds the paths at which the nodes have to look first. It adds none if the store is enough to decide. */
void deploy_questions(const struct store *s, const struct deploy_mounts *all, struct str_list *paths);
/* disks maps the id of each node that has answered to its struct wire_volumes. */
void deploy_decide(const struct store *s, const struct map *disks, struct deploy_mounts *all);
