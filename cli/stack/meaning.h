/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: stops a deploy until the owner has chosen whether the files mean what they do in Compose or in Swarm. */
#pragma once

#include "cli/stack/files.h"

struct meaning_question {
	const char *stack;
	const json_t *last; /* the record of the stack's last release (source.h), or NULL */
	bool follows;       /* The choice is a setting of stack follow. */
};

/*
 * Fails if a .env that would change a value is passed over, or if the meaning of Compose would change services that
 * run with that of Swarm. It prints the fields that would change, but no values, which may be secret.
 */
[[nodiscard]] int meaning_confirm(struct cli *c, struct stack_files *in, const struct meaning_question *q,
                                  struct mesh_err *err);
