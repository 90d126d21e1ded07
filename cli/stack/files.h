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

/* This variable stands for --read-as where a stack has no flags: in the dashboard, and when it follows a repository. */
#define STACK_READ_AS "MESH_READ_AS"

/* With the meaning of Compose, this variable is the name of the stack. */
#define STACK_PROJECT "COMPOSE_PROJECT_NAME"

/* The rows of a table of flags for a command that loads stack files. */
/* clang-format off */
#define STACK_FILES_FLAGS \
	{ "compose-file", 'c', F_LIST, "strings", NULL, "Path to a Compose file, or \"-\" to read from stdin (default: as Compose finds it)" }, \
	{ "env-file", 0, F_LIST, "strings", NULL, "Read variables for the Compose file from this file instead of .env" }, \
	{ "profile", 0, F_LIST, "strings", NULL, "Also take the services with this profile" }, \
	{ "read-as", 0, F_STR, NULL, NULL, "Give the files the meaning of \"compose\" or \"swarm\" (default: by their version)", "compose swarm" }
/* clang-format on */

/* The values of STACK_FILES_FLAGS. No list is NULL. */
struct stack_names {
	const struct str_list *files, *env_files, *profiles;
	const char *dotenv;         /* a .env that another flag names, or NULL; it is read before env_files */
	const char *read_as;        /* This and the next two may be NULL. */
	const char *read_as_before; /* It counts if neither read_as nor STACK_READ_AS is set. */
	const json_t *remembered;   /* {name: value}: these count for variables that are set nowhere else */
};

/* A .env may be only for a mount, in a program's own syntax. So a fault counts only when a variable is wanted. */
struct stack_dotenv {
	struct cv *variables;
	struct str_list warnings;
	bool used; /* a value has come from it */
	struct mesh_err fault;
	const char *wanted; /* a variable that the loader has looked for in it */
};

/* It starts zeroed, does not move, and needs stack_files_fini also after an error. */
struct stack_files {
	struct compose compose;
	json_t *source; /* see source.h; complete once the plan is made */

	const char *stack;  /* The caller sets it before loading, if the files are for a certain stack. */
	bool lacks_project; /* The files use STACK_PROJECT, and neither that name nor the environment gives it. */

	/* The caller of stack_files_load may set these two, as in compose_opts. */
	int (*ship)(void *arg, const char *stack, const char *path, bool writable, json_t **out, struct mesh_err *err);
	void *ship_arg;

	const char *read_as;       /* the owner's choice, "compose" or "swarm"; NULL: the version decides */
	const char *dotenv_advice; /* It is set if .env is not read, but would change a value. */
	struct str_list recalled;  /* the variables that have come from stack_names.remembered */

	struct VEC(struct compose_file) files;
	char workdir[PATH_MAX];
	struct str_list profiles;
	struct compose_env env; /* has priority over variables */
	struct arena arena;
	struct cv *variables;       /* of --env-file */
	struct str_list warnings;   /* about the lines of --env-file */
	struct stack_dotenv named;  /* of stack_names */
	struct stack_dotenv beside; /* beside the first file, if there is no --env-file */
	bool reads_beside;
	bool as_compose;        /* the meaning with which the loader now asks for variables */
	struct cv *passed_over; /* the variables of beside that the loader has asked for in vain */
	const json_t *remembered;
	json_t *replayed;
	struct source_recorder recorder;
	struct compose_opts opts;
};

/* Has only this machine's variables and files. */
extern const struct compose_opts stack_files_machine;
/* Accepts "-c a -c b" and "-c a,b". */
void stack_split_commas(const struct str_list *given, struct str_list *out);

/* Loads from this machine. raw: leaves variables as they are. */
[[nodiscard]] int stack_files_load(struct stack_files *in, const struct stack_names *names, bool raw,
                                   struct mesh_err *err);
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
/* Plans the loaded files with one of the two meanings, for a comparison. It ships and records nothing. */
[[nodiscard]] int stack_files_try(struct cli *c, struct stack_files *in, const char *stack, bool as_compose,
                                  json_t **plan);
/* Does the name of the stack give this variable its value? */
bool stack_files_is_project(const struct stack_files *in, const char *name);
void stack_files_fini(struct stack_files *in);
/* Prints each warning once, to standard error. */
void stack_print_warnings(struct compose *compose);
