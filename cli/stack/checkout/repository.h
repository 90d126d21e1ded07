/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the files of a followed stack, as the loader sees them: those of the checkout, and those that come from secrets.
 *       They seem to be in a folder of the stack, which is where nodes keep the data of relative mounts.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"
#include "cli/stack/ship/pack.h"

struct repository {
	const char *stack, *root;
	int checkout;
	const json_t *secrets, *contents; /* {path: name of a secret}, {path: base64} */
	struct pack pack;
	struct cli *cli;      /* asks which names of secrets are taken */
	struct str_list used; /* the paths of secrets that were read or mounted; the owner clears it */
};

/* A path outside the root stays absolute, which beneath_open refuses. */
const char *repository_path(const struct repository *r, const char *path);

/* Adds a warning for each file from a secret that the loader has not asked for. */
void repository_warn_of_unused(const struct repository *r, struct str_list *warnings);

/* The callbacks of compose_opts; arg is a struct repository. */
[[nodiscard]] int repository_read(void *arg, const char *path, size_t max, struct buf *out, struct mesh_err *err);
[[nodiscard]] int repository_ship(void *arg, const char *stack, const char *path, bool writable, json_t **out,
                                  struct mesh_err *err);
bool repository_lacks(void *arg, const char *path);
