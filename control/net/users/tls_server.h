/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the listener's side of TLS (tls_listener.h). Each address that clients connect to has a certificate of its own, signed
 *        here with the cluster's key, so that a client finds the address it used in it. Internal to control/net.
 * Owner: struct tls_server_keys owns the certificates and their keys, which are never on disk.
 */
#pragma once

#include "control/model/model.h"
#include "control/net/tls.h"

struct tls_server_keys;
/* names: more names and addresses for the certificates, borrowed. */
struct tls_server_keys *tls_server_keys_new(const struct str_list *names);
void tls_server_keys_free(struct tls_server_keys *k);

/* Called within tls_handshake: is this the certificate of a user? After false the client gets a TLS alert. */
struct tls_client_check {
	bool (*fn)(void *arg, const void *cert, size_t n);
	void *arg;
};
/* Begins a session with a client that has connected to addr. check must live as long as the session. */
int tls_server_init(struct tls_server_keys *k, const struct md_cluster *c, const char *addr, int64_t now_ns,
                    struct tls_client_check *check, struct tls *t, struct mesh_err *err) MESH_MUST_CHECK;
