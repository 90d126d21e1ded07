/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   remembers the sources of writable bind mounts after their tasks are gone. STATE/binds has a symbolic link for
 *         each, whose text is "SERVICE:SOURCE".
 * Blocks: all but binds_note, on the disks of the sources. Any thread may call them.
 */
#pragma once

#include "control/model/wire/wire.h"

void binds_note(const char *state_dir, const struct md_task *t);
/* Returns when a service first had the source as a writable mount, or INT64_MAX. */
int64_t binds_first_use(const char *state_dir, const char *source);
/* Adds the sources that may have files. False: they cannot be listed. */
bool binds_list(const char *state_dir, struct wire_volumes *out);
