/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what a node and its tasks have used, for the managers' last hour (control/features/usage/usage.h).
 * Wire: the call WIRE_USAGE has no arguments, and one struct wire_usage as its answer. A node keeps nothing between two
 *       calls: it sends counters, and each manager takes their differences.
 */
#pragma once

#include "control/model/objects/common.h"

#define WIRE_USAGE "usage"

struct wire_task_usage {
	task_id task;
	uint64_t memory;                                           /* bytes, now */
	uint64_t cpu_ns, bytes_in, bytes_out, connections, resets; /* since its start */
};
struct wire_usage {
	int64_t at; /* the node's clock_mono_ns() */
	uint64_t cpus, cpu_ns;
	uint64_t memory, memory_total, disk, disk_total; /* bytes */
	SCH_LIST(struct wire_task_usage) tasks;          /* the running ones of services */
};
extern const struct schema wire_usage_schema;
