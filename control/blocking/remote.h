/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tells from the table of mounts whether a path depends on a server (NFS, CIFS, FUSE and the like), which may not
 *         answer. The path itself is not touched, so symbolic links in it are not followed.
 * Thread: any.
 */
#pragma once

/* Is such a file system mounted at, above or below path, as process pid sees it? Only mounts below top count; "": all but "/". */
bool remote_path(int pid, const char *top, const char *path);
/* Do symbolic links lead from path, which is absolute and on a local disk, to such a file system? That is not touched. */
bool remote_link(const char *path);
/* These two are the same for network file systems only, where all nodes see the same files. mergerfs is none. */
bool remote_share_path(const char *path);
bool remote_share_link(const char *path);
/* The path without symbolic links, as far as it exists and no file server has to be asked. The caller frees. */
char *remote_resolve(const char *path);
