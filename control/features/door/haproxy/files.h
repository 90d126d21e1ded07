/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:     the files from which HAProxy starts (control/features/door/haproxy/layout.h). They follow every change, so that a process
 *           that starts after a crash has what the last one had.
 * Blocking: on the run directory, which is in memory.
 */
#pragma once

#include "control/features/door/haproxy/want.h"

struct door_files {
	char *dir;
	struct map marks; /* This maps each file to the mark of what was written. */
};

/*
 * Writes the files that have changed since the last call, and removes certificates that are not wanted. config gets the
 * mark of door_config_head; changed says whether any file has.
 */
[[nodiscard]] int door_files_write(struct door_files *f, const struct door_want *w, unsigned cpus,
                                   char config[DOOR_MARK_MAX], bool *changed, struct mesh_err *err);
/* Could a process have started from the directory? */
bool door_files_exist(const struct door_files *f);
/* The next write replaces all files. */
void door_files_forget(struct door_files *f);
