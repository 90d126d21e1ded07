/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/migrate/disk.h"

#include "base/core/mem.h"
#include "control/migrate/disk_conversions.h"

static int (*const conversions[])(const char *state_dir, struct mesh_err *err) = {
	migrate_swarm_file,
	migrate_clear_log,
	migrate_cached_folders,
};

int migrate_disk(const char *state_dir, struct mesh_err *err)
{
	for (size_t i = 0; i < ARRAY_SIZE(conversions); i++) {
		int rc = conversions[i](state_dir, err);
		if (rc)
			return mesh_wrap(err, rc, "cannot convert what an earlier version has stored");
	}
	return 0;
}
