/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how large the tables that grow are (docs/internals/bpf-tables.md). Pure; sizes are in entries. */
#pragma once

#include <stdint.h>

/* An LRU table, as its size is decided. */
struct lru_size {
	uint32_t size, limit;
	bool brief;        /* its entries are needed for seconds only */
	uint64_t used;     /* entries at the last review */
	uint64_t inserted; /* the programs' count of new entries then */
	int64_t at_ns;     /* and the time */
	int64_t needed_ns; /* when it last needed its size */
};

/* The first size of an LRU table. It is larger with many CPUs, because each keeps free entries to itself. */
uint32_t sizes_first(uint32_t least, unsigned cpus, uint32_t limit);
/* The size, from size upwards, that leaves room beside so many entries. */
uint32_t sizes_for(uint64_t used, uint32_t size, uint32_t limit);
/* The number of new entries after which a CPU wakes the daemon, a power of two; 0: never. */
uint32_t sizes_step(const struct lru_size *s, unsigned cpus);
/* Has the table got enough new entries for a review? */
bool sizes_is_due(const struct lru_size *s, uint64_t inserted);
/* The size after a review. used is ignored for a brief table, which grows by the rate of new entries. */
uint32_t sizes_next(const struct lru_size *s, uint64_t used, int64_t now_ns);
/* The size, from first upwards, that would do for so many entries. It is the present one if no smaller one would. */
uint32_t sizes_enough(const struct lru_size *s, uint64_t used, uint32_t first);

/* What an LRU table takes for each entry that it has room for. */
uint32_t sizes_entry_bytes(uint32_t key_size, uint32_t value_size);
/* Of the daemon's memory limit, "flows" may take half, and the LRU tables a quarter. */
uint32_t sizes_flows_within(uint32_t flows_max, uint64_t memory_limit);
uint64_t sizes_lru_bytes(uint64_t memory_limit);
/* Halves a size until it takes at most so many bytes, but not below least. */
uint32_t sizes_within(uint32_t size, uint32_t least, uint32_t entry_bytes, uint64_t bytes);
/*
 * The size of a table that a hand-over fills from one of old entries, while it cannot grow. Both exist at once, so under a memory
 * limit only connections keep all their room.
 */
uint32_t sizes_hand_over(unsigned table, uint32_t old, uint32_t first, uint32_t entry_bytes, uint64_t memory_limit);

/* The closed connections that a table keeps (bpf/maps/closed.h). */
uint32_t sizes_closed(uint32_t flows_max);
/* The largest size of a table that the programs write, or of its overflow. One that holds no connections ends at caches_max. */
uint32_t sizes_limit(unsigned table, uint32_t flows_max, uint32_t caches_max);
/* Does a table grow by the rate of its new entries, and not by their number? */
bool sizes_is_brief(unsigned table);
/* The entries from which "flows" of this size refuses handshakes. The rest is for reserves and for handshakes that have begun. */
uint32_t sizes_flows_limit(uint32_t size, uint32_t flows_max);
/* The entries that a service may make in one period, in a table with this limit (bpf/maps/shares.h). */
uint32_t sizes_share(uint32_t limit);
