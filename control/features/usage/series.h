/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the last hour of a few figures, as one mean for each ten seconds.
 * Memory: it grows to 4 bytes for each figure and point: 10 kB for seven figures.
 * Pure:   time is a parameter, in nanoseconds of a clock that does not jump.
 */
#pragma once

#include "base/os/clock.h"

#define SERIES_STEP (10 * NS_PER_SEC)
#define SERIES_POINTS 360

struct series {
	size_t width;   /* figures of a point */
	size_t n;       /* points */
	int64_t last;   /* the last point's time, in steps */
	unsigned added; /* how many values that point is the mean of */
	float *points;  /* oldest first; NAN: not measured */
};
/* v has s->width figures. They also stand for the time since the last ones, if that is at most covers. */
void series_add(struct series *s, int64_t now, int64_t covers, const double *v);
void series_fini(struct series *s);
