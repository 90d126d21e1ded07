/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/usage/series.h"

#include <math.h>

#include "base/core/mem.h"

#define GROWTH 30 /* points; SERIES_POINTS is a multiple */

/* v NULL: not measured. */
static void append(struct series *s, const double *v)
{
	size_t point = s->width * sizeof(float);
	if (s->n == SERIES_POINTS)
		memmove(s->points, s->points + s->width, --s->n * point);
	else if (s->n % GROWTH == 0)
		s->points = xrealloc(s->points, (s->n + GROWTH) * point);
	for (size_t k = 0; k < s->width; k++)
		s->points[s->n * s->width + k] = v ? (float)v[k] : NAN;
	s->n++;
}

void series_add(struct series *s, int64_t now, int64_t covers, const double *v)
{
	int64_t step = now / SERIES_STEP, missed = s->n ? step - s->last - 1 : 0;
	if (missed < 0) {
		float *point = s->points + (s->n - 1) * s->width;
		s->added++;
		for (size_t k = 0; k < s->width; k++)
			point[k] = isnan(point[k]) ? (float)v[k]
			           : isnan(v[k])   ? point[k]
			                           : point[k] + ((float)v[k] - point[k]) / (float)s->added;
		return;
	}
	for (int64_t i = 0; i < missed && i < SERIES_POINTS; i++)
		append(s, missed * SERIES_STEP <= covers ? v : NULL);
	append(s, v);
	s->last = step;
	s->added = 1;
}

void series_fini(struct series *s)
{
	free(s->points);
	*s = (struct series){ 0 };
}
