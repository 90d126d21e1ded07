/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: mounts volumes that are file systems of their own (NFS, CIFS, tmpfs, a disk) at their directory on the host,
 *       before the first task that uses them. mount is a child process, so a server that does not answer delays only
 *       that task.
 */
#pragma once

#include "control/agent/core/agent_state.h"

/* Mounts the named volumes that are not mounted yet. Calls cb once, possibly before it returns. */
void volumes_mount(struct agent *a, const struct str_list *names, agent_done_fn cb, void *arg);
