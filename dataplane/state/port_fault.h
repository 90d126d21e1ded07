/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the TCP ports of a task, and why one takes no connections. Pure. */
#pragma once

#include "base/core/schema.h"

/* Why a TCP port of a task takes no connections, or takes them late. The numbers are stored. */
enum dp_port_fault : uint32_t {
	DP_PORT_ANSWERS,
	DP_PORT_NEVER_OPENED, /* it refuses clients, and only other tasks have listened there */
	DP_PORT_CLOSED,       /* it refuses clients, and has listened there */
	DP_PORT_STALLED,      /* connections wait, and none is accepted */
	DP_PORT_HUNG,         /* that has lasted ten seconds */
	DP_PORT_BUSY,         /* it accepts connections, but they wait a second or longer */
};
static inline bool dp_port_accepts(uint32_t fault)
{
	return fault == DP_PORT_ANSWERS || fault == DP_PORT_BUSY;
}
static inline bool dp_port_refuses(uint32_t fault)
{
	return fault == DP_PORT_NEVER_OPENED || fault == DP_PORT_CLOSED;
}
/* A short stall is no failure. */
static inline bool dp_port_fails(uint32_t fault)
{
	return dp_port_refuses(fault) || fault == DP_PORT_HUNG;
}

#define DP_PORT_STATES_MAX 8 /* of a task */
struct dp_port_state {
	uint32_t port;
	enum dp_port_fault fault;
};
struct dp_port_states {
	struct dp_port_state *v;
	size_t n;
};
extern const struct schema dp_port_state_schema;
/* DP_PORT_ANSWERS if the list lacks the port. */
enum dp_port_fault dp_port_fault_of(const struct dp_port_states *l, uint32_t port);
/* Copies n states. False: the list had just these. */
bool dp_port_states_set(struct dp_port_states *l, const struct dp_port_state *v, size_t n);
/* "refuses connections" */
const char *dp_port_fault_text(uint32_t fault);
