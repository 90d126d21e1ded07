/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/pair.h"

#include <sys/random.h>

#include "base/core/mem.h"
#include "base/core/sha256.h"
#include "control/net/crypto.h"

#include <wolfssl/wolfcrypt/curve25519.h>

#define KEY CURVE25519_KEYSIZE

void pair_key_make(struct bytes *key)
{
	uint8_t k[KEY];
	if (getrandom(k, sizeof(k), 0) != sizeof(k))
		abort();
	/* RFC 7748, section 5. */
	k[0] &= 248;
	k[KEY - 1] = (k[KEY - 1] & 127) | 64;
	bytes_set(key, k, sizeof(k));
	mesh_wipe(k, sizeof(k));
}

void pair_public(const struct bytes *key, struct bytes *out)
{
	uint8_t point[KEY];
	crypto_init();
	bool made = key->n == KEY && wc_curve25519_make_pub(KEY, point, KEY, key->p) == 0;
	bytes_set(out, point, made ? KEY : 0);
}

/* A point of small order gives zero, which everybody knows. */
void pair_secret(const struct bytes *key, const struct bytes *other_public, struct bytes *out)
{
	static const uint8_t zero[KEY];
	static const char purpose[] = "meshd hello";
	uint8_t shared[KEY], secret[SHA256_BYTES] = { 0 };
	crypto_init();
	bool made = key->n == KEY && other_public->n == KEY &&
	            wc_curve25519_generic(KEY, shared, KEY, key->p, KEY, other_public->p) == 0 &&
	            memcmp(shared, zero, KEY) != 0;
	if (made)
		sha256_hmac(purpose, sizeof(purpose) - 1, shared, KEY, secret);
	bytes_set(out, secret, made ? sizeof(secret) : 0);
	mesh_wipe(shared, sizeof(shared));
	mesh_wipe(secret, sizeof(secret));
}
