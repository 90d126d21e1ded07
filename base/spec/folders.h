/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a folder is the source of a bind mount that the cluster keeps as a volume (docs/guides/volumes.md#folders).
 *       The name of that volume follows from the path. Pure.
 */
#pragma once

/* The target of a bind mount follows. This label of a service is "true" if backups have the mount, and "false" if not. */
#define FOLDER_LABEL "mesh.backup."
/* With this value backups have the mount, and it binds no task unless another service writes it. */
#define FOLDER_READ_ONLY "read-only"
/*
 * The target of a bind mount follows. A deploy gives this label of a service the mount's source if the file has it as a
 * relative path. Nodes of 0.5.0 refuse unknown labels that begin with "mesh.".
 */
#define FOLDER_RELATIVE_LABEL "meshctl.relative."
/* This label of a service has the paths that a restore has not brought back. No task starts while it is set. */
#define FOLDER_LACKS_LABEL "mesh.restore.lacks"

/* Does this value of FOLDER_LABEL, which may be NULL, ask for backups? */
bool folder_label_saves(const char *value);
/* Returns a name such as "data.folder-3f9c1a2b4d5e". The caller frees it. */
char *folder_name(const char *path);
/* Is it a name that folder_name may have made? name may be NULL. */
bool folder_is_name(const char *name);
/* Returns the name of the volume that a user's word means: a name, or the absolute path of a folder. The caller frees it. */
char *folder_name_or_word(const char *word);
