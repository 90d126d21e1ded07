/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the table of routes. */
#pragma once

#include "control/api/http/http.h"

/* Splits "/v1.41/services/x" into version and path; *minor 0 without one. MESH_E_INVALID "client version ...". */
[[nodiscard]] int api_path_split(const char *url, int *minor, const char **path, struct mesh_err *err);
/*
 * The route for a method and path. arg: copies of its arguments, freed by the caller. *known: the path exists, perhaps
 * with another method.
 */
const struct route *api_route_find(const char *method, const char *path, char *arg[REQ_ARGS], bool *known);
/* The rows of the table; NULL after the last. */
const struct route *api_route_at(size_t i);
