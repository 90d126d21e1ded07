/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   remembers the sources of writable bind mounts after their tasks are gone. STATE/binds has a symbolic link for
 *         each, whose text is "SERVICE:SOURCE". STATE/binds/made has one for each folder that meshd has made.
 * Blocks: all but binds_note, on the disks of the sources. Any thread may call them.
 */
#pragma once

#include "control/model/wire/wire.h"

void binds_note(const char *state_dir, const struct md_task *t);
/* Makes the folder and those above it, if they are missing. */
[[nodiscard]] int binds_make(const char *state_dir, const char *source, struct mesh_err *err);
/* Remembers that meshd has made the folder. */
void binds_mark_made(const char *state_dir, const char *source);
/* Has meshd made the folder, on a disk of this machine? */
bool binds_made(const char *state_dir, const char *source);
/* Adds the sources that may have files. False: they cannot be listed. */
bool binds_list(const char *state_dir, struct wire_volumes *out);
