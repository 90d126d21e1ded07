/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's latest restore from a backup: which backup it is of, and what has become of each saved volume. */
#pragma once

#include "control/model/objects/common.h"

#define MD_RESTORE_ID "restore000000000000000000" /* of the only object */

enum md_arrival : int {
	MD_ARRIVAL_WAITS,
	MD_ARRIVAL_RESTORED, /* The node has the files of the backup. */
	MD_ARRIVAL_KEPT,     /* Data that the node had stands in for them. */
	MD_ARRIVAL_GIVEN_UP,
	MD_ARRIVAL_MAX
};

/* This is one saved copy of a volume. */
struct md_restored {
	char *name;
	char *path;                 /* Only a folder has one. */
	char *from, *from_hostname; /* It was saved from this node. */
	char *backup; /* Its files are those of this backup, which may be an earlier one than the restore's. */
	enum md_arrival arrival;
	char *node, *hostname; /* It goes to this node, if one was found. */
	char *why;             /* This says why it waits, or was kept. */
};

/* The cluster had a volume with this id (struct md_volume_copy, created_at) when the backup was made. */
struct md_original {
	char *name;
	int64_t id;
};

struct md_restore {
	struct md_meta meta;
	char *backup;
	bool whole; /* The restore has made the cluster. */
	int64_t started_at;
	SCH_LIST(struct md_restored) volumes;
	SCH_LIST(struct md_original) originals;
};
extern const struct schema md_restored_schema, md_original_schema, md_restore_schema;

static inline const char *md_restored_title(const struct md_restored *v)
{
	return v->path ?: v->name;
}
/* Returns the entry of the copy that was saved from this node, or NULL. r may be NULL. */
const struct md_restored *md_restored_copy(const struct md_restore *r, const char *name, const char *from);
