/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: machines that shut down in order, and those that the leader reboots (docs/operations/reboots.md). Pure. */
#pragma once

#include "base/os/clock.h"
#include "control/model/objects/node.h"

#define MD_LABEL_REBOOT_WINDOW "mesh.reboot.window" /* of the swarm */
#define MD_REBOOT_NS (300 * NS_PER_SEC)             /* for so long a machine that has shut down is expected back */

enum md_reboot_state : int {
	MD_REBOOT_WAITING,
	MD_REBOOT_REBOOTING,
	MD_REBOOT_RECOVERING, /* the machine is back, and its services are not well yet */
	MD_REBOOT_DONE,
	MD_REBOOT_SKIPPED,
	MD_REBOOT_CANCELLED,
	MD_REBOOT_FAILED,
	MD_REBOOT_STATE_MAX
};
extern const struct sch_enum md_reboot_state_names;

/* So many tasks of a service on the node were up, and ready, in the whole cluster before the reboot. */
struct md_reboot_count {
	service_id service;
	uint64_t up, ready; /* ready is 0 without mesh.ready. */
};

/* A node's last reboot by the leader. */
struct md_reboot {
	enum md_reboot_state state;
	char *message; /* what it waits for, or why it has ended so */
	int64_t since; /* of the state */
	bool if_required;
	bool by_window;
	char *missed; /* This says why the last window has not rebooted the machine. It lasts until a reboot. */
	/* internal, from the order on: */
	char *boot; /* the one that is to end */
	SCH_LIST(struct md_reboot_count) counts;
	struct str_map old_counts; /* Only control/migrate reads these. */
};
extern const struct schema md_reboot_schema, md_reboot_count_schema;

/* Returns whether the reboot is done, skipped, cancelled or failed. */
static inline bool md_reboot_ended(const struct md_reboot *r)
{
	return r->state >= MD_REBOOT_DONE;
}
static inline bool md_reboot_under_way(const struct md_node *n)
{
	return n->reboot && (n->reboot->state == MD_REBOOT_REBOOTING || n->reboot->state == MD_REBOOT_RECOVERING);
}
static inline bool md_node_needs_reboot(const struct md_node *n)
{
	return n->description.reboot_required || n->description.replaced.n > 0;
}
/* Does the machine shut down, or has it done so, with a node that nobody has drained? */
static inline bool md_node_expected(const struct md_node *n)
{
	return n->description.leaving && n->spec.availability != MD_AVAIL_DRAIN;
}
/* "is shutting down" or "has shut down"; NULL: neither. */
const char *md_node_shutdown(const struct md_node *n);
