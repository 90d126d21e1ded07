/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: ECDSA on P-256 with SHA-256, where keys and signatures have a fixed size. So a stranger's signature can be checked
 *       without a parser. Internal to control/net.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/schema.h"

#define ECDSA_BYTES 64   /* a signature is r and s, a public key is x and y */
#define ECDSA_DER_MAX 72 /* a signature as TLS and certificates have it */
#define ECDSA_SPKI_BYTES 91
#define ECDSA_DIGEST_BYTES 32

void ecdsa_digest(const void *p, size_t n, uint8_t out[ECDSA_DIGEST_BYTES]);
bool ecdsa_verifies(const uint8_t point[ECDSA_BYTES], const void *p, size_t n, const uint8_t signature[ECDSA_BYTES]);
bool ecdsa_verifies_digest(const uint8_t point[ECDSA_BYTES], const uint8_t digest[ECDSA_DIGEST_BYTES],
                           const uint8_t signature[ECDSA_BYTES]);
/* key: SEC1. No two signatures are the same. */
[[nodiscard]] int ecdsa_sign_bytes(const struct bytes *key, const void *p, size_t n, uint8_t signature[ECDSA_BYTES],
                                   struct mesh_err *err);
/* Returns the length. */
size_t ecdsa_to_der(const uint8_t signature[ECDSA_BYTES], uint8_t der[ECDSA_DER_MAX]);
void ecdsa_to_spki(const uint8_t point[ECDSA_BYTES], uint8_t spki[ECDSA_SPKI_BYTES]);

/* These are in crypto.c. They use wolfSSL's parser, so the daemon gives them no stranger's bytes. */
[[nodiscard]] int ecdsa_from_sec1(const struct bytes *key, uint8_t secret[ECDSA_BYTES / 2], struct mesh_err *err);
/* On failure the result is all zero, which verifies nothing. */
void ecdsa_from_der(const uint8_t *der, size_t n, uint8_t signature[ECDSA_BYTES]);
void ecdsa_from_spki(const uint8_t *spki, size_t n, uint8_t point[ECDSA_BYTES]);
