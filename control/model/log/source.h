/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what a log says about its container: the option tag, a Go template, and the labels and variables that the
 *         options labels, labels-regex, env and env-regex choose.
 * Pure:   no state.
 * Errors: MESH_E_INVALID names the option.
 */
#pragma once

#include "control/model/objects/common.h"

/* Everything is borrowed; NULL is empty. */
struct md_log_source {
	const char *id, *name;        /* 64 hex digits; without a slash */
	const char *image, *image_id; /* "nginx:1", "sha256:..." */
	const char *command;          /* with its arguments */
	const char *hostname;         /* of the node */
	int64_t created_ns;
	const struct str_map *labels;
	const struct str_list *env; /* "NAME=value" */
};

/* Adds the chosen labels and variables to out, and sorts it. A variable replaces a label of its name. */
[[nodiscard]] int md_log_attributes(const struct md_driver *d, const struct md_log_source *s, struct str_map *out,
                                    struct mesh_err *err);
/* Without the option it is the short id of the container. The caller frees *out. */
[[nodiscard]] int md_log_tag(const struct md_driver *d, const struct md_log_source *s, char **out,
                             struct mesh_err *err);
/* Tries the options on a container that has no labels and variables. */
[[nodiscard]] int md_log_source_check(const struct md_driver *d, struct mesh_err *err);
