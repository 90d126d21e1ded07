/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   wolfCrypt functions for several files. Internal to control/net.
 * Errors: wolfSSL's error codes become MESH_E_TLS with their text.
 */
#pragma once

#include <wolfssl/options.h>
#include <wolfssl/ssl.h>
#include <wolfssl/wolfcrypt/asn_public.h>
#include <wolfssl/wolfcrypt/ecc.h>
#include <wolfssl/wolfcrypt/random.h>

#include "base/core/err.h"
#include "base/core/schema.h"
#include "control/net/ecdsa.h"

/* Initialises wolfSSL; may be called again. */
void crypto_init(void);
/* "what: <wolfSSL's text>", MESH_E_TLS. */
int crypto_fail(struct mesh_err *err, int wolf_code, const char *what);
/* Wipes and frees. */
void crypto_secret_clear(struct bytes *b);

/* A P-256 key, with the random number generator that signing and key generation need. */
struct crypto_key {
	WC_RNG rng;
	ecc_key ecc;
	bool rng_ready, ecc_ready;
};
[[nodiscard]] int crypto_key_make(struct crypto_key *k, struct mesh_err *err);
/* SEC1 DER; anything but P-256 is refused. */
[[nodiscard]] int crypto_key_load(struct crypto_key *k, const struct bytes *der, struct mesh_err *err);
[[nodiscard]] int crypto_key_save(struct crypto_key *k, struct bytes *der, struct mesh_err *err);
void crypto_key_fini(struct crypto_key *k);
/* Is this the private half of the key in a SubjectPublicKeyInfo? */
bool crypto_key_matches(struct crypto_key *k, const uint8_t *spki, size_t n);
/* Also P-256 only. */
[[nodiscard]] int crypto_public_load(ecc_key *key, const uint8_t *spki, size_t n, struct mesh_err *err);
/* Returns false if the key is not of the curve P-256. */
bool crypto_public_point(ecc_key *key, uint8_t point[ECDSA_BYTES]);

/* Validity as DER UTCTime or GeneralizedTime (after 2049), whole seconds. */
void crypto_set_dates(Cert *c, int64_t not_before, int64_t not_after);
/* Signs the body that wc_MakeCert_ex or wc_MakeCertReq_ex wrote to der, and copies the result to out. */
[[nodiscard]] int crypto_sign(Cert *c, uint8_t *der, size_t cap, struct crypto_key *k, struct bytes *out,
                              struct mesh_err *err);
/* Frees the tables that wolfSSL caches for keys it has used twice, several hundred KB each. */
void crypto_trim(void);
