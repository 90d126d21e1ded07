/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/turns.h"

#include <sys/param.h>

#include "base/core/mem.h"

#define ROUND_MAX 1024

struct turn_at {
	double time; /* within the round, from 0 to 1 */
	uint32_t backend;
};

static uint64_t divisor(uint64_t a, uint64_t b)
{
	return b ? divisor(b, a % b) : a;
}

static int by_time(const void *a, const void *b)
{
	const struct turn_at *x = a, *y = b;
	if (x->time != y->time)
		return x->time < y->time ? -1 : 1;
	return (x->backend > y->backend) - (x->backend < y->backend);
}

void turns_order(const uint32_t *weights, size_t n, struct turns *out)
{
	uint64_t total = 0, common = 0, most = MAX(ROUND_MAX, 4 * n);
	CLEAN_VEC struct VEC(struct turn_at) all = { 0 };
	if (!n || n > TURNS_BACKENDS_MAX)
		return;

	for (size_t i = 0; i < n; i++) {
		total += weights[i] ?: 1;
		common = divisor(common, weights[i] ?: 1);
	}

	for (uint32_t i = 0; i < n; i++) {
		uint64_t weight = weights[i] ?: 1;
		/* Rounding adds one turn at most. */
		uint64_t count = total / common <= most ? weight / common : (weight * (most - n) + total / 2) / total ?: 1;
		for (uint64_t k = 0; k < count; k++)
			vec_push(&all, ((struct turn_at){ ((double)k + (i + 0.5) / (double)n) / (double)count, i }));
	}

	qsort(all.data, all.len, sizeof(*all.data), by_time);
	VEC_EACH(&all, const struct turn_at, t)
		vec_push(out, t->backend);
}
