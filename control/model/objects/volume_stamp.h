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
/* internal: what the copy of a volume on one node is (stamp.h). */
struct md_stamp {
	char *name;
	int64_t id;          /* the volume's time of creation, which its copies keep; 0: managers do not know it yet */
	uint64_t least;      /* the generation that the disk was seen to have */
	uint64_t generation; /* grows with each change of the fields below; 0: no manager has decided anything */
	cluster_id cluster;
	bool old, moved, standby, diverged; /* as in struct md_volume_copy */
	struct str_list services;
	struct md_pass pass; /* of a task's stamp: a standby has it, so the disk must have made it */
};
struct md_stamps {
	struct md_stamp *v;
	size_t n;
};

extern const struct schema md_pass_schema, md_stamp_schema;
