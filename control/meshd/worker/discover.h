/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds the managers again when none that this node knows answers: any other node can name them.
 * Owner: the session has one and struct move several, zeroed; it may go once discover_close returned false or has called back.
 */
#pragma once

#include "control/net/net.h"
#include "dataplane/state/state.h"

#define DISCOVER_MANAGERS "managers" /* wire_call.what; answered by a wire_welcome that has only managers */

struct meshd;
struct discovery {
	struct meshd *m;
	struct net_conn *conn;
	size_t next;
	bool calls; /* it tells and does not ask */
	uint64_t began;
	void (*closed)(void *arg);
	void *arg;
};
/* Asks the next node, unless one has still time to answer. What it says is in m->st.managers later. */
void discover_ask(struct discovery *s, struct meshd *m);
/* Tells a node where this leader is. False: the last node has still time to answer. */
bool discover_call(struct discovery *s, struct meshd *m, const char *node, const char *addr);
/* The other end of discover_call: args of the wire_call. Only a manager that this node knows is followed. */
void discover_called(struct meshd *m, const struct net_peer *by, const struct str_list *args);
/* False: there is nothing to wait for, and closed is not called. */
bool discover_close(struct discovery *s, void (*closed)(void *arg), void *arg);
/* Remembers other nodes for later. */
void discover_follow(struct meshd *m, const struct dp_delta *d);
/* Tells another node. */
void discover_answer(const struct meshd *m, struct net_conn *c);
