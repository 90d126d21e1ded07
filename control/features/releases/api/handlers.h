/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the handlers for the table of routes in stacks.c. */
#pragma once

#include "control/api/mesh/handlers.h"

api_handler api_mesh_release_create, api_mesh_service_change;
