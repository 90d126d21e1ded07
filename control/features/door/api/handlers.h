/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the handlers for the table of routes in routes.c. */
#pragma once

#include "control/api/mesh/handlers.h"

api_handler api_mesh_certificate_list, api_mesh_certificate_renew, api_mesh_certificate_root,
	api_mesh_certificate_rotate, api_mesh_acme_inspect, api_mesh_acme_update;
