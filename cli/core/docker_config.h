/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   config.json, which meshctl shares with docker's client. Members that meshctl does not know are kept.
 * Files:  in $DOCKER_CONFIG, or ~/.docker.
 * Owner:  results belong to the caller.
 */
#pragma once

#include <jansson.h>

#include "base/core/err.h"

/* The path of a file or directory in the directory of config.json. */
char *docker_config_path(const char *name);
/* Returns an empty object if there is no file, or, after one warning on stderr, if it cannot be read. */
json_t *docker_config_read(void);

/* Returns a negative code, 0 if config is to be saved, or 1 if nothing has changed. */
typedef int (*docker_config_fn)(json_t *config, const void *arg, struct mesh_err *err);
/* Reads the file, lets fn change it, and replaces it. A file that cannot be read is an error, and stays as it is. */
[[nodiscard]] int docker_config_change(docker_config_fn fn, const void *arg, struct mesh_err *err);
