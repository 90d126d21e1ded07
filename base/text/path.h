/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: paths as text. Pure: links are not followed. */
#pragma once

/* The shortest way to write a path: "/a//b/../c/" is "/a/c", and NULL or "" is ".". The caller frees. */
char *path_clean(const char *path);
/* The same for a path in a container, where a relative one begins at "/". */
char *path_in_root(const char *path);
/* Are these one path of a container? */
bool path_same(const char *a, const char *b);
/* The rest of path after dir: "" or "/...". NULL: path is not at or below dir. */
const char *path_below(const char *path, const char *dir);
/* Can users' data be at this absolute path? Not in a socket, in the kernel's files, or in the time zone. */
bool path_keeps_data(const char *path);
/* Is this a file that only makes git keep a folder that is meant for data? */
bool path_is_placeholder(const char *path);
/* Is this path of a container for logs, caches or temporary files? No program expects to find its data there again. */
bool path_is_scratch(const char *path);
