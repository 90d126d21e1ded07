/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the handlers for the table of routes in volumes.c. */
#pragma once

#include "control/api/mesh/handlers.h"

api_handler api_volume_backup_step, api_volume_backup, api_volume_restore, api_volume_archive_check, api_mesh_folders,
	api_mesh_data, api_mesh_node_data, api_mesh_drain_plan, api_mesh_move_list, api_mesh_move_inspect,
	api_mesh_volume_move, api_mesh_volume_move_cancel, api_mesh_volume_prune, api_mesh_node_frozen,
	api_mesh_node_thaw, api_mesh_folders_answer, api_volume_successor;

/*
 * Returns the id of the node that ?from= names, which may have been removed. Returns the parameter itself if it names no
 * node with a copy, and NULL if the request has none.
 */
const char *volumes_source_node(struct req *r);
