/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  whether a machine may reboot, and whether it has recovered. Pure.
 * Owner: the caller frees a returned reason. NULL means that there is none.
 */
#pragma once

#include "control/manager/orchestrator/orchestrator.h"
#include "control/model/nodes/reboot.h"

/* Returns why the node cannot be rebooted, however long the leader waits. */
char *reboot_refusal(const struct store *s, const struct md_node *n);
/* A window has failed the node before any order, so the machine was not touched. */
static inline bool reboot_was_refused(const struct md_node *n)
{
	return n->reboot && n->reboot->state == MD_REBOOT_FAILED && n->reboot->by_window && !n->reboot->boot;
}
/* Returns what the node's reboot has to wait for. */
char *reboot_obstacle(const struct store *s, const struct md_node *n, int64_t now);
/* Notes how many tasks are up of each service on the node. */
void reboot_note_serving(const struct store *s, const struct md_node *n, struct md_reboot *r);
/* Returns what has not yet recovered from the node's reboot. */
char *reboot_unrecovered(struct orch *orch, const struct md_node *n, int64_t now);
/* Has the node a member before which others of its group are to go? */
bool reboot_stops_primary(const struct store_tx *tx, const struct md_node *n);
