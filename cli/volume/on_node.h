/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the data that is on a node, for commands that remove the node. */
#pragma once

#include "base/buf.h"
#include "cli/core/api.h"

/*
 * The copies of volumes that managers know on a node, by its id: an object from names to copies as /_mesh/volumes has them.
 * It is empty if the engine has no such route. The caller owns it.
 */
json_t *volumes_on_node(struct cli *c, const char *node);
/* The same for one volume on all nodes, as an array; NULL: it has none. */
json_t *volume_copies(struct cli *c, const char *name);
/* Appends a line for each of these copies that has data. Returns whether a service is bound to one. */
bool volumes_describe(json_t *copies, struct buf *out);
/* The same for one volume. copy: NULL if managers know none. size: negative if it is not known. */
void volume_describe(const char *name, int64_t size, const json_t *copy, struct buf *out);
/* Names the volumes of a node that is about to be removed, on standard error. */
void volumes_warn_of_removal(struct cli *c, const char *node, const char *name);
