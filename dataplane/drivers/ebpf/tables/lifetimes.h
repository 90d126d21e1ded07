// SPDX-License-Identifier: GPL-2.0-or-later
/* Role: when an entry of a table that the programs write has ended (docs/internals/bpf-tables.md). Pure. */
#pragma once

#include <stdint.h>

#include "bpf/abi.h"

union lifetime_key {
	struct abi_flow_key flow;
	struct abi_sock_key sock;
};

/* A table may be an overflow. Times are those of CLOCK_MONOTONIC. */
struct lifetime_entry {
	unsigned table;
	const void *key, *value;
	bool crowded; /* as lifetime_is_crowded() says of its table */
};

/* Do some entries of this table end by time? */
bool lifetime_is_limited(unsigned table);
/* Is a table of UDP flows so full that single exchanges must make room? One that can grow does so long before. */
bool lifetime_is_crowded(unsigned table, uint64_t used, uint32_t size);
/* When a packet has last written the entry; 0: that is not known, as for entries of an older layout. */
int64_t lifetime_seen(const struct lifetime_entry *x);
/* unknown: the time that counts for an entry that has none. */
bool lifetime_is_over(const struct lifetime_entry *x, int64_t now, int64_t unknown);
/* Adapts a value that a hand-over copies. The old build may not have noted answers, so a single exchange counts as answered. */
void lifetime_inherit(unsigned table, void *value);
/* Finds the key of the flow's other direction, with which the entry stays. False: its flow has only one entry. */
bool lifetime_other_direction(const struct lifetime_entry *x, union lifetime_key *out);
