/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  counts what the lookups of each service came to, and whether each upstream server answers.
 * Trust: the tables are in memory that the resolver writes. They have only numbers, and the daemon makes the keys.
 * Pure:  the tables have a fixed size; a full set gives up the entry that was used longest ago. Times are monotonic.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "dataplane/state/lookups.h"

#define DNS_TALLY_SETS 256
#define DNS_TALLY_WAYS 4

struct dns_tally {
	uint64_t key;
	int64_t at;
};

struct dns_lookups_tally {
	struct dns_tally head;
	uint64_t n[LOOKUP_RESULT_MAX];
	/* The rest is about forwarded questions for the IPv4 address of a name with a dot. */
	uint64_t failed_in_row;
	int64_t failing_since, failed_at;
	uint64_t server, rcode; /* These are of the last failure. The code is 0 if the server has not answered. */
};

struct dns_server_tally {
	struct dns_tally head;
	uint64_t answers, losses; /* A loss is a try that has ended without an answer. */
	int64_t answered_at;
	int64_t checked_at; /* It was down, and got a probe then. */
	int64_t needed_at;  /* A lookup of an outside host had it among its servers. */
	int64_t down_since; /* It has answered nothing for a whole timeout, or its port is closed. Otherwise this is 0. */
	uint64_t is_gone;   /* It is down, and its machine has not answered a handshake of TCP either. */
};

struct dns_tallies {
	struct dns_lookups_tally lookups[DNS_TALLY_SETS][DNS_TALLY_WAYS];
	struct dns_server_tally servers[DNS_TALLY_SETS][DNS_TALLY_WAYS];
};

/* These return the key's entry, which may be new. It is valid until the next call. */
struct dns_lookups_tally *dns_lookups_tally(struct dns_tallies *all, uint64_t key, int64_t now);
struct dns_server_tally *dns_server_tally(struct dns_tallies *all, uint64_t key, int64_t now);
/* These return a copy, which is all zero if the key has no entry. */
struct dns_lookups_tally dns_lookups_tally_get(const struct dns_tallies *all, uint64_t key);
struct dns_server_tally dns_server_tally_get(const struct dns_tallies *all, uint64_t key);
