/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the service or container that port-forward leads to, and connections to its ports.
 * Thread: after target_open, any number of threads may use a target. All calls block.
 */
#pragma once

#include <semaphore.h>
#include <stdatomic.h>

#include "cli/core/api.h"

struct remote_port {
	unsigned number;
	bool udp;
};

struct target {
	const struct cli *cli;
	const char *name;
	bool is_service;
	bool sleeps;         /* the service may scale to zero */
	atomic_uint clients; /* open connections, counted by the caller */
	sem_t logins;        /* limits the connections to the daemon that are being opened */
	bool has_ready_check;
};

/* Finds the target, and checks that this user may connect to it. Keeps it awake from now on whenever it has clients. */
[[nodiscard]] int target_open(struct target *t, struct cli *c, const char *name, struct mesh_err *err);
/*
 * Returns a socket for the frames of base/net/relay.h; early gets those that have come already. Waits up to 30 s for a
 * task that wakes, starts or is replaced.
 */
[[nodiscard]] int target_connect(struct target *t, struct remote_port port, struct buf *early, struct mesh_err *err);
