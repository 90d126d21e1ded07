/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the stages of a machine's shutdown, and when each is over. Pure. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define SHUTDOWN_MOVE_MS 60000
#define SHUTDOWN_SILENCE_MS 3000 /* covers an election */
#define SHUTDOWN_GRACES 3        /* grace periods: for open connections, after the signal, and for the last data */
#define SHUTDOWN_SPARE_MS 15000  /* beyond them, for SIGKILL */
#define SHUTDOWN_ADDRESSES_MS 60000

enum shutdown_stage {
	SHUTDOWN_MOVE,      /* the managers start successors, and stop each task when its successor serves */
	SHUTDOWN_STOP,      /* the node stops all containers that are left */
	SHUTDOWN_LAST_WORK, /* no container runs; the session, the network and the mounts are still there */
	SHUTDOWN_ADDRESSES, /* other nodes take the cluster's addresses; the only stage if just the daemon stops */
	SHUTDOWN_OVER,
};

struct shutdown_facts {
	int64_t stage_ms, total_ms; /* since the stage and the shutdown began */
	bool moves;                 /* the managers are asked to move the tasks */
	int64_t silent_ms;          /* since the leader was last heard, or since the shutdown began */
	size_t in_service;          /* tasks that have not begun to stop */
	size_t containers;          /* that have not ended */
	int64_t grace_ms;           /* the longest of theirs */
	bool works, has_addresses;
};

bool shutdown_waits(enum shutdown_stage stage, const struct shutdown_facts *f);
