/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: writes roots, and the certificates and requests of names; wolfSSL signs them. Its own writer cannot mark a root's
 *       basic constraints as critical, and strict clients such as Python 3.13 refuse a root without that mark. Internal
 *       to control/net.
 */
#pragma once

#include "control/net/crypto.h"
#include "control/net/x509.h"
#include <wolfssl/wolfcrypt/hash.h>

#define CERTIFY_SPKI_MAX 128

/* Zero at first; crypto_key_fini(&key->k) frees it, also after an error. */
struct certify_key {
	struct crypto_key k;
	uint8_t spki[CERTIFY_SPKI_MAX], digest[WC_SHA256_DIGEST_SIZE];
	size_t spki_bytes;
};
[[nodiscard]] int certify_key_make(struct certify_key *key, struct mesh_err *err);
[[nodiscard]] int certify_key_load(struct certify_key *key, const struct bytes *der, struct mesh_err *err);

struct certify_draft {
	const char *common_name; /* 64 bytes at most */
	const char *host;        /* NULL: a root */
	struct x509_span issuer; /* its subject; not for a root */
	int64_t not_before, not_after;
};
/* Each of these makes DER. */
[[nodiscard]] int certify(const struct certify_draft *d, struct certify_key *key, struct certify_key *signer,
                          struct bytes *out, struct mesh_err *err);
/* For 20 years. The dates include the true time also if now is wrong. */
[[nodiscard]] int certify_root(const char *common_name, int64_t now, struct certify_key *key, struct bytes *out,
                               struct mesh_err *err);
/* common_name may be NULL. */
[[nodiscard]] int certify_request(const char *common_name, const char *host, struct certify_key *key, struct bytes *out,
                                  struct mesh_err *err);
