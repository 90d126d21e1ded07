/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the API, metrics and findings tell about the logs of this node's containers. */
#pragma once

#include "control/agent/agent.h"
#include "control/agent/task/view.h"

/* The container's LogPath: "" if its driver keeps no file for others. The caller frees. */
char *agent_log_path(struct agent *a, const struct agent_container *c);
/* Why the receiver of the container's log takes nothing now; NULL: it does, or there is none. The caller frees. */
char *agent_log_trouble(struct agent *a, const char *container_id);
void agent_logs_prom(struct agent *a, struct buf *out);
