/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: gives a deploy those inputs of the stack's last release that it does not have itself. */
#pragma once

#include <jansson.h>

#include "cli/stack/inputs.h"

/* It starts zeroed, and needs remembered_fini also after an error. */
struct remembered {
	json_t *source; /* of the last release (source.h); NULL if none has files, or if the user may only read */
	long long release;
	bool by_key;     /* A stack's key or a push has made that release, and this user is an administrator. */
	json_t *trusted; /* If by_key, it is the source of the last release of an administrator, or NULL if none is kept. */
	struct stack_inputs inputs;
	json_t *variables; /* {name: value}: those that the release had from the environment */
	bool with_files;
	bool names_env_files; /* The deploy has named them itself. */
};

/* Sets source, release, by_key and trusted. */
[[nodiscard]] int remembered_fetch(struct cli *c, const char *stack, struct remembered *out, struct mesh_err *err);
/*
 * Sets the rest from the flags and the source. Prints a note for each flag that it takes from the release.
 * It fails if that would be an input that a key has changed.
 */
[[nodiscard]] int remembered_choose(struct cli *c, struct remembered *r, struct mesh_err *err);
/* Fails if the files have asked for a variable that a key has set, changed or dropped. */
[[nodiscard]] int remembered_check_variables(const struct remembered *r, const struct stack_files *in,
                                             struct mesh_err *err);
/* Is the release's --read-as a key's choice? */
bool remembered_key_chose_meaning(const struct remembered *r);
/* The result borrows r. */
struct stack_names remembered_names(const struct remembered *r);
/*
 * Adds the inputs to the record of files that are planned, and prints a note about the variables of the release.
 * It fails if a file would replace a value that the release had from the environment.
 */
[[nodiscard]] int remembered_record(const struct remembered *r, const struct stack_files *in, struct mesh_err *err);
void remembered_fini(struct remembered *r);
