/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: exec: runs a command in a running container, with our terminal or pipes. */
#pragma once

#include "cli/core/command.h"

extern const struct command cmd_exec;

/*
 * The same with our terminal, which is made raw for a tty. The remote terminal gets our window's size. kind: "exec" or
 * "containers".
 */
int attach_terminal(struct cli *c, const char *kind, const char *id, int sock, const uint8_t *early, size_t early_len,
                    bool tty, bool use_stdin, struct mesh_err *err) MESH_MUST_CHECK;

/* Connects standard input, output and error with a raw connection until it ends. */
int attach_pump(int sock, const uint8_t *early, size_t early_len, bool tty, bool use_stdin,
                struct mesh_err *err) MESH_MUST_CHECK;
