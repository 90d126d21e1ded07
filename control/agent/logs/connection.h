/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a connection to a receiver of logs, or a volume plugin: UDP, TCP, TLS or a unix socket, from the node's own network.
 * Blocks: each call, until it is done, a limit of the receiver's options is reached, or its patience ends.
 * Thread: one at a time.
 * Errors: MESH_E_CLOSED: the patience has ended. After any error only connection_close may follow.
 */
#pragma once

#include "control/model/log/driver.h"

struct patience {
	int stop_fd;              /* ends all waits once it is readable */
	bool (*ended)(void *arg); /* asked after each second of a wait */
	void *arg;
};
/* Waits until fd has one of poll's events. MESH_E_TIMEOUT after limit_ns; 0: no limit. fd -1: only waits. */
[[nodiscard]] int patience_wait(const struct patience *p, int fd, short events, int64_t limit_ns);

struct connection;
/* to and p must outlive the connection. */
[[nodiscard]] int connection_open(const struct md_log_receiver *to, const struct patience *p, struct connection **out,
                                  struct mesh_err *err);
/* c may be NULL. */
void connection_close(struct connection *c);
/* Does each write become one datagram? */
bool connection_has_datagrams(const struct connection *c);
/* Has the receiver closed it, or has it reached the age at which the options want a new one? It does not block. */
bool connection_stale(struct connection *c);
/* -EMSGSIZE: too large for a datagram; the connection can still be used. */
[[nodiscard]] int connection_write(struct connection *c, const void *p, size_t n, struct mesh_err *err);
/* Waits for bytes, and returns how many it has read; 0: the peer has closed the connection. */
[[nodiscard]] int connection_read(struct connection *c, char *p, size_t n, struct mesh_err *err);
/* Reads a short answer that ends with text. */
[[nodiscard]] int connection_expect(struct connection *c, const char *text, struct mesh_err *err);
