/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   confines a process of mesh-volume. It stays root, because files belong to any user and a file server knows no
 *         capabilities. All directories that it has open by then are from tree_open_jail.
 * Errors: end the process.
 */
#pragma once

/* These two make /proc/self/fd the root directory, which tree_fd_path needs. The process cannot fork afterwards. */
void rights_for_reading(void);
void rights_for_receiving(void);
/* Makes top the root directory. */
void rights_for_unpacking(int top);
/* A process that only checks an archive needs no files, and does not stay root. */
void rights_for_listing(void);
