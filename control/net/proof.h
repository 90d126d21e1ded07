/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a certificate and a signature by its key, in a form that the daemon can check before it parses anything. It
 *         reads fields of a fixed size, and hashes the certificate's body. Pure. Internal to control/net.
 * Format: the signature (64 bytes), the issuer's signature (64), the cluster's id (25), u16 length, the body (DER).
 */
#pragma once

#include "control/net/ecdsa.h"
#include "control/net/x509.h"

#define PROOF_MAX_BYTES (2 * ECDSA_BYTES + MESH_ID_LEN + 2 + X509_MAX_BYTES)

/* It borrows from what was read. */
struct proof {
	const uint8_t *signature, *issuer_signature;
	cluster_id cluster; /* only for the text of a refusal */
	struct x509_span body;
};

/* cert: DER. If it is malformed, the proof has no body. */
void proof_put(struct buf *out, const struct bytes *cert, const uint8_t signature[ECDSA_BYTES]);
/* Sets r->bad if the bytes are too few. */
struct proof proof_get(struct rd *r);
/*
 * Writes the certificate if one of id's roots has signed it for a node; its dates are not checked. Otherwise
 * MESH_E_TLS. point: the certificate's key.
 */
[[nodiscard]] int proof_certificate(const struct proof *p, const struct net_identity *id, struct buf *cert,
                                    uint8_t point[ECDSA_BYTES], struct mesh_err *err);
/* Returns false if the certificate is malformed. */
bool proof_key_of(const void *cert, size_t n, uint8_t point[ECDSA_BYTES]);
