/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds the managers again when none that this node knows answers: any other node can name them.
 * Owner: the session has one and struct move several, zeroed; it may go after discover_close.
 */
#pragma once

#include "control/rpc/port.h"
#include "dataplane/state/state.h"

#define DISCOVER_MANAGERS "managers" /* wire_call.what; answered by a wire_welcome that has only managers */

struct meshd;
struct discovery {
	struct meshd *m;
	struct rpc_dial *dial;
	size_t next;
	bool calls; /* it tells and does not ask */
};
/* Asks the next node, unless one has still time to answer. What it says is in m->st.managers later. */
void discover_ask(struct discovery *s, struct meshd *m);
/* Tells a node where this leader is. False: the last node has still time to answer. */
bool discover_call(struct discovery *s, struct meshd *m, const char *node, const char *addr);
/* The other end of both. Only a manager that this node knows is followed to another address. */
void discover_serve(struct rpc_call *call);
void discover_close(struct discovery *s);
/* Remembers other nodes for later. */
void discover_follow(struct meshd *m, const struct dp_delta *d);
