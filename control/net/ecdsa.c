/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/ecdsa.h"

#include <nettle/bignum.h>
#include <nettle/ecc-curve.h>
#include <nettle/ecdsa.h>
#include <nettle/sha2.h>
#include <sys/random.h>

#include "base/core/mem.h"

#define HALF (ECDSA_BYTES / 2)

void ecdsa_digest(const void *p, size_t n, uint8_t out[ECDSA_DIGEST_BYTES])
{
	struct sha256_ctx sha;
	sha256_init(&sha);
	sha256_update(&sha, n, p);
	sha256_digest(&sha, ECDSA_DIGEST_BYTES, out);
}

bool ecdsa_verifies(const uint8_t point[ECDSA_BYTES], const void *p, size_t n, const uint8_t signature[ECDSA_BYTES])
{
	uint8_t digest[ECDSA_DIGEST_BYTES];
	ecdsa_digest(p, n, digest);
	return ecdsa_verifies_digest(point, digest, signature);
}

bool ecdsa_verifies_digest(const uint8_t point[ECDSA_BYTES], const uint8_t digest[ECDSA_DIGEST_BYTES],
                           const uint8_t signature[ECDSA_BYTES])
{
	struct dsa_signature s;
	struct ecc_point key;
	mpz_t x, y;
	nettle_mpz_init_set_str_256_u(x, HALF, point);
	nettle_mpz_init_set_str_256_u(y, HALF, point + HALF);
	nettle_mpz_init_set_str_256_u(s.r, HALF, signature);
	nettle_mpz_init_set_str_256_u(s.s, HALF, signature + HALF);
	ecc_point_init(&key, nettle_get_secp_256r1());
	bool good = ecc_point_set(&key, x, y) && ecdsa_verify(&key, ECDSA_DIGEST_BYTES, digest, &s);
	ecc_point_clear(&key);
	dsa_signature_clear(&s);
	mpz_clears(x, y, NULL);
	return good;
}

static void random_bytes(void *, size_t n, uint8_t *out)
{
	if (getrandom(out, n, 0) != (ssize_t)n)
		abort();
}

int ecdsa_sign_bytes(const struct bytes *key, const void *p, size_t n, uint8_t signature[ECDSA_BYTES],
                     struct mesh_err *err)
{
	uint8_t digest[ECDSA_DIGEST_BYTES], secret[HALF];
	struct dsa_signature s;
	struct ecc_scalar scalar;
	mpz_t d;
	int rc = ecdsa_from_sec1(key, secret, err);
	if (rc)
		return rc;
	ecdsa_digest(p, n, digest);
	nettle_mpz_init_set_str_256_u(d, HALF, secret);
	ecc_scalar_init(&scalar, nettle_get_secp_256r1());
	dsa_signature_init(&s);
	if (ecc_scalar_set(&scalar, d))
		ecdsa_sign(&scalar, NULL, random_bytes, sizeof(digest), digest, &s);
	else
		rc = mesh_fail(err, MESH_E_TLS, "the private key is out of range");
	nettle_mpz_get_str_256(HALF, signature, s.r);
	nettle_mpz_get_str_256(HALF, signature + HALF, s.s);
	mesh_wipe(secret, sizeof(secret));
	mesh_wipe(scalar.p, HALF);
	mesh_wipe(mpz_limbs_modify(d, 1), mpz_size(d) * sizeof(mp_limb_t));
	dsa_signature_clear(&s);
	ecc_scalar_clear(&scalar);
	mpz_clear(d);
	return rc;
}

/* An integer of DER has no leading zero, unless its highest bit is set. */
static size_t put_integer(const uint8_t *p, uint8_t *out)
{
	size_t n = HALF;
	while (n > 1 && !*p)
		p++, n--;
	size_t pad = *p >> 7;
	out[0] = 0x02;
	out[1] = (uint8_t)(pad + n);
	out[2] = 0;
	memcpy(out + 2 + pad, p, n);
	return 2 + pad + n;
}

size_t ecdsa_to_der(const uint8_t signature[ECDSA_BYTES], uint8_t der[ECDSA_DER_MAX])
{
	size_t n = 2 + put_integer(signature, der + 2);
	n += put_integer(signature + HALF, der + n);
	der[0] = 0x30;
	der[1] = (uint8_t)(n - 2);
	return n;
}

void ecdsa_to_spki(const uint8_t point[ECDSA_BYTES], uint8_t spki[ECDSA_SPKI_BYTES])
{
	static const char head[] = "\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01"
				   "\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00\x04";
	static_assert(sizeof(head) - 1 + ECDSA_BYTES == ECDSA_SPKI_BYTES, "the point ends the key");
	memcpy(mempcpy(spki, head, sizeof(head) - 1), point, ECDSA_BYTES);
}
