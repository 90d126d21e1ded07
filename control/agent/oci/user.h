/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the user and groups a container runs as: "user", "uid", "user:group", "uid:gid", looked up in the image's own
 *         /etc/passwd and /etc/group (untrusted text, may be NULL), as docker does.
 * Pure:   except the functions that take a root.
 * Errors: MESH_E_INVALID "unable to find user x: no matching entries in passwd file".
 */
#pragma once

#include <stdint.h>

#include "base/core/schema.h"

#define OCI_GROUPS_MAX 64
struct oci_user {
	uint32_t uid, gid;
	uint32_t groups[OCI_GROUPS_MAX]; /* supplementary */
	size_t n;
	char home[256]; /* "/" when unknown */
};
[[nodiscard]] int oci_user_resolve(const char *user, const struct str_list *extra_groups, const char *passwd,
                                   const char *group, struct oci_user *out, struct mesh_err *err);
/* path below dir as a process chrooted there would see it, at most 1 MiB; NULL when absent. Caller frees. */
char *oci_read_in_root(const char *root, const char *path);
/* Opens a path as a container with this root would see it. A descriptor, or -1. */
int oci_open_in_root(const char *root, const char *path, unsigned flags);
/* Opens a regular file there for reading. Returns a descriptor or -errno; anything else stays unopened, with -EINVAL. */
int oci_open_file_in_root(const char *root, const char *path);
