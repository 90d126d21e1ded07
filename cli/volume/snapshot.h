/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: begins the backups of volumes. Afterwards each part's archive can be read from a connection of its own. */
#pragma once

#include "cli/volume/parts.h"

struct snapshot_options {
	int64_t max_freeze_ns;
	bool none; /* the tasks stay frozen until the archive is read; only for one volume */
	/* If it is not 0, files that have not changed for so many seconds are not copied. A change then breaks the archive off. */
	int64_t settled_s;
};

[[nodiscard]] int snapshot_one(struct cli *c, struct part *p, const struct snapshot_options *how, struct mesh_err *err);
/* Takes the parts that have not failed at one moment. After an error, the part that has caused it has failed. */
[[nodiscard]] int snapshot_together(struct cli *c, struct parts *parts, const struct snapshot_options *how,
                                    int64_t *frozen_ms, struct mesh_err *err);
