/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses what the backup of a stack or of the cluster saves, by the mounts of its services and tasks. */
#pragma once

#include "cli/volume/parts.h"

/*
 * Adds the copies that can be saved, and names each other mount with files on standard error. *unreachable counts the copies
 * with data that belong in the backup, and whose node or disk is away.
 */
[[nodiscard]] int parts_of_stack(struct cli *c, const char *stack, struct parts *out, size_t *unreachable,
                                 struct mesh_err *err);

struct left_out {
	struct str_list warnings; /* about mounts that no backup has */
	struct str_list errors;   /* about the copies with data whose node or disk is away */
	struct str_list lacking;  /* the names of their volumes */
	struct str_list paths;    /* the sources of the bind mounts that no backup has */
	struct str_list
		members; /* "STACK VOLUME" for the stacks of each volume, saved or not; a folder has its path there */
	struct str_list mounts;  /* "VOLUME SERVICE TARGET" for the mounts of each volume */
	struct str_list stacks;  /* those that have services */
	struct str_list unsaved; /* "SERVICE PATH" for each of those that has files */
};
/* The same for all services, and for the volumes that no service uses. It passes over those whose mounts have PARTS_LABEL. */
[[nodiscard]] int parts_of_cluster(struct cli *c, struct parts *out, struct left_out *left, struct mesh_err *err);
#define PARTS_LABEL "mesh.backup"
/* Does PARTS_LABEL among these labels of a volume leave it out? */
bool parts_label_excludes(const json_t *labels);
void left_out_fini(struct left_out *left);
