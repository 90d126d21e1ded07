/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the descriptions of a node's folders: it makes them, keeps their proofs up to date, and finds one that has moved.
 *         dir is the directory of volumes.
 * Blocks: on the disks of the folders, and while another thread changes a description. Any thread may call.
 */
#pragma once

#include "control/agent/volume/folder_watch.h"

/* Describes those of the paths that exist and have no description yet. */
void folders_register(const char *dir, const struct str_list *paths);
/* Notes what is at the folder's path, and whether a task has written it. */
void folders_refresh(const char *dir, const char *name, struct folder_watch *watch);
/* Takes what is now at and below the path for the data of the folders there, because a copy has replaced its files. */
[[nodiscard]] int folders_renew(const char *dir, const char *path, struct mesh_err *err);
/* Adds what the node has at each of the paths to the report. */
void folders_look(const char *dir, const struct str_list *paths, struct wire_volumes *out);
