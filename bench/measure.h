/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the clocks of the benchmarks, and the median of their figures. */
#pragma once

#include <stdlib.h>
#include <time.h>

static inline double clock_us(clockid_t c)
{
	struct timespec t;

	clock_gettime(c, &t);
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}
#define now_us() clock_us(CLOCK_MONOTONIC)
#define now_ms() (now_us() / 1e3)
#define cpu_ms() (clock_us(CLOCK_PROCESS_CPUTIME_ID) / 1e3)
#define cpu_s() (cpu_ms() / 1e3)

/* Compares doubles for qsort. */
static inline int by_value(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return x < y ? -1 : x > y;
}

/* Sorts v in place. */
static inline double median(double *v, size_t n)
{
	qsort(v, n, sizeof(*v), by_value);
	return v[n / 2];
}
