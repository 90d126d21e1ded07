/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire/too_old.h"

#include <stdio.h>
#include <string.h>

#include "base/core/version.h"

int too_old_fail(struct mesh_err *err, const char *who, const char *version)
{
	char runs[80] = "a meshd";
	if (version)
		snprintf(runs, sizeof(runs), "meshd %.60s, which is", version);

	/* This version would be no way out for an old manager, which the other old ones would then take for lost. */
	return mesh_fail(err, MESH_E_VERSION,
	                 "%.100s runs %s older than " OLDEST_VERSION " and cannot work with meshd %s: "
	                 "upgrade that node to " OLDEST_VERSION " first",
	                 who, runs, mesh_version);
}

bool too_old_version(const char *version)
{
	return *version >= '0' && *version <= '9' && strverscmp(version, OLDEST_VERSION) < 0;
}
