/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the part of "meshctl top" about outcomes: the calls of each service, and what its tasks lack. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/map.h"

#define TOP_OUTCOMES 5
/* The fields of a call, in the statistics and in the rows of top. */
extern const char *const top_outcome_keys[TOP_OUTCOMES];

/* Of one service and peer, summed over the tasks; each per second. */
struct call_rates {
	const char *service;
	char peer[96]; /* "db:5432" */
	double v[TOP_OUTCOMES];
};
/* A limit that a task has reached, or a name that it did not find, in the last minute. */
struct task_trouble {
	const json_t *task, *node;
	char text[160];
	long long count;
};
struct top_outcomes {
	struct map calls; /* -> struct call_rates */
	struct VEC(struct task_trouble) troubles;
};

/* Adds two answers of one node, as in /_mesh/stats. out borrows from after. */
void top_outcomes_add(struct top_outcomes *out, const json_t *before, const json_t *after);
void top_outcomes_fini(struct top_outcomes *o);
