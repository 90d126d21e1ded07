/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   TLS for connections to daemons on other machines, and keys for the certificates of users. The only file of
 *         cli/ that uses wolfSSL.
 * Files:  ca.pem, cert.pem and key.pem in one directory, as docker's client has them.
 * Thread: a thread of its own carries the bytes of each connection, until either side closes it.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"
#include "base/core/schema.h"

/*
 * Takes the files in dir from now on, whatever the environment says; NULL: no TLS. Without verify, any certificate of
 * the daemon is accepted.
 */
void tls_use(const char *dir, bool verify);
/* Was tls_use called? */
bool tls_chosen(void);
/* $DOCKER_CERT_PATH, or ~/.docker. The caller frees it. */
char *tls_default_dir(void);
/* Does tls_use, or else $DOCKER_TLS_VERIFY, ask for TLS? */
bool tls_wanted(void);
/*
 * Begins TLS on a connected socket, which it takes. host: the name or address that the daemon's certificate must have.
 * Returns a socket for the plain bytes. MESH_E_TLS means that another attempt would fail too.
 */
[[nodiscard]] int tls_connect(int sock, const char *host, struct mesh_err *err);
/* Why the last connection broke off; "" if it did not. */
const char *tls_reason(void);

/* Makes a key of the curve P-256. pem: "EC PRIVATE KEY", to be wiped; public_key: SubjectPublicKeyInfo. */
[[nodiscard]] int tls_key_make(struct buf *pem, struct bytes *public_key, struct mesh_err *err);
