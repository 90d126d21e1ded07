/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the gate: listens for people who use the API from other machines. It ends their TLS and passes the plain
 *          bytes on through a socket pair, whose other end it gives to the HTTP server.
 * Trust:   a client without the certificate of a person gets a TLS alert, before any byte of HTTP is read. Without a
 *          cluster (on workers) every connection is closed. A gate without TLS listens on loopback only.
 * Ends:    when the client has said that it sends no more, the server reads the end of its input, and still answers.
 *          When the client has closed, the server's end hangs up.
 * Memory:  256 KB of unsent data in each direction; then the other side has to wait.
 * Loop:    all callbacks run on the loop's thread.
 */
#ifndef CONTROL_NET_USERS_GATE_H
#define CONTROL_NET_USERS_GATE_H

#include <uv.h>

#include "base/err.h"
#include "control/model/model.h"

struct gate;
struct gate_ops {
	/* The cluster as it is now, borrowed for the call; NULL: nobody is let in. */
	const struct md_cluster *(*cluster)(void *arg);
	/* fd is the receiver's now. who: borrowed; NULL without TLS. */
	void (*enter)(void *arg, int fd, const struct md_person *who);
};
/* "tcp://ADDR[:PORT]" (2376), or "http://ADDR[:PORT]" (2375) without TLS, which must be on loopback. MESH_E_USAGE. */
int gate_parse(const char *url, bool *plain, struct sockaddr_storage *out, struct mesh_err *err) MESH_MUST_CHECK;
/* The address without its port; IPv4 within IPv6 as IPv4. */
void gate_addr_text(const struct sockaddr_storage *ss, char out[64]);
/* names: of this machine, besides the address that a client connects to; borrowed. */
int gate_open(uv_loop_t *loop, const char *url, const struct str_list *names, const struct gate_ops *ops, void *arg,
              struct gate **out, struct mesh_err *err) MESH_MUST_CHECK;
/* The cluster has changed: closes the connections of people who are not in it any more. */
void gate_check_all(struct gate *g);
/* NULL is allowed. The memory is freed by the loop. */
void gate_close(struct gate *g);

#endif
