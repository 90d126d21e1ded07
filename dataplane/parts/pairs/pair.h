/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  takes one pair of nodes into encryption and out of it, without losing a packet (docs/internals/encryption.md). Pure.
 * Rule:  a node sends by a way only after a probe has come back by it. It closes a way only after the other node's answers
 *        have said for a second that it sends by the other one.
 * Units: nanoseconds of a monotonic clock.
 */
#pragma once

#include "base/os/clock.h"
#include "dataplane/state/pairs.h"

#define PAIR_IN_FLIGHT_NS (1 * NS_PER_SEC) /* No packet is on its way for longer. */
#define PAIR_QUICK_NS (200 * NS_PER_MS)    /* between probes, while the pair changes */
#define PAIR_STUCK_NS (1 * NS_PER_SEC)     /* the same when that has taken too long */
#define PAIR_SETTLED_NS (4 * NS_PER_SEC)   /* the same when it is encrypted */
#define PAIR_YIELD_NS (700 * NS_PER_MS)    /* the same while a node leaves the handshake to the other */

/* What the cluster's state says of a pair. */
struct pair_facts {
	bool needed;
	bool possible; /* Both nodes have a key. */
	bool is_new; /* One has just moved, or has joined under the present setting: no traffic in clear must go on. */
	bool yields; /* This node leaves WireGuard's handshake to the other, since two that cross both fail. */
};

struct pair {
	enum pair_step step;
	struct pair_facts facts;
	int64_t since;      /* when it was first seen, or facts.needed has changed */
	int64_t heard_at;   /* when the wanted way has last answered; 0: not since then */
	int64_t follows_at; /* since when the other node says that it sends by the wanted way; 0: it does not */
	int64_t probed_at;
};

void pair_learn(struct pair *p, struct pair_facts facts, int64_t now);
/* Returns when to send the next probe, which is encrypted if facts.needed; 0: never. */
int64_t pair_probe_due(const struct pair *p);
/* Notes that the probe which was due has had its turn. Returns false if it is left out. */
bool pair_take_probe(struct pair *p, int64_t now);
/* Takes the answer to a probe that was sent encrypted or not. answer is an enum abi_probe_answer. */
void pair_hear(struct pair *p, bool encrypted, uint32_t answer, int64_t now);
/* Returns whether the pair is as the setting says. Otherwise it sets *state. */
bool pair_is_settled(const struct pair *p, int64_t now, enum dp_pair_state *state);
