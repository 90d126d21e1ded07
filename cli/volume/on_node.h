/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the data that is on a node, for commands that remove the node. */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"
#include "cli/core/api.h"

/*
 * The copies of volumes that managers know on a node, by its id: an object from names to copies as /_mesh/volumes has them.
 * It is empty if the engine has no such route. The caller owns it.
 */
json_t *volumes_on_node(struct cli *c, const char *node);
/* The same for one volume on all nodes, as an array; NULL: it has none. */
json_t *volume_copies(struct cli *c, const char *name);
/* The word for a copy's node in an advised command. */
static inline const char *volume_copy_node(const json_t *copy)
{
	return js(copy, jb(copy, "Namesake") ? "NodeID" : "Hostname");
}
/*
 * What would be lost with these nodes, by their ids: an object from ids to nodes as /_mesh/data has them. The caller owns
 * it. NULL: the managers do not say.
 */
json_t *losses_of_nodes(struct cli *c, const struct str_list *nodes);
/* Appends a line for each item of a node's "Data". copies: of volumes_on_node. Returns whether a drain moves one. */
bool losses_describe(const json_t *data, const json_t *copies, struct buf *out);
/* Names the data of a node that is about to be removed, on standard error. */
void losses_warn_of_removal(struct cli *c, const char *node, const char *name);
/* Returns the name for a URL of the volume that a user's word means (folder_name_or_word). The caller frees it. */
char *volume_url_name(const char *word);
/* Returns rc. If that is an error and the user's word is a path, the message then has it in place of the folder's name. */
int volume_error_by_path(int rc, const char *word, struct mesh_err *err);
