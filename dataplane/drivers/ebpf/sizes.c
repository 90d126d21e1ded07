// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/sizes.h"

#include "base/os/clock.h"
#include "bpf/abi.h"

#define FACTOR 4
#define PER_CPU 1024
/* A brief table grows if a quarter of it is written within this time. */
#define BRIEF_NS (10 * NS_PER_SEC)

static uint32_t at_most(uint64_t size, uint32_t limit)
{
	return size < limit ? (uint32_t)size : limit;
}

uint32_t sizes_first(uint32_t least, unsigned cpus, uint32_t limit)
{
	uint64_t size = least;

	while (size < (uint64_t)PER_CPU * cpus)
		size *= 2;
	return at_most(size, limit);
}

/* A review is due at a half. Growing at three eighths leaves an eighth of new entries between two reviews. */
uint32_t sizes_for(uint64_t used, uint32_t size, uint32_t limit)
{
	uint64_t next = size;

	while (next < limit && used > next * 3 / 8)
		next *= FACTOR;
	return at_most(next, limit);
}

uint32_t sizes_step(const struct lru_size *s, unsigned cpus)
{
	uint32_t step = ABI_GROWTH_STEP_MIN;

	if (s->size >= s->limit)
		return 0;
	while ((uint64_t)step * 2 * cpus <= s->size / 16)
		step *= 2;
	return step;
}

bool sizes_is_due(const struct lru_size *s, uint64_t inserted)
{
	uint64_t fresh = inserted - s->inserted;

	if (s->size >= s->limit)
		return false;
	return s->brief ? fresh >= s->size / 4 : s->used + fresh >= s->size / 2;
}

uint32_t sizes_next(const struct lru_size *s, uint64_t used, int64_t now_ns)
{
	if (!s->brief)
		return sizes_for(used, s->size, s->limit);
	return now_ns - s->at_ns < BRIEF_NS ? at_most((uint64_t)s->size * FACTOR, s->limit) : s->size;
}
