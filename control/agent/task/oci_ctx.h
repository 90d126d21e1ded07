/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gathers the input of oci/spec.h for a task. */
#pragma once

#include "control/agent/core/callback.h"
#include "control/agent/oci/spec.h"
#include "control/agent/task/view.h"
#include "control/agent/volume/volume.h"

/*
 * A text of its spec with the placeholders filled in, as its process has it. env: "NAME=value", where only the value has
 * them. The caller frees.
 */
char *agent_expand(struct agent *a, const struct agent_container *c, const char *text, bool env);

/* The input of oci/spec.h for t; borrows from t and im. */
#define SLOT_TEXT 64
struct oci_ctx {
	struct oci_in in;
	struct tmpl_vars vars;
	char slot[SLOT_TEXT];
	char *passwd, *group;
	const struct atask *t;
	struct volume_needs volumes;
	struct plugin_needs *plugins; /* borrowed; set it before oci_spec_make */
};
void oci_ctx_init(struct oci_ctx *c, struct atask *t, const struct image *im, const char *root);
/* May a read of the running container's /etc/passwd or /etc/group wait for a file server? */
bool atask_users_remote(const struct atask *t);
void oci_ctx_fini(struct oci_ctx *c);
/* Containers get this node's directories where they get its socket. */
struct engine_dirs agent_engine_dirs(const struct agent *a);
