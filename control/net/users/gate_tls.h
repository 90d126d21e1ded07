/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the gate's side of TLS (gate.h). Each address that clients connect to has a certificate of its own, signed
 *        here with the cluster's key, so that a client finds the address it used in it. Internal to control/net.
 * Owner: struct gate_keys owns the certificates and their keys, which are never on disk.
 */
#ifndef CONTROL_NET_USERS_GATE_TLS_H
#define CONTROL_NET_USERS_GATE_TLS_H

#include "control/model/model.h"
#include "control/net/tls.h"

struct gate_keys;
/* names: more names and addresses for the certificates, borrowed. */
struct gate_keys *gate_keys_new(const struct str_list *names);
void gate_keys_free(struct gate_keys *k);

/* Called within tls_handshake: is this the certificate of a person? After false the client gets a TLS alert. */
struct gate_check {
	bool (*fn)(void *arg, const void *cert, size_t n);
	void *arg;
};
/* Begins a session with a client that has connected to addr. check must live as long as the session. */
int gate_tls_init(struct gate_keys *k, const struct md_cluster *c, const char *addr, int64_t now_ns,
                  struct gate_check *check, struct tls *t, struct mesh_err *err) MESH_MUST_CHECK;

#endif
