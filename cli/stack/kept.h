/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: fetches a stack's services and the files that the cluster keeps of it, for stack file and stack edit. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

extern const struct command stack_file_command, stack_edit_command;

#define KEPT_RUNNING 0   /* a file that is written from the services */
#define KEPT_NEWEST (-1) /* the files of the newest release; if it has none, KEPT_RUNNING */

/* It starts zeroed, and needs kept_fini also after an error. */
struct kept {
	json_t *stack;   /* of GET /_mesh/stacks/NAME; NULL from Docker's engine */
	json_t *specs;   /* see merge_specs */
	json_t *source;  /* see source.h */
	int64_t release; /* that source is from, or KEPT_RUNNING */
	char *version;   /* changes with the stack */
};

[[nodiscard]] int kept_fetch(struct cli *c, const char *stack, int64_t release, struct kept *out, struct mesh_err *err);
void kept_fini(struct kept *k);
/* The plan of its files. */
[[nodiscard]] int kept_plan(struct cli *c, const char *stack, const struct kept *k, json_t **plan,
                            struct mesh_err *err);
