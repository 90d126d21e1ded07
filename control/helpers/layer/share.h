/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   files that two layers have in common take space on disk once, as hard links. Images that are built again
 *         have many: often one file of a layer has changed.
 * Which:  files of at least SHARE_MIN bytes, with the same path, content, owner, mode and time, and no extended
 *         attributes. Smaller ones stay apart, since some programs (cron, for one) refuse configuration files with
 *         several links. No program writes to the files of a layer, so their owner can be several.
 * Errors: none; files that cannot be linked stay as they are.
 */
#pragma once

#include <stdint.h>

#define SHARE_MIN (64 << 10)
#define SHARE_LAYERS 8

/* Opens the newest SHARE_LAYERS layers beside the directory of a new one. Call it before chroot. */
void share_open(const char *layer);
/* Replaces a complete file, relative to the new layer, by a link to an equal one of another layer. */
void share_file(const char *path, int64_t size);
