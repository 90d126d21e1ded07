/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reboots machines one at a time. All progress is in the nodes' objects, so the next leader goes on. Pure. */
#pragma once

#include "control/features/reboots/conditions.h"
#include "control/model/wire/reboot.h"

#define REBOOT_TOO_OLD "not all managers run a version that reboots machines; upgrade them first"
#define REBOOT_LIMIT_NS (900 * NS_PER_SEC) /* for a machine to come back, and again for its services */
#define REBOOT_GRACE_NS (60 * NS_PER_SEC)  /* a new leader hears the nodes before it gives one up */

/* Queues the node, unless its reboot is under way. Fails with MESH_E_CONFLICT if reboot_refusal() has a reason. */
int reboot_request(struct store_tx *tx, const struct md_node *n, bool if_required,
                   struct mesh_err *err) MESH_MUST_CHECK;
/* Cancels all reboots that have not begun, with why as their message. */
void reboots_cancel_waiting(struct store_tx *tx, const char *why);
/* Marks failed reboots as cancelled, once a user has seen them. They keep their messages. */
void reboots_clear_failed(struct store_tx *tx);

struct reboot_input {
	bool window_open;
	int64_t leads_since; /* when this manager became the leader */
	const char *node;    /* the node that has just answered, or NULL */
	struct wire_reboot answer;
};

/* The pointers of a call are borrowed from the store. */
struct reboot_call {
	const struct md_node *node; /* the node whose turn it is, or NULL if there is nothing to do */
	bool asks;                  /* the leader is to call the node */
	const char *boot;           /* the boot that the node is ordered to end, or NULL if the call only asks */
};

/* Advances the reboot whose turn it is, and returns the call that the leader is to make. */
struct reboot_call reboots_step(struct orch *orch, struct store_tx *tx, const struct reboot_input *input);
