/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: lets a health check reach its own task by the names of its service. DNS leads them to the virtual IP, which has
 *       only tasks that are healthy already. So the names stand in the task's /etc/hosts while such a check runs.
 */
#pragma once

#include "control/agent/core/agent_state.h"

/* Returns the text of a hosts file with or without the lines for a check. networks maps ids to names. The caller frees it. */
char *own_names_text(const struct md_task *t, const struct str_map *networks, const char *hosts, bool wanted);
/* Changes the file in the task's directory in place, because it is mounted. A failure is logged. */
void own_names_apply(const struct atask *t, bool wanted);
