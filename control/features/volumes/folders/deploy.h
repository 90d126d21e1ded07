/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  decides what each mount of a deploy gets, by the table of rule.h. meshctl asks before each deploy, because only it
 *        knows which mounts are relative, and because nodes can then look at their disks. Admission asks too (change.h).
 * Pure:  reads the store, and what the nodes have just said.
 */
#pragma once

#include "base/core/map.h"
#include "control/manager/store/store.h"

enum deploy_action : int {
	DEPLOY_AS_GIVEN,
	DEPLOY_KEEP,     /* The service keeps its folder, which is at another path. */
	DEPLOY_FOLLOW,   /* The data was moved or copied to the source from another path. */
	DEPLOY_AFRESH,   /* The service was removed, and its data deleted. */
	DEPLOY_FOUND,    /* A node has files at the source. */
	DEPLOY_LEAVE,    /* The service leaves its data behind, as its owner has said. */
	DEPLOY_OVERRIDE, /* The service keeps its data, and that or the source is no folder. */
	DEPLOY_ACTION_MAX
};

struct deploy_mount {
	/* The client describes the mount in these fields. */
	char *stack, *service, *target;
	char *source;   /* It is an absolute path or the name of a volume. Other mounts have none. */
	char *relative; /* The source ends with this in each checkout. It is NULL if the source is the same in all. */
	bool read_only;
	bool in_memory;   /* It is a tmpfs. */
	bool replaceable; /* The service is disposable or shared. */
	bool exclusive;   /* The file gives the path relative to its directory, so no other stack may write it. */
	bool single;      /* The service runs one task. */
	struct str_list constraints;

	/* Only admission sets these. */
	bool compared;        /* meshctl has just had the nodes asked about the mount. */
	bool may_be_relative; /* It is from a stack's file, and the client does not say how the file gives the path. */

	/* deploy_decide fills in these fields. */
	enum deploy_action action;
	char *path, *hostname; /* The data is here, or was. */
	bool missing;          /* The data that the service keeps is not on the disk. */
	bool chosen;           /* The service keeps it because its owner has said so. */
	bool newly_saved;      /* It is read-only or a single file, and no backup of the cluster has it yet. */
	char *refusal;         /* The deploy must stop with this text. The action then keeps the data. */
};
extern const struct schema deploy_mount_schema;

struct deploy_mounts {
	SCH_LIST(struct deploy_mount) mounts;
	/* A client lists the mounts that are not relative here, because version 0.5.0 takes each of `mounts` for relative. */
	SCH_LIST(struct deploy_mount) others;
};
extern const struct schema deploy_mounts_schema;

/* Adds the paths at which the nodes have to look first. Returns false if the store is enough to decide. */
bool deploy_questions(const struct store *s, const struct deploy_mounts *all, struct str_list *paths);
/* disks maps the id of each node that has answered to its struct wire_volumes. It is NULL if none was asked. */
void deploy_decide(const struct store *s, const struct map *disks, int64_t now, struct deploy_mounts *all);
