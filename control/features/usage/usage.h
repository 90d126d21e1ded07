/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what nodes and services use now, and have used in the last hour. Each manager keeps its own, in memory, so a
 *         new leader has the hour too.
 * Memory: 14 MB at most for the hour (USAGE_SERIES_MAX), and 200 bytes for each running task.
 * Trust:  a node's figures count only for the tasks that the store has on it.
 * Pure:   time is a parameter, in nanoseconds of a clock that does not jump.
 */
#pragma once

#include "base/core/map.h"
#include "control/features/usage/series.h"
#include "control/manager/store/store.h"
#include "control/model/wire/usage.h"

#define USAGE_SERIES_MAX 1000 /* so many services have an hour, and so many nodes; the others only their present */

/* CPU is in CPUs, memory and disk are in bytes, the rest is for each second. */
enum {
	USAGE_CPU,
	USAGE_MEMORY,
	USAGE_BYTES_IN,
	USAGE_BYTES_OUT,
	USAGE_CONNECTIONS,
	USAGE_RESETS,
	USAGE_TASKS,
	USAGE_MAX
};
enum { USAGE_DISK = USAGE_MEMORY + 1, USAGE_NODE_MAX };

struct usage_task {
	struct wire_task_usage counted;
	service_id service;
	double v[USAGE_MAX];
};
struct usage_node {
	struct wire_usage counted; /* without its tasks */
	int64_t heard_at;
	bool fresh; /* it has answered lately, so its figures count */
	double v[USAGE_NODE_MAX];
	struct VEC(struct usage_task) tasks;
	struct series hour; /* its width is 0 beyond USAGE_SERIES_MAX */
};
struct usage_service {
	double v[USAGE_MAX];
	struct series hour; /* the same */
};
struct usage {
	struct map nodes;    /* id -> struct usage_node */
	struct map services; /* id -> struct usage_service */
};

/* Takes note of a node's answer. Rates begin with its second one; until then the node's CPU is NAN. */
void usage_heard(struct usage *u, const struct store *s, const char *node, const struct wire_usage *answer,
                 int64_t now);
/* Adds up the services, extends the hour, and forgets what the store has no more. period: how often nodes are asked. */
void usage_record(struct usage *u, const struct store *s, int64_t now, int64_t period);
void usage_fini(struct usage *u);
