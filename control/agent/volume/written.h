/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells the anonymous volumes in which a program has written from those that are empty or have only their image's files. */
#pragma once

#include "control/agent/core/work.h"
#include "control/agent/volume/volume_disk.h"

/* Notes the moment at which the volume with this directory of files has got all of its image's. Any thread. */
void volume_note_filled(const char *data);
/*
 * Has a program written the volume? Python's bytecode, directories with a CACHEDIR.TAG, sockets and devices do not count.
 * Volumes of file servers are never written. It reads the disk, and runs in w; if that is cancelled, it returns true.
 */
bool volume_is_written(struct work *w, const struct agent_volume *v);

/* written is borrowed. */
typedef void (*agent_written_fn)(void *arg, const struct str_list *written);
/* Reads the disk on a thread, and calls cb once. Volumes of plugins are not written. If it cannot look, all count as written. */
void agent_find_written(struct agent *a, const struct str_list *volumes, agent_written_fn cb, void *arg);
/* Removes the volume after a look on a thread, unless it is written or in use. */
void volume_remove_unwritten(struct agent *a, const char *name);
