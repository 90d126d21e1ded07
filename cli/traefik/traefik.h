/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   replaces Traefik's labels in a stack by those of the front door (docs/guides/from-traefik.md).
 * Rules:  what is not understood may be a protection, so its route is left out.
 * Pure:   except for the callbacks.
 * Errors: MESH_E_INVALID: there are too many routes.
 */
#pragma once

#include "base/core/schema.h"
#include "cli/compose/compose.h"

struct traefik_input {
	struct arena *arena; /* of the stack */
	struct cv *stack;    /* is changed */
	/* A list of the cluster's other stacks, loaded, and of Traefik's static and dynamic configuration as YAML has it. */
	const struct cv *others;
	const struct compose_opts *files; /* reads what Traefik's service mounts */
	/* Adds the paths of all files below a folder. False: it cannot be read. */
	bool (*list)(const char *folder, struct str_list *out);
};

/* Adds a sentence to lost for each route that is left out, and to notes for all else that the user should know. */
[[nodiscard]] int traefik_convert(const struct traefik_input *in, struct str_list *lost, struct str_list *notes,
                                  struct mesh_err *err);
