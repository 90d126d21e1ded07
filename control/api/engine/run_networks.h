/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the networks and published ports of a standalone container, from the request. Pure. */
#pragma once

#include <jansson.h>

#include "control/model/objects/common.h"

/* t has its attachment with privileges. body: the request to create it. */
[[nodiscard]] int run_networks_read(const json_t *body, struct md_task *t, struct str_list *warnings,
                                    struct mesh_err *err);
/* Reads the settings of an endpoint (nullable) on the network c->target. The caller clears c, also after an error. */
[[nodiscard]] int run_endpoint_read(const json_t *ep, struct md_network_config *c, struct mesh_err *err);
