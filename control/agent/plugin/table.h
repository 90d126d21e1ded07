/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the records of plugins' volumes, agent.plugin_volumes. They are also in a file, so that a name stays a plugin's while
 *       that is down.
 */
#pragma once

#include "control/agent/plugin/state.h"
#include "control/agent/volume/of_plugin.h"

void plugin_table_open(struct plugins *ps);
void plugin_table_close(struct plugins *ps);
/* Takes in the plugin's list. */
void plugin_table_merge(const struct plugin *p, const struct plugin_answer *list);
/* Records a volume that was asked for by its driver. answer: of PLUGIN_CREATE. */
const struct plugin_volume *plugin_table_put(struct plugins *ps, const struct agent_volume *spec,
                                             const struct plugin_answer *answer);
void plugin_table_drop(struct plugins *ps, const char *name);
/* NULL and "" change nothing. */
void plugin_table_set_path(struct plugins *ps, const char *name, const char *mountpoint);
