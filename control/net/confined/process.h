/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: mesh-tls, the confined process that has the TLS of one connection: of a user, of a node that joins, or of a
 *       second call. It is a copy of mesh-tls-fork, which is the daemon's program under another name (fork_server.h).
 */
#pragma once

/* Each program that has connections calls this first. It does not return if the program was started as mesh-tls. */
void tls_process_enter(void);
/* Serves one connection, in a copy whose channel is CHANNEL_FD. */
[[noreturn]] void tls_process_run(int outside_fd, int inside_fd);
