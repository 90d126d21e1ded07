/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: an address of the cluster, as it is stored (docs/operations/addresses.md). The leader keeps the order of its nodes
 *       (control/features/addresses/), and the nodes decide which of them holds it (dataplane/parts/addresses/).
 */
#pragma once

#include "control/model/objects/common.h"
#include "dataplane/state/state.h"

#define MD_ADDRESSES_MAX 32 /* one heartbeat between nodes carries all */

enum md_address_state : int {
	MD_ADDRESS_CHECKING, /* nodes ask their link whether another machine has it */
	MD_ADDRESS_ACTIVE,
	MD_ADDRESS_REFUSED, /* the leader deletes it soon */
	MD_ADDRESS_STATE_MAX
};
extern const struct sch_enum md_address_state_names;

struct md_address {
	struct md_meta meta;
	char *addr;                  /* as ip_addr_format() writes it; its name in the store */
	bool routed;                 /* as in dp_address */
	struct str_list constraints; /* on its nodes, like those of a service */
	enum md_address_state state;
	struct str_list nodes; /* as in dp_address */
	uint64_t turn;         /* internal; as in dp_address */
	node_id holder;        /* the last one that has reported it; empty: none yet */
	node_id target;        /* of a planned move that has not ended */
	int64_t since;         /* when state or holder last changed */
	char *reason;          /* for that change, or for the move */
	/* internal: */
	int64_t waits_since;        /* when the leader began to wait for a check or a move; 0: it has not */
	struct str_list superseded; /* former holders that have not yet reported its loss */
	struct str_list senders;    /* as in dp_address */
};
extern const struct schema md_address_schema;

/* What the node has last reported about the address; NULL: nothing. */
const struct dp_address_status *md_address_status(const struct md_node *n, const struct md_address *a);
