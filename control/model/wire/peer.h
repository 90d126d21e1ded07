/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   messages between managers, except Raft's own (NET_RAFT).
 * Format: NET_PEER frames: one byte kind, then the message by its schema. PEER_DONE repeats the number of its request.
 *         A write that is accepted gets no PEER_DONE: its sender sees it applied.
 */
#pragma once

#include "base/core/id.h"
#include "base/core/schema.h"

enum peer_kind {
	PEER_HELLO = 1, /* struct peer_hello; both ways, first */
	PEER_WRITE,     /* struct peer_request: commit this command */
	PEER_READ,      /* struct peer_request: up to which index must a read see? */
	PEER_DONE,      /* struct peer_done */
	PEER_RELAY,     /* struct peer_relay: a frame to or from a node whose session the leader has */
	PEER_TOUR,      /* struct peer_tour: does one manager reach another? */
	PEER_KIND_MAX
};
struct peer_hello {
	uint64_t member; /* Raft id */
	char *addr;      /* this manager's address, host:port */
	char *meshd_version;
	struct str_list epochs; /* of the swarm (struct md_cluster) */
	bool knows_epochs;      /* false: its store is empty still */
	uint32_t level;         /* store_level_known */
	bool log_lost;          /* member must not count any more, and needs a new id */
};
struct peer_request {
	uint64_t number;
	struct bytes command;
};
struct peer_done {
	uint64_t number;
	int64_t code;
	char *text;
	uint64_t index; /* of a read */
};
struct peer_relay {
	node_id node;
	uint32_t type, stream; /* of the frame; the stream is numbered by the manager that is no leader */
	struct bytes data;
};
/* Goes from the leader to first, on to second, and back to the leader. Raft ids. */
struct peer_tour {
	uint64_t leader, first, second;
};
extern const struct schema peer_hello_schema, peer_request_schema, peer_done_schema, peer_relay_schema;

/* NULL for unknown kinds. */
const struct schema *peer_schema(unsigned kind);
/* Kind byte and object, appended. */
void peer_encode(enum peer_kind kind, const void *obj, struct buf *out);
