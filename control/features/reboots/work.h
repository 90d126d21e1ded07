/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the jobs and backups that a machine's reboot would break, wherever they run. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/objects/node.h"

/* Names a job or a backup that needs the node, or returns NULL. The caller frees the text. */
char *reboot_needed_by(const struct store *s, const struct md_node *n, int64_t now);
