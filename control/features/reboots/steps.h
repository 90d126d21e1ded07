/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reboots machines one at a time. All progress is in the nodes' objects, so the next leader goes on. Pure. */
#pragma once

#include "control/features/reboots/conditions.h"
#include "control/model/wire/reboot.h"

#define REBOOT_TOO_OLD "not all managers run a version that reboots machines; upgrade them first"
#define REBOOT_LIMIT_NS (900 * NS_PER_SEC) /* for a machine to come back, and again for its services */
#define REBOOT_GRACE_NS (60 * NS_PER_SEC)  /* a new leader hears the nodes before it gives one up */

/* Puts the node into the queue, unless its reboot is under way. MESH_E_CONFLICT: reboot_refusal has a reason. */
int reboot_request(struct store_tx *tx, const struct md_node *n, bool if_required,
                   struct mesh_err *err) MESH_MUST_CHECK;
/* Ends all reboots that wait. why NULL: a user has seen the failures, so it ends only those. */
void reboots_cancel(struct store_tx *tx, const char *why);

struct reboot_news {
	bool window;         /* it is open */
	int64_t leads_since; /* this leader */
	const char *node;    /* it has just given the answer; NULL: there is none */
	struct wire_reboot answer;
};
/* Borrowed from the store. */
struct reboot_call {
	const struct md_node *node; /* whose turn it is; NULL: there is nothing to do */
	bool asks;
	const char *boot; /* the call's argument; may be NULL */
};
struct reboot_call reboots_step(struct orch *orch, struct store_tx *tx, const struct reboot_news *news);
