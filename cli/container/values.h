/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   parses the values of those flags of run and create that services do not have, into JSON of the API. Pure.
 * Owner:  results are new references; after an error there is none.
 * Errors: MESH_E_INVALID, with the flag's name.
 */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

/* "on-failure:3" -> RestartPolicy */
[[nodiscard]] int value_restart(const char *text, json_t **out, struct mesh_err *err);
/* "/dev/a[:/dev/b][:rwm]" -> an item of Devices; a CDI name ("vendor.com/class=name") -> that text. */
[[nodiscard]] int value_device(const char *text, json_t **out, struct mesh_err *err);
/* "all", "2", "device=0,capabilities=utility" -> an item of DeviceRequests */
[[nodiscard]] int value_gpus(const char *text, json_t **out, struct mesh_err *err);
/* "blue", "name=blue,alias=a,ip=10.0.0.2" -> an item of EndpointsConfig, with its key in the member "Target" */
[[nodiscard]] int value_network(const char *text, json_t **out, struct mesh_err *err);
