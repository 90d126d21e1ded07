/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   confines a process of mesh-volume. It stays root, because files belong to any user and a file server knows no
 *         capabilities. All directories that it has open by then are from tree_open_jail.
 * Errors: end the process.
 */
#pragma once

#include <stdbool.h>

/* Its root is the list of its own descriptors in /proc, which tree_fd_path needs. It cannot fork afterwards. */
void rights_for_copy(bool writes);
/* Its root is top. -1: it only checks an archive, and needs no root. */
void rights_for_archive(int top);
