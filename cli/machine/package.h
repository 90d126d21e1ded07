/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the package that a machine gets: one that was named, one beside this program, or the files installed here. */
#pragma once

#include <jansson.h>

#include "base/core/schema.h"

struct packages {
	const struct str_list *named; /* --package */
	struct str_list beside;
	char *dir, *own; /* where the installed files were packed, and the package */
	bool packed;
	json_t *built_for; /* by the name of each file, what describe.sh says of it */
};
/* Reads the named ones. *release is the build that machines get: theirs, else that of this program. Borrowed from p. */
[[nodiscard]] int packages_check(struct packages *p, const char **release, struct mesh_err *err);
/* Does a file that was built for this run on a machine with these facts? What is not known fits. Pure. */
[[nodiscard]] int package_fits(const char *name, const json_t *built_for, const json_t *facts, struct mesh_err *err);
/* The facts of machines that do not exist yet. distribution: "debian 12", or "". Pure; a new reference. */
json_t *package_image_facts(const char *distribution, const char *arch);
/* The name that suits a machine with these facts: a .deb for Debian, else an archive. NULL: none. Pure. */
const char *package_pick(const struct str_list *names, const json_t *facts);
/* The archive for this machine, which brings its own libraries. NULL: none. */
const char *package_archive(const struct packages *p, const json_t *facts);
bool package_is_deb(const char *name);
/* *out is borrowed from p. The error says why no file fits, and how to make one. */
[[nodiscard]] int package_find(struct packages *p, const json_t *facts, const char **out, struct mesh_err *err);
void packages_fini(struct packages *p);
