/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: may a task without a health check take clients, by the ports that it listens on? Pure.
 * Rule: docs/reference/tasks.md, "When a task gets new connections".
 */
#pragma once

#include "base/os/clock.h"
#include "dataplane/netlink/sockdiag.h"
#include "dataplane/state/listener.h"
#include "dataplane/state/substitutes.h"

#define READY_OTHERS_NS (5 * NS_PER_SEC)    /* for its other ports, when waiting longer may cost clients */
#define READY_PUBLISHED_NS (2 * NS_PER_SEC) /* for a first published port, when nothing is known of earlier tasks */
#define READY_WATCH_NS (600 * NS_PER_SEC)   /* for ports that it opens later */

/* Adds a port. Of those that the kernel may have chosen, one TCP port is kept, and only while there is no other. */
void listeners_add(struct dp_listeners *l, int protocol, uint16_t port);
/* The ports of a member include its high TCP ports, since the leader can tell which of them are fixed. */
struct dp_listeners listeners_of_member(const struct sd_socks *socks, const struct dp_port *watched, size_t n);

/* Is one of the n watched ports awaited, and without a listener? */
bool ready_awaits(const struct dp_listeners *listens, const struct dp_port *watched, size_t n);

struct ready_in {
	const struct desired *desired;
	const struct map *down; /* as for others_serve() */
	const task_id *task;
	const struct dp_port *watched; /* its published and its awaited ports */
	size_t n_watched;
	const struct dp_port *silent; /* the published ones without a listener */
	size_t n_silent;
	const struct dp_listeners *listens;
	bool called_within; /* it is on a network on which other tasks call it */
	int64_t heard_ns;   /* since it began to listen */
};
bool ready_serves(const struct ready_in *in);
