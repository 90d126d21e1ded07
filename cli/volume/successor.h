/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: asks the daemon which volume or folder a service has now in place of a saved one. */
#pragma once

#include "cli/core/api.h"

/*
 * saved is a path or a name, and query has further parameters of the route, each after a "&". *out is the route's answer,
 * which has no Source if there is no successor. It stays NULL if the daemon lacks the route.
 */
[[nodiscard]] int successor_ask(struct cli *c, const char *saved, const char *query, json_t **out,
                                struct mesh_err *err);
