/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tells whether a folder would lose anything if a copy took its place.
 * Blocks: on the disks of both, but never on a file server. Any thread may call.
 */
#pragma once

/*
 * Returns the path of a file, link or directory of the folder that the copy lacks or has with other bytes, or NULL. Caches,
 * sockets, FIFOs and devices do not count, and neither do times, owners and modes. The folder may be a single file, whose copy
 * is the file of that name in the directory `copy`. The caller frees the result.
 */
char *folder_find_other(const char *path, const char *copy);
