/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: collects what a stack is read from, out of flags and Compose's variables, and finds its files as Compose does. */
#pragma once

#include "cli/stack/files.h"

/* It starts zeroed, and needs inputs_fini also after an error. Paths start at the current directory. */
struct stack_inputs {
	struct str_list files, env_files, profiles;
	const char *read_as; /* It may be NULL. */
	bool searched;       /* inputs_find has chosen the files. */
};

/* Takes STACK_FILES_FLAGS, or else COMPOSE_ENV_FILES, and the COMPOSE_FILE of the environment or of those env files. */
void inputs_read_flags(const struct cli *c, struct stack_inputs *out);
/* Finds the files if there are none. It looks into the current directory, and into this many above it. */
[[nodiscard]] int inputs_find(struct stack_inputs *inputs, const struct compose_opts *from, unsigned levels,
                              struct mesh_err *err);
/* The same on this machine, up to its root. The dashboard gets no files. */
[[nodiscard]] int inputs_find_here(struct stack_inputs *inputs, struct mesh_err *err);
/* Returns the path as it is reached from the nearest directory that has it, or NULL. The caller frees it. */
char *inputs_find_above(const char *path);
/* If the files were found in another directory, Compose reads the .env of the current one too. */
void inputs_add_dotenv(struct stack_inputs *inputs, const struct compose_opts *from);
/* The result borrows the inputs. */
struct stack_names inputs_names(const struct stack_inputs *inputs);
void inputs_fini(struct stack_inputs *inputs);
