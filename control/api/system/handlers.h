/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes about the daemon as a whole. api_no_* refuse what is left out (docs/engine.md). */
#pragma once

#include "control/api/common/handler.h"

api_handler api_ping, api_version, api_info, api_df, api_metrics, api_build_prune, api_plugin_list;
api_handler api_mesh_delivery;
/* Returns the leader's node, or NULL if this node leads or knows no leader. */
const struct md_node *api_other_leader(struct req *r);
api_handler api_no_search, api_no_link, api_no_plugin;
