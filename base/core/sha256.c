/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/sha256.h"

#include <nettle/hmac.h>
#include <nettle/sha2.h>
#include <string.h>

void sha256_hmac(const void *key, size_t key_bytes, const void *p, size_t n, uint8_t out[SHA256_BYTES])
{
	struct hmac_sha256_ctx hmac;
	hmac_sha256_set_key(&hmac, key_bytes, key);
	hmac_sha256_update(&hmac, n, p);
	hmac_sha256_digest(&hmac, SHA256_BYTES, out);
}

void sha256_text(const void *p, size_t n, char out[72])
{
	static const char digits[] = "0123456789abcdef";
	uint8_t sum[SHA256_DIGEST_SIZE];
	struct sha256_ctx sha;
	sha256_init(&sha);
	sha256_update(&sha, n, p);
	sha256_digest(&sha, sizeof(sum), sum);
	strcpy(out, "sha256:");
	for (size_t i = 0; i < sizeof(sum); i++) {
		out[7 + 2 * i] = digits[sum[i] >> 4];
		out[8 + 2 * i] = digits[sum[i] & 15];
	}
	out[71] = '\0';
}
