/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   remembers how this user reaches machines by ssh, in ~/.config/mesh/machines.json. It is no part of the
 *         cluster's state: names of ssh's configuration, keys and jump hosts differ from user to user.
 * Owner:  a machine is {"Target","Options":[...],"NodeID","Name","Cluster"}, and has more if a driver has
 *         created it (created/record.h); results are new references.
 * Errors: the text names the file.
 */
#pragma once

#include <jansson.h>

#include "cli/machine/remote.h"

/* All machines, as an array; empty without a file. */
[[nodiscard]] int book_read(json_t **out, struct mesh_err *err);
/* Adds a machine, in the place of the one with its node or target. */
[[nodiscard]] int book_put(const json_t *machine, struct mesh_err *err);
[[nodiscard]] int book_forget(const char *node, struct mesh_err *err);
[[nodiscard]] int book_remove(const json_t *machine, struct mesh_err *err);
/* A file beside the book. The caller frees the path. */
char *book_path(const char *name);
/* The machine that a user means: by name, node, id, target or host. NULL when there is none, or more than one. Borrowed. */
const json_t *book_find(const json_t *machines, const char *word);
/* How ssh reaches it. With a shared connection unless single. */
void book_remote(const json_t *machine, bool single, struct remote *out);
/* Gives r a shared connection. */
void book_share(struct remote *r);
