/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reboots machines one at a time. All progress is in the nodes' objects, so the next leader goes on. Pure. */
#pragma once

#include "control/features/reboots/conditions.h"
#include "control/model/wire/reboot.h"

#define REBOOT_LIMIT_NS (900 * NS_PER_SEC) /* A machine has this long to come back, and then again for its services. */
#define REBOOT_GRACE_NS (60 * NS_PER_SEC)  /* A new leader waits this long for a node before it gives up. */

/* Queues the node, unless its reboot is under way. Fails with MESH_E_CONFLICT if reboot_refusal() has a reason. */
[[nodiscard]] int reboot_request(struct store_tx *tx, const struct md_node *n, bool if_required, struct mesh_err *err);
/* Cancels all reboots that have not begun, with why as their message. */
void reboots_cancel_waiting(struct store_tx *tx, const char *why);
/* Marks failed reboots as cancelled, once a user has seen them. They keep their messages. */
void reboots_clear_failed(struct store_tx *tx);
/* Forgets why windows have missed machines. */
void reboots_clear_missed(struct store_tx *tx);

struct reboot_input {
	bool window_open;
	int64_t opened_at;    /* The window, if it is open, has opened at this time. */
	struct str_list busy; /* These nodes have lately said that they are busy, or have not answered. */
	int64_t leads_since;  /* This manager became the leader at this time. */
	const char *node;     /* This node has just answered. It is NULL if none has. */
	struct wire_reboot answer;
};

/* The pointers of a call are borrowed from the store. */
struct reboot_call {
	const struct md_node *node; /* It is this node's turn. It is NULL if there is nothing to do. */
	bool asks;                  /* The leader is to call the node. */
	const char *boot;           /* The node is ordered to end this boot. It is NULL if the call only asks. */
};

/* Advances the reboot whose turn it is, and returns the call that the leader is to make. */
struct reboot_call reboots_step(struct orch *orch, struct store_tx *tx, const struct reboot_input *input);
