/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   files that two layers have in common take space on disk once, where the file system can share blocks between
 *         files (XFS, Btrfs). Images that are built again have many: often one file of a layer has changed. Hard links
 *         would work everywhere, but containers see them, and programs such as gzip refuse a file with several.
 * Which:  files of at least SHARE_MIN bytes, with the same path and size. The kernel compares their content.
 * Kernel: Linux 5.18 or later, because the other layers are on read-only mounts of their own.
 * Errors: none; blocks that cannot be shared stay as they are.
 */
#pragma once

#include <stdint.h>

#define SHARE_MIN (64 << 10)
#define SHARE_LAYERS 8

/* Opens the newest SHARE_LAYERS layers beside the directory of a new one. Call it before chroot. */
void share_open(const char *layer);
/* Lets a complete file, relative to the new layer, share the blocks of an equal one of another layer. */
void share_file(const char *path, int64_t size);
