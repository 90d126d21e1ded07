/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the labels by which a volume asks for a standby on another node (docs/operations/moves-and-standbys.md#standbys). Pure. */
#pragma once

#include "base/os/clock.h"
#include "base/core/schema.h"

#define MD_LABEL_COPIES "mesh.copies"
#define MD_LABEL_COPIES_EVERY "mesh.copies.every"
#define MD_LABEL_COPIES_FAILOVER "mesh.copies.failover"
#define MD_LABEL_COPIES_MAX_AGE "mesh.copies.max-age"
#define MD_STANDBY_EVERY_MAX (7 * 86400 * NS_PER_SEC)

struct md_standby {
	bool given;       /* the labels say how many copies there are */
	int64_t every_ns; /* 0: one copy */
	bool failover;
	int64_t max_age_ns; /* 0: the default */
};

/* MESH_E_INVALID, and out is zeroed. */
int md_standby_parse(const struct str_map *labels, struct md_standby *out, struct mesh_err *err);
/* How much older than the silence of a lost machine a standby may be, if it is to take over by itself. */
int64_t md_standby_max_age(const struct md_standby *wish);
