/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connects our standard streams and signals with the main process of a container. */
#pragma once

#include "cli/core/command.h"

struct attachment {
	const char *id;
	bool tty, in, out, err;
	bool start;   /* starts the container once the streams are connected, so that no output is lost */
	bool removed; /* the container is removed when it ends: waits for that too */
	bool signals; /* passes our signals on */
	/* If this is set, it starts the container in place of the Engine API. */
	int (*starter)(void *arg, struct mesh_err *err);
	void *starter_arg;
};
/* For a command with the flag --detach-keys. Returns the container's exit status; 0 if the user has detached. */
[[nodiscard]] int attach_container(struct cli *c, const struct attachment *a, struct mesh_err *err);
