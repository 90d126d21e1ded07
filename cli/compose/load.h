/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the steps of loading, for the files that a stack file names. Private to this folder. */
#pragma once

#include "cli/compose/schema.h"

struct trail;

/* While another file is loaded, ck.c->opts has that file's folder and variables. */
struct loader {
	struct check ck;
	struct cv *trees;          /* {path: YAML as read} */
	size_t bytes, files;       /* of include and extends */
	bool only_compose;         /* docker stack refuses one of the files */
	const struct trail *trail; /* the include or extends that is being followed */
};

[[nodiscard]] int load_yaml(struct check *ck, const struct compose_file *f, struct cv **root, struct mesh_err *err);
/* Fills in the variables and checks the keys. */
[[nodiscard]] int load_checked(struct check *ck, struct cv *root, struct mesh_err *err);
/* Does all other steps for the YAML of one file, and merges it into *all, which is NULL at first. */
[[nodiscard]] int load_into(struct loader *l, struct cv *root, struct cv **all, struct mesh_err *err);
/* The value at the key if schema_check has looked at it and it is a mapping; otherwise NULL. */
struct cv *checked_map(const struct cv *map, const char *key);
/* Who answers for what may hold secrets. */
const struct compose_opts *secret_opts(const struct compose_opts *o);
