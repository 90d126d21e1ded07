/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the handlers for the table of routes in policy.c. */
#pragma once

#include "control/api/mesh/handlers.h"

api_handler api_mesh_ban_list, api_mesh_ban_add, api_mesh_ban_remove, api_mesh_policy_seen;
