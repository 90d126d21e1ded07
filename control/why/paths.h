/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the paths that a log complains about. A node looks them up in the image, so that no remedy hides its files. Pure.
 * Owner: the caller frees the results.
 */
#pragma once

#include "control/why/facts.h"
#include "control/why/says.h"

/* Returns the first absolute path in the line, or NULL. */
char *why_path_in(const char *line);
char *why_path_parent(const char *path);
/* Adds the path of each line that complains of a missing or read-only file, and its parent. */
void why_paths_of(const struct why_task *t, struct str_list *out);
/* Returns the file that the log's last line calls missing, as in "sh: NAME: not found", or NULL. */
char *why_missed_file(const struct why_task *t);
