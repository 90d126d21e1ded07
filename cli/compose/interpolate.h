/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   replaces variables in stack files: $VAR, ${VAR}, ${VAR:-default}, ${VAR-default}, ${VAR:?text}, ${VAR?text},
 *         ${VAR:+other}, ${VAR+other}, $$. The text after an operator may contain variables, too.
 * Owner:  results live in the arena. Pure: variables come from a callback.
 * Errors: docker's texts after "file:line: ".
 */
#pragma once

#include "base/core/schema.h"
#include "cli/compose/value.h"

struct compose_env {
	const char *(*get)(void *arg, const char *name); /* NULL = not set */
	void *arg;
};

/*
 * Replaces variables in all values of the sections in which docker does. unset gets the names of variables without a
 * value.
 */
[[nodiscard]] int interpolate(struct arena *a, struct cv *root, const struct compose_env *env, struct str_list *unset,
                              struct mesh_err *err);
/*
 * Replaces variables in one text. -1: the syntax is wrong; -2: a required variable is missing, *need has its name and
 * message; -3: the result is too long; -4: a value is not UTF-8.
 */
[[nodiscard]] int interpolate_text(struct arena *a, const char *text, const struct compose_env *env,
                                   struct str_list *unset, const char **out, const char **need);
