/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: ships mounted files from the user's computer: in a work tree of git those that git tracks, and elsewhere those of read-only mounts. */
#pragma once

#include "cli/stack/ship/pack.h"

struct local_files {
	const char *folder; /* of the stack file; absolute, and without links */
	struct pack pack;
};

/* A compose_opts.ship; arg is a struct local_files. */
[[nodiscard]] int local_ship(void *arg, const char *stack, const char *path, bool writable, json_t **out,
                             struct mesh_err *err);
/* Adds a warning for each file that local_ship has left out of a folder. */
void local_name_untracked(const struct local_files *l, struct str_list *warnings);
/* Prints a note if a plan that was made without local_ship mounts files of the project. */
void local_advise(const struct local_files *l, const json_t *plan);
