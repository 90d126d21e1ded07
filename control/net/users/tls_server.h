/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the listener's certificates (tls_listener.h). Each address that clients connect to has a certificate of its own, signed
 *        here with the cluster's key, so that a client finds the address it used in it. Internal to control/net.
 * Owner: struct tls_server_keys owns the certificates and their keys, which are never on disk.
 */
#pragma once

#include "control/model/objects/common.h"

struct tls_server_keys;
/* names: more names and addresses for the certificates, borrowed. */
struct tls_server_keys *tls_server_keys_new(const struct str_list *names);
void tls_server_keys_free(struct tls_server_keys *k);

/* The certificate for a client that has connected to addr, and its key. Both are borrowed until the next call. */
[[nodiscard]] int tls_server_get(struct tls_server_keys *k, const struct md_cluster *c, const char *addr,
                                 int64_t now_ns, const struct bytes **cert, const struct bytes **secret,
                                 struct mesh_err *err);
