/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/balance/weights.h"

#include <math.h>

#include "base/core/mem.h"

#define KEPT (15.0 / 16) /* of the sums, at each report */
#define ARRIVALS_MIN 20  /* say how long a task's connections last */
#define LONG_S 1.0       /* connections that last longer say nothing about a task's speed */
#define SLACK 2.0        /* open connections that make no difference */
#define BAND 1.25        /* a weight stays while it is within this factor of its aim */
#define WEIGHT_MIN 1
#define WEIGHT_MAX (2 * WEIGHT_ORDINARY)

void task_load_add(struct task_load *l, const struct wire_task_load *report)
{
	if (!report->looks)
		return;
	l->open = (l->open + (double)report->open / report->looks) / 2;
	l->seen = l->seen * KEPT + (double)report->open;
	l->arrived = l->arrived * KEPT + (double)report->arrived;
}

static int by_value(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;
	return (x > y) - (x < y);
}

/* For how many looks a connection of the median task is open, by Little's law; 0: too few have come. */
static double typical_looks(const struct weighed *tasks, size_t n, double *room)
{
	size_t known = 0;
	for (size_t i = 0; i < n; i++)
		if (tasks[i].load.arrived >= ARRIVALS_MIN)
			room[known++] = (tasks[i].load.seen + 1) / tasks[i].load.arrived;
	qsort(room, known, sizeof(*room), by_value);
	return known ? room[(known - 1) / 2] : 0;
}

static double typical_open(const struct weighed *tasks, size_t n, double *room)
{
	for (size_t i = 0; i < n; i++)
		room[i] = tasks[i].load.open;
	qsort(room, n, sizeof(*room), by_value);
	return room[n / 2];
}

/* Only what is two standard deviations beyond the typical task counts as slow. */
static double speed_of(const struct task_load *l, double looks)
{
	if (!looks || looks >= LONG_S * WIRE_TASK_LOOKS)
		return 1;
	double sure = l->seen - 2 * sqrt(l->seen * (1 + 2 * looks));
	double slower = (sure + 1) / (l->arrived * looks + 1);
	return slower > 1 ? pow(slower, -3) : 1;
}

/* Chance explains a difference of about the root of the typical number. */
static double room_of(const struct task_load *l, double open)
{
	double beyond = copysign(fmax(fabs(l->open - open) - sqrt(open), 0), l->open - open);
	return pow((open + SLACK) / (open + beyond + SLACK), 2);
}

static bool is_near(double a, double b)
{
	return a <= b * BAND && b <= a * BAND;
}

/* A third of the way at a time, because the connections follow late. */
static uint32_t step_towards(uint32_t weight, double aim)
{
	if (is_near(aim, WEIGHT_ORDINARY) && is_near(weight, WEIGHT_ORDINARY))
		return WEIGHT_ORDINARY;
	if (is_near(aim, WEIGHT_ORDINARY))
		aim = WEIGHT_ORDINARY;
	if (is_near(weight, aim) || fabs(aim - weight) < 1)
		return weight;

	double next = weight * cbrt(aim / weight);
	return (uint32_t)(aim > weight ? ceil(next) : floor(next));
}

void weights_next(struct weighed *tasks, size_t n)
{
	if (!n)
		return;
	CLEAN_FREE double *room = xcalloc(n, sizeof(*room));
	double looks = typical_looks(tasks, n, room), open = typical_open(tasks, n, room);

	for (size_t i = 0; i < n; i++) {
		const struct task_load *l = &tasks[i].load;
		double aim = WEIGHT_ORDINARY * speed_of(l, looks) * room_of(l, open);
		tasks[i].weight = step_towards(tasks[i].weight, fmin(fmax(aim, WEIGHT_MIN), WEIGHT_MAX));
	}
}
