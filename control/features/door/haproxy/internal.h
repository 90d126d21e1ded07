/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the ports of virtual IPs on which the proxy listens for this node's tasks. Pure. */
#pragma once

#include "control/features/door/haproxy/want.h"
#include "dataplane/state/proxied.h"

/* A process that stops passes its last requests to the newest one, at this port of the proxy's loopback address. */
#define DOOR_INTERNAL_NEXT_PORT 8002

/* Every proxy removes the headers that begin with X-Forwarded from the requests of outside clients. */
#define DOOR_CALLER_HEADER "X-Forwarded-Caller"
#define DOOR_CALLER_ADDRESS_HEADER "X-Forwarded-Caller-Address"

/* Adds the listeners of a route of door_state.internal to w->listeners. Returns false if it has no valid one. */
bool door_listeners_add(struct door_want *w, const struct door_route *r, bool ipv6);
/* Appends what the data plane is to pass to a proxy at this address that has the listeners of w. */
void door_listeners_proxied(const struct door_want *w, const char *proxy, struct dp_proxied_list *out);
/* Removes the ports from have that wanted lacks. */
void door_proxied_keep(struct dp_proxied_list *have, const struct dp_proxied_list *wanted);
