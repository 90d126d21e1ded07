/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   loads bpf/programs/outcomes.bpf.c, and takes what it has counted. It needs nothing of the ebpf driver.
 * Owner:  nothing is pinned, so the programs end with handshakes_close or with the process.
 * Thread: one at a time.
 */
#pragma once

#include "dataplane/state/outcomes.h"
#include "dataplane/state/state.h"

struct handshakes;
struct handshake_count {
	uint64_t netns;
	struct ip_addr peer;      /* none: the task had too many peers */
	enum outcome_reply reply; /* Unless it is REPLY_NONE, the count is of accepted connections, and has no peer. */
	struct outcome_event event; /* without kind, peer and reason */
};
typedef void (*handshakes_fn)(void *arg, const struct handshake_count *c);

/* refusals: the ebpf driver's programs are attached to the cgroup already, and their refusals count too. */
[[nodiscard]] int handshakes_open(const char *cgroup, bool refusals, struct handshakes **out, struct mesh_err *err);
/* Calls fn for all that was counted since the last call. */
void handshakes_take(struct handshakes *h, handshakes_fn fn, void *arg);
/* h may be NULL. */
void handshakes_close(struct handshakes *h);
