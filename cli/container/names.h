/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds the container that a user means. The name of a service stands for its containers.
 * Owner:  results belong to the caller.
 */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

[[nodiscard]] int container_inspect(struct cli *c, const char *name, json_t **info, struct mesh_err *err);
/*
 * Sets *info to the container, or *service to the service. A container's name comes first, then a service's, then the
 * beginning of a container's id. A worker knows no services, and takes its own container of the service.
 */
[[nodiscard]] int container_or_service(struct cli *c, const char *name, json_t **info, json_t **service,
                                       struct mesh_err *err);
/* The id of the container of a running task: that of the lowest slot. quiet: does not say which of several. */
[[nodiscard]] int container_of_service(struct cli *c, const char *name, bool quiet, char **id, struct mesh_err *err);
/* How the path of a request names a container that was found by this name. */
char *container_path(const json_t *info, const char *name);
/* Starts, stops, restarts or kills a container, and prints its name. For a service the error names the right command. */
[[nodiscard]] int container_post(struct cli *c, const char *name, const char *verb, const char *query,
                                 struct mesh_err *err);
