/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the weights of a service's tasks by their open connections (docs/internals/load-balancing.md, "By load"). Pure.
 * Units: a weight is in percent of an ordinary share.
 */
#pragma once

#include "control/model/wire/wire.h"

#define WEIGHT_ORDINARY 100
#define WEIGHTS_EVERY (2 * INT64_C(1000000000)) /* ns */

/* What the reports about a task add up to. Zero at first. */
struct task_load {
	double open;          /* lately */
	double seen, arrived; /* as in struct wire_task_load, over about 16 s */
};
void task_load_add(struct task_load *l, const struct wire_task_load *report);

struct weighed {
	struct task_load load;
	uint32_t weight; /* the present one, and then the next */
};
/* Call it every WEIGHTS_EVERY. */
void weights_next(struct weighed *tasks, size_t n);
