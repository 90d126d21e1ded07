/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the BPF filesystem that keeps programs and maps while no daemon runs. In a mount namespace of the daemon's
 *         own (systemd's PrivateTmp= and others make one) it would end with the daemon: so it is mounted in that of
 *         process 1, and reached through /proc/1/root.
 * Thread: any; pins_mount() may fork a child that makes system calls only.
 */
#pragma once

#include "base/core/err.h"

/* dir exists. *at is where the filesystem is reached, for the caller to free. */
[[nodiscard]] int pins_mount(const char *dir, char **at, struct mesh_err *err);
/* Unmounts what pins_mount mounted, in either namespace; -errno. */
int pins_unmount(const char *dir);
/* Will the next daemon find what is pinned at dir? */
bool pins_last(const char *dir);
