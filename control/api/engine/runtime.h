/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the name by which the API shows the OCI runtime. */
#pragma once

#include <string.h>

#include "control/agent/agent.h"

/* a may be NULL. */
static inline const char *api_runtime_name(const struct agent *a)
{
	const char *slash = strrchr(agent_runtime(a), '/');
	return slash ? slash + 1 : agent_runtime(a);
}
