/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the texts with which a deploy stops at a mount. Each ends with what to do, and fits into an error.
 * Pure:  the caller frees what is returned.
 */
#pragma once

#include "base/core/map.h"
#include "control/model/volumes/volumes.h"

/* A source of a mount, and what is known of its files. */
struct source_state {
	const char *title;
	const char *hostname; /* It is NULL if no node is meant. */
	const char *remark;   /* If it is not NULL, it stands in place of size and age. */
	int64_t size;         /* It is negative if the files are not measured. */
	int64_t modified_at;  /* It is 0 if that is not known. */
};
struct source_states VEC(struct source_state);

/* The file names other data than the mount of this record has had. */
char *refusal_of_other_data(const struct md_volume_user *u, const struct source_state *last,
                            const struct source_state *named, int64_t now);
/* The file names a relative folder in which this service of another stack has its data. */
char *refusal_of_other_stack(const struct md_volume_user *owner, const struct source_state *folder, int64_t now);
/* The node of the last source has not said what it has at the path. */
char *refusal_of_silence(const struct source_state *last, const char *path);
/* These nodes have different files at the path of a new folder. */
char *refusal_of_several_nodes(const struct source_states *holders, int64_t now);
