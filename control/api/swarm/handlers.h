/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes of swarm mode: the cluster, nodes, services, tasks, secrets and configs. */
#pragma once

#include "control/api/common/handler.h"

api_handler api_mesh_service_rebalance, api_mesh_service_rollback, api_mesh_task_restart, api_task_list,
	api_task_inspect;
api_handler api_swarm_inspect, api_swarm_init, api_swarm_join, api_swarm_leave, api_swarm_update, api_swarm_unlockkey,
	api_swarm_unlock;
api_handler api_node_list, api_node_inspect, api_node_update, api_node_remove;
api_handler api_service_list, api_service_inspect, api_service_create, api_service_update, api_service_remove;
api_handler api_secret_list, api_secret_inspect, api_secret_create, api_secret_update, api_secret_remove;
api_handler api_config_list, api_config_inspect, api_config_create, api_config_update, api_config_remove;
