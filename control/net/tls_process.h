/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   gives a connection whose other end has proved nothing to a confined process of its own, mesh-tls, and gets the
 *         plain bytes from it. monitor.h says what the daemon believes of that process. Internal to control/net.
 * Limits: TLS_STRANGERS_MAX processes may have a client that has shown no certificate. More clients wait in their order.
 *         A client that has sent nothing has no process.
 * Loop:   no function calls back before it returns. The owner limits the time of the handshake.
 */
#pragma once

#include <uv.h>

#include "control/net/monitor.h"

#define TLS_STRANGERS_MAX 256

struct tls_process;
struct tls_process_ops {
	/* Only for users. After false the client gets a TLS alert. */
	bool (*is_user)(void *arg, const struct monitor_event *asked);
	/* fd has the plain bytes, and is the receiver's now. If done->err has a code, nothing from it may be used. */
	void (*on_open)(void *arg, int fd, const struct monitor_event *done);
	/* The process has ended. What it has written can still be read from fd. */
	void (*on_end)(void *arg, const struct mesh_err *err);
	/* Only between nodes. The other end signs prefaces, so the process has ended and left the connection to the owner. */
	void (*on_signer)(void *arg);
};
struct tls_process_spec {
	bool server;
	struct net_identity *id; /* whose roots count; NULL: the other end is a user */
	const struct bytes *cert, *key;
	const struct tls_process_ops *ops;
	void *arg;
};

/* fd: a TCP socket, of which a copy is made. */
[[nodiscard]] int tls_process_start(uv_loop_t *loop, int fd, const struct tls_process_spec *spec,
                                    struct tls_process **out, struct mesh_err *err);
/* The other end is known, so the process does not count towards the limit. */
void tls_process_keep(struct tls_process *p);
/* Kills the process, and frees p; also after on_end. NULL is allowed. */
void tls_process_close(struct tls_process *p);
