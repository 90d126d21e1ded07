/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: exec: runs a command in a running container, with our terminal or pipes. */
#pragma once

#include "base/net/detach.h"
#include "cli/core/command.h"

extern const struct command cmd_exec;

struct terminal_use {
	const char *kind, *id; /* kind: "exec" or "containers" */
	bool tty, input;
	struct detach keys;
	bool detached; /* result: the user has typed the keys */
};
/*
 * Connects standard input, output and error with a raw connection until it ends. early: bytes that were received
 * before. For a tty, our terminal is made raw, and the remote one gets our window's size.
 */
[[nodiscard]] int attach_terminal(struct cli *c, struct terminal_use *use, int sock, const struct buf *early,
                                  struct mesh_err *err);
