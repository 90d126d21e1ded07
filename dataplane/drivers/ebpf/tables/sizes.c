// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/tables/sizes.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "bpf/abi.h"

#define FACTOR 4
#define PER_CPU 1024
#define ENTRY_OVERHEAD 64 /* bytes of the kernel's own, with the bucket */
#define CONNECTION_BYTES 256
#define HANDOVER_LEAST 65536u
#define SMALL 16384u /* entries of a table that does not follow --flows */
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

/* Twice the entries must fit, or a steady load could make the table shrink and grow in turn. */
uint32_t sizes_enough(const struct lru_size *s, uint64_t used, uint32_t first)
{
	uint32_t size = sizes_for(2 * used, first, s->limit);

	return size < s->size && used <= (uint64_t)size * 3 / 8 ? size : s->size;
}

uint32_t sizes_entry_bytes(uint32_t key_size, uint32_t value_size)
{
	return ENTRY_OVERHEAD + roundup(key_size, 8) + roundup(value_size, 8);
}

uint32_t sizes_flows_within(uint32_t flows_max, uint64_t memory_limit)
{
	return at_most(memory_limit / 2 / CONNECTION_BYTES, flows_max);
}

uint64_t sizes_lru_bytes(uint64_t memory_limit)
{
	return memory_limit / 4;
}

uint32_t sizes_within(uint32_t size, uint32_t least, uint32_t entry_bytes, uint64_t bytes)
{
	while (size > least && (uint64_t)size * entry_bytes > bytes)
		size /= 2;
	return MAX(size, least);
}

uint32_t sizes_closed(uint32_t flows_max)
{
	return MIN(flows_max / 8 * 2, ABI_RING_KEYS);
}

static unsigned main_of(unsigned table)
{
	return table % TABLE_MAX;
}

static bool has_handshakes(unsigned table)
{
	return main_of(table) == TABLE_SYNS || main_of(table) == TABLE_SYN_CHOICES;
}

/* The programs delete the entries of these tables when their connections have closed. */
static bool has_connections(unsigned table)
{
	return table == TABLE_FLOWS || main_of(table) == TABLE_CHOICES || main_of(table) == TABLE_VIP_FLOWS;
}

uint32_t sizes_limit(unsigned table, uint32_t flows_max, uint32_t caches_max)
{
	uint32_t entries = flows_max + sizes_closed(flows_max), handshakes = MAX(flows_max / 16, SMALL);
	bool overflow = table >= TABLE_MAX;

	if (table == TABLE_FLOWS)
		return MAX((entries * 8 + 4) / 5, entries + SMALL + handshakes);
	if (has_handshakes(table))
		return overflow ? handshakes : SMALL;
	if (main_of(table) == TABLE_TALKS)
		return SMALL;
	return overflow || has_connections(table) ? flows_max : caches_max;
}

uint32_t sizes_hand_over(unsigned table, uint32_t old, uint32_t first, uint32_t entry_bytes, uint64_t memory_limit)
{
	uint64_t bytes = sizes_lru_bytes(memory_limit) / 4;
	uint32_t least = sizes_within(HANDOVER_LEAST, first, entry_bytes, bytes / TABLE_MAX);

	if (table == TABLE_FLOWS)
		return MAX(least, old / 5 * 8);
	return has_connections(table) ? MAX(least, old) : sizes_within(old, least, entry_bytes, bytes);
}

bool sizes_is_brief(unsigned table)
{
	return has_handshakes(table) || table == TABLE_FRAGMENTS;
}

uint32_t sizes_flows_limit(uint32_t size, uint32_t flows_max)
{
	return at_most((uint64_t)size * 5 / 8, flows_max + sizes_closed(flows_max));
}

uint32_t sizes_share(uint32_t limit)
{
	return limit / 8;
}
