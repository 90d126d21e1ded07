/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   gives a folder the files of a finished copy. The folder itself stays, and so does each disk that is mounted in it.
 * Crash:  the entries are exchanged one by one, so a power cut can leave only some of them.
 * Blocks: on the disks of the folder. Any thread may call.
 */
#pragma once

#include "base/core/err.h"

/* Gives the folder the files, the owner and the mode of work/tree. work is a FOLDER_INCOMING of it, which then goes. */
[[nodiscard]] int folder_replace(const char *path, const char *work, const char *tree, struct mesh_err *err);
/* The same for a folder that is a single file. work is beside it, and the tree must have just one file. */
[[nodiscard]] int folder_replace_file(const char *path, const char *work, const char *tree, struct mesh_err *err);
