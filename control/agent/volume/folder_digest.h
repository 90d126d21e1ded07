/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tells whether two nodes have the same files at a path, as two checkouts of one commit have.
 * Blocks: on the disks of the folder, which must be local. Any thread may call.
 */
#pragma once

#include <stdint.h>

/*
 * Returns a digest of the names, sizes and first bytes of the files, which is never 0. Times, owners, caches and .git do not
 * count. Of a large tree, only the first files in the order of their names count.
 */
uint64_t folder_digest(const char *path);
