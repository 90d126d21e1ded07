/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: whether a machine may reboot, and whether it has recovered. Each function returns the reason against, which the caller frees, or NULL. Pure. */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"
#include "control/model/nodes/reboot.h"

/* Waiting would not help. */
char *reboot_refusal(const struct store *s, const struct md_node *n);
/* What a reboot waits for. */
char *reboot_obstacle(const struct store *s, const struct md_node *n);
/* Notes how many tasks are up of each service on the node. */
void reboot_note_serving(const struct store *s, const struct md_node *n, struct str_map *out);
/* What is not as it was before the node's reboot. */
char *reboot_aftermath(struct orch *orch, const struct md_node *n, int64_t now);
