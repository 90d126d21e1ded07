/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads the files of --compose-file, each within COMPOSE_MAX_FILE, and merges them into one. */
#pragma once

#include <limits.h>

#include "base/core/map.h"
#include "cli/core/command.h"
#include "cli/compose/compose.h"
#include "cli/stack/source.h"

/*
 * The dashboard sets this variable for text from a browser. Such a stack reads no files, and sees only the variables
 * that have the prefix STACK_VARIABLE.
 */
#define STACK_ISOLATED "MESH_STACK_ISOLATED"
#define STACK_VARIABLE "MESH_STACK_VARIABLE_"

/* The rows of a table of flags for a command that loads stack files. */
/* clang-format off */
#define STACK_FILES_FLAGS \
	{ "compose-file", 'c', F_LIST, "strings", NULL, "Path to a Compose file, or \"-\" to read from stdin" }, \
	{ "env-file", 0, F_LIST, "strings", NULL, "Read variables for the Compose file from a file, such as .env" }, \
	{ "profile", 0, F_LIST, "strings", NULL, "Also take the services with this profile" }
/* clang-format on */

/* The values of STACK_FILES_FLAGS. No list is NULL. */
struct stack_names {
	const struct str_list *files, *env_files, *profiles;
	const char *dotenv; /* a .env that another flag names, or NULL; it is read before env_files */
};

/* It starts zeroed, does not move, and needs stack_files_fini also after an error. */
struct stack_files {
	struct compose compose;
	json_t *source; /* see source.h; complete once the plan is made */

	/* The caller of stack_files_load may set these two, as in compose_opts. */
	int (*ship)(void *arg, const char *stack, const char *path, bool writable, json_t **out, struct mesh_err *err);
	void *ship_arg;
	const struct str_list *env_files; /* It may set these in place of --env-file. */

	struct VEC(struct compose_file) files;
	char workdir[PATH_MAX];
	struct str_list profiles;
	struct compose_env env; /* has priority over variables */
	struct arena arena;
	struct cv *variables;     /* of --env-file */
	struct cv *unread;        /* of a .env that no flag names */
	struct cv *passed_over;   /* those of unread that the loader asked for */
	struct str_list warnings; /* about the lines of --env-file */
	struct {
		struct cv *variables;
		struct str_list warnings;
		bool used; /* a value has come from it */
		struct mesh_err fault;
		const char *wanted; /* a variable that the loader has looked for in it */
	} dotenv;                   /* of stack_names */
	json_t *replayed;
	struct source_recorder recorder;
	struct compose_opts opts;
};

/* Loads what the flags name from this machine. raw: leaves variables as they are. */
[[nodiscard]] int stack_files_load(struct cli *c, struct stack_files *in, bool raw, struct mesh_err *err);
/*
 * Loads by the callbacks of from alone. from->read gets the names as they are, and all other paths absolute.
 * from->workdir is the folder of the first file. What from points to must live as long as in.
 */
[[nodiscard]] int stack_files_read(struct stack_files *in, const struct stack_names *names,
                                   const struct compose_opts *from, struct mesh_err *err);
/* Loads from a record alone, and makes a new one. A secret whose contents it lacks gets "keep" in the plan. */
[[nodiscard]] int stack_files_replay(struct stack_files *in, const json_t *source, struct mesh_err *err);
/* compose_plan for a deploy: it may ask the daemon for the services that the stack has now. */
[[nodiscard]] int stack_files_plan(struct cli *c, struct stack_files *in, const char *stack, json_t **plan,
                                   struct mesh_err *err);
/* The same for a plan that is only compared. A mount at which a deploy would stop is no error. */
[[nodiscard]] int stack_files_compare(struct cli *c, struct stack_files *in, const char *stack, json_t **plan,
                                      struct mesh_err *err);
void stack_files_fini(struct stack_files *in);
/* Prints each warning once, to standard error. */
void stack_print_warnings(struct compose *compose);
