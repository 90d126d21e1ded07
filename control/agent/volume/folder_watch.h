/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds out whether a task has written a folder. fanotify reports the writes through a container's own mount, so those
 *         of the owner do not count. For the time in which a mount was not watched, any changed file counts. Caches
 *         (folder.h) never do.
 * Thread: folder_watch_list_writers runs on the loop. One thread at a time may call the others, which block on disks.
 */
#pragma once

#include "control/agent/volume/volume_disk.h"

struct agent;
struct folder_watch;

struct folder_watch *folder_watch_new(void);
void folder_watch_free(struct folder_watch *w);
/* Returns a descriptor that is readable after a write until the next round, or -1. No round may be running. */
int folder_watch_fd(const struct folder_watch *w);
/* Notes the writable bind mounts and the anonymous volumes of the tasks that have started. */
void folder_watch_list_writers(struct folder_watch *w, const struct agent *a);
/* A round asks about each folder that is not known to be written. A folder that it leaves out is not watched any more. */
void folder_watch_begin(struct folder_watch *w, const char *state_dir);
/* Has a task written the folder since the last round? */
bool folder_watch_written(struct folder_watch *w, const struct agent_volume *v);
/* Has the next write to an anonymous volume make the descriptor readable. Returns true if it has set a new mark. */
bool folder_watch_mark_volume(struct folder_watch *w, const struct agent_volume *v);
void folder_watch_end(struct folder_watch *w, const char *state_dir);
