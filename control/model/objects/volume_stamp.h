/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the stamp of a volume's copy, which tasks, volumes and the nodes' reports carry. */
#pragma once

#include "control/model/objects/common.h"

/* internal: one pass to a standby (stamp.h). */
struct md_pass {
	uint64_t series; /* the generation at which the leader made the copy a standby */
	uint64_t number; /* counts from 1 in its series; 0: no pass */
};
struct md_passes {
	struct md_pass *v;
	size_t n;
};
/* A role is encoded as these four booleans, which all versions read. */
enum { COPY_BIT_OLD = 1, COPY_BIT_MOVED = 2, COPY_BIT_STANDBY = 4, COPY_BIT_DIVERGED = 8 };
/* A copy with any other role than the first is old, and no task is sent to it. */
enum copy_role {
	COPY_CURRENT,
	/* The user has chosen another copy, or none. */
	COPY_GIVEN_UP = COPY_BIT_OLD,
	/* The copy in use has all its data, and a move may replace it. */
	COPY_MOVED = COPY_BIT_OLD | COPY_BIT_MOVED,
	/* It follows the copy in use at intervals. */
	COPY_STANDBY = COPY_BIT_OLD | COPY_BIT_STANDBY,
	/* It has lost its place without a user's word, and may have writes that no other copy has. */
	COPY_DIVERGED = COPY_BIT_OLD | COPY_BIT_DIVERGED,
};
/* Has a copy with this role only files that the copy in use has had too? */
static inline bool copy_role_follows(enum copy_role role)
{
	return role == COPY_MOVED || role == COPY_STANDBY;
}

/* internal: what the copy of a volume on one node is (stamp.h). */
struct md_stamp {
	char *name;
	int64_t id;          /* the volume's time of creation, which its copies keep; 0: managers do not know it yet */
	uint64_t least;      /* the generation that the disk was seen to have */
	uint64_t generation; /* grows with each change of the fields below; 0: no manager has decided anything */
	cluster_id cluster;
	enum copy_role role;
	bool accepts; /* If the folder is missing, whatever is at its path takes its place. */
	struct str_list services;
	struct md_pass pass; /* of a task's stamp: a standby has it, so the disk must have made it */
};
struct md_stamps {
	struct md_stamp *v;
	size_t n;
};

extern const struct schema md_pass_schema, md_stamp_schema;
