/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: which pairs of nodes encrypt everything between them (docs/internals/encryption.md), and what nodes report of that. Pure. */
#pragma once

#include "base/core/id.h"
#include "base/core/schema.h"

/* The cluster's setting. It is unknown until all managers have a release that has it. */
enum dp_encrypt : int { DP_ENCRYPT_UNKNOWN, DP_ENCRYPT_AUTO, DP_ENCRYPT_ALWAYS, DP_ENCRYPT_NEVER, DP_ENCRYPT_MAX };
extern const struct sch_enum dp_encrypt_names; /* "", "auto", "always", "never" */

struct pair_end {
	const char *addr; /* the data path address */
	uint32_t prefix;  /* of its subnet; 0: no link of the node has the address */
};
/* host_addrs has texts such as "192.0.2.11/24". */
struct pair_end pair_end_of(const char *addr, const struct str_list *host_addrs);
/* Both nodes get the same answer. */
bool pair_needs_encryption(enum dp_encrypt setting, struct pair_end a, struct pair_end b);

/* How far one node of a pair is. A change of the setting takes these steps one by one, up or down. */
enum pair_step : int {
	PAIR_CLEAR,
	PAIR_READY,     /* The other node is a peer of WireGuard, and tasks have the smaller MTU. */
	PAIR_SENDING,   /* This node sends only encrypted packets. */
	PAIR_ENCRYPTED, /* It accepts no others either. */
};

/* A pair that is not as the setting says. A later state is worse. */
enum dp_pair_state : int {
	DP_PAIR_CHANGING,        /* It has changed or connected for less than PAIR_PATIENCE_S. */
	DP_PAIR_STILL_ENCRYPTED, /* It need not be, but the plain tunnel does not answer. */
	DP_PAIR_IN_CLEAR,        /* It should be encrypted, and cannot switch. */
	DP_PAIR_SILENT,          /* It is encrypted, and nothing comes through. */
	DP_PAIR_STATE_MAX
};
extern const struct sch_enum dp_pair_state_names;
#define PAIR_PATIENCE_S 12 /* WireGuard repeats a handshake after 5 s. */

struct dp_pair_status {
	node_id node;
	enum dp_pair_state state;
};
#define DP_PAIRS_LISTED_MAX 32
/* What a node says of its pairs. It is all zero while the setting is unknown. */
struct dp_pairs {
	uint32_t turn;                          /* as in dp_node */
	uint32_t nodes;                         /* the other nodes that it knows */
	uint32_t encrypted;                     /* those pairs that are encrypted as they should be, and answer */
	uint32_t unsettled;                     /* those that have an enum dp_pair_state */
	SCH_LIST(struct dp_pair_status) listed; /* the worst of them first */
};
extern const struct schema dp_pair_status_schema, dp_pairs_schema;
