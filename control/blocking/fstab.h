/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds file systems that the machine mounts at boot and has not mounted yet. No file server is asked. Any thread. */
#pragma once

#define FSTAB "/etc/fstab"

/* The mount point of such a file system that path is on; inside: or that is below path. NULL: none. The caller frees. */
char *fstab_missing(const char *path, bool inside);
/* The same for other tables than the machine's. */
char *fstab_missing_in(const char *fstab, const char *mounts, const char *path, bool inside);
