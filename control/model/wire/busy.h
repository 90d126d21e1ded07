/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which tasks of a service are at work. The leader asks the nodes before it removes some of them.
 * Wire: the call WIRE_BUSY has the service's id as its argument, and one struct wire_busy as its answer.
 */
#pragma once

#include "control/model/objects/common.h"

#define WIRE_BUSY "busy"

/* The lower, the less is lost when the task stops. */
enum md_busy : uint32_t {
	MD_BUSY_IDLE,
	MD_BUSY_CONNECTED, /* clients are connected, and nothing happens */
	MD_BUSY_WORKS,     /* a client waits for an answer or exchanges data, or the task computes */
};

struct wire_busy_task {
	task_id task;
	enum md_busy busy;
};
struct wire_busy {
	SCH_LIST(struct wire_busy_task) tasks; /* those that are not idle */
};
extern const struct schema wire_busy_schema;
