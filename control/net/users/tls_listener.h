/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    listens for users of the API on other machines. A confined process has the TLS of each connection
 *          (tls_process.h), and passes the plain bytes on through a socket pair, whose other end the HTTP server gets.
 * Trust:   a client without the certificate of a user gets a TLS alert, before any byte of HTTP is read. Without a
 *          cluster (on workers) every connection is closed. A listener without TLS listens on loopback only.
 * Ends:    as in tls_relay.h.
 * Loop:    all callbacks run on the loop's thread.
 */
#pragma once

#include <uv.h>

#include "base/core/err.h"
#include "control/model/objects/cluster.h"

struct tls_listener;
struct tls_listener_ops {
	/* The cluster as it is now, borrowed for the call; NULL: nobody is let in. */
	const struct md_cluster *(*cluster)(void *arg);
	/* fd is the receiver's now. who: borrowed; NULL without TLS. */
	void (*enter)(void *arg, int fd, const struct md_user *who);
	/* The same for a user who must be told that the listener serves only this many connections. */
	void (*refuse)(void *arg, int fd, unsigned limit);
};
/* "tcp://ADDR[:PORT]" (2376), or "http://ADDR[:PORT]" (2375) without TLS, which must be on loopback. MESH_E_USAGE. */
[[nodiscard]] int tls_listener_parse(const char *url, bool *plain, struct sockaddr_storage *out, struct mesh_err *err);
/* The address without its port; IPv4 within IPv6 as IPv4. */
void tls_listener_addr_text(const struct sockaddr_storage *ss, char out[64]);
/* names: of this machine, besides the address that a client connects to; borrowed. */
[[nodiscard]] int tls_listener_open(uv_loop_t *loop, const char *url, const struct str_list *names,
                                    const struct tls_listener_ops *ops, void *arg, struct tls_listener **out,
                                    struct mesh_err *err);
/* The cluster has changed: closes the connections of users who are not in it any more. */
void tls_listener_check_all(struct tls_listener *l);
/* NULL is allowed. The memory is freed by the loop. */
void tls_listener_close(struct tls_listener *l);
