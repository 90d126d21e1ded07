/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lets a test or a benchmark start confined processes, such as the resolver of a data plane. */
#pragma once

#include <libgen.h>

#include "base/core/mem.h"
#include "base/os/confined.h"

/* build: the build's folder, relative to that of this program. */
static inline int use_built_shim(const char *build)
{
	CLEAN_FREE char *self = realpath("/proc/self/exe", NULL);
	CLEAN_FREE char *shim = xasprintf("%s/%s/mesh-shim", dirname(self), build);
	return confined_use(CONFINED_SHIM, shim, NULL);
}
