/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   expands placeholders in a task's host name, environment, mounts and aliases, and in secrets and configs with
 *         the template driver "golang". They are Go templates (base/go/gotmpl.h) with .Service.ID .Name .Labels, .Node.ID
 *         .Hostname .Platform.OS .Platform.Architecture, .Task.ID .Name .Slot, and the function join SEP TEXT...; in
 *         secrets and configs also env "NAME", secret "TARGET", config "TARGET".
 * Pure:   no state.
 * Errors: MESH_E_INVALID names the placeholder. As in docker, a label that the service does not have is an error.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"

struct tmpl_vars {
	const char *service_id, *service_name;
	const struct str_map *service_labels;
	const char *node_id, *node_hostname, *node_os, *node_arch; /* node_id NULL: there is no .Node */
	const char *task_id, *task_name, *task_slot;               /* task_id NULL: there is no .Task */
	bool any_case; /* docker's client writes the aliases of --network in lower case: {{.task.slot}} */
};

enum tmpl_what { TMPL_ENV, TMPL_SECRET, TMPL_CONFIG, TMPL_WHAT_MAX };
/* Finds the result of env, secret and config. False: the task has none of that name. */
struct tmpl_sources {
	bool (*find)(void *arg, enum tmpl_what what, const char *name, struct bytes *out);
	void *arg;
};

/* Appends the expansion of n bytes of in to out. sources NULL: the functions env, secret and config do not exist. */
[[nodiscard]] int tmpl_expand(const struct tmpl_vars *v, const struct tmpl_sources *sources, const void *in, size_t n,
                              struct buf *out, struct mesh_err *err);
/* Checks that a template driver can use the data of a secret or config. driver NULL or "": no template, no error. */
[[nodiscard]] int tmpl_check(const char *driver, const struct bytes *data, struct mesh_err *err);
/* tmpl_expand for a string (NULL is empty), without sources; the caller frees *out. */
[[nodiscard]] int tmpl_expand_str(const struct tmpl_vars *v, const char *in, char **out, struct mesh_err *err);
/* "NAME=value": only the value is a template. */
[[nodiscard]] int tmpl_expand_env(const struct tmpl_vars *v, const char *in, char **out, struct mesh_err *err);
