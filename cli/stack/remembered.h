/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives a deploy the --env-file and --with-files of the stack's last release, unless it has these flags itself. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* It starts zeroed, and needs remembered_fini also after an error. */
struct remembered {
	struct str_list env_files; /* as the user would name them in the current directory */
	bool with_files;
};

/* Prints a note for each flag that it takes from the release. */
[[nodiscard]] int remembered_fetch(struct cli *c, const char *stack, struct remembered *out, struct mesh_err *err);
void remembered_fini(struct remembered *r);
/* Adds the env files to the record of a release (source.h). */
void remembered_record(const struct remembered *r, json_t *source);
