/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes files to standard output as entries of a tar archive. An error ends the process. */
#pragma once

/*
 * Writes path, and all below a directory, as entries whose names begin with name. NULL: only what is below, with
 * relative names.
 */
void get_files(const char *path, const char *name);
/*
 * The root is the upper directory of an overlay: what is in it, with what it hides as a layer's archive says it (put.h).
 * mounts: targets of mounts, ends with NULL. The empty files that the runtime made for them are left out.
 */
void get_changes(char *const *mounts);
