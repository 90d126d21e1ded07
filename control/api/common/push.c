/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/push.h"

#include "base/core/sha256.h"
#include "base/os/io.h"
#include "control/api/common/handler.h"

#define PREFIX "sha256="

char *push_signature(const char *secret, const void *p, size_t n)
{
	uint8_t sum[SHA256_BYTES];
	char hex[2 * SHA256_BYTES + 1];
	sha256_hmac(secret, strlen(secret), n ? p : "", n, sum);
	return xasprintf(PREFIX "%s", hex_format(sum, sizeof(sum), hex));
}

/* The sender cannot predict either HMAC, so the place of their first difference tells it nothing. */
static bool same(const char *secret, const char *given, const char *right)
{
	if (!given)
		return false;
	CLEAN_FREE char *a = push_signature(secret, given, strlen(given)),
			*b = push_signature(secret, right, strlen(right));
	return streq(a, b);
}

bool push_is_signed(const char *secret, const struct push_proof *proof, const struct buf *body)
{
	char digest[72];
	if (!secret || !*secret)
		return false;
	CLEAN_FREE char *right = push_signature(secret, body->data, body->len);
	sha256_text(secret, strlen(secret), digest);
	return same(secret, proof->github, right) || same(secret, proof->gitea, right + strlen(PREFIX)) ||
	       same(secret, proof->gitlab, digest);
}

unsigned push_report(struct api *a, const char *stack, const struct push_proof *proof, const struct buf *body,
                     const char **why)
{
	*why = NULL;
	if (!a->ops->webhook_secret || !push_is_signed(a->ops->webhook_secret(a->arg, stack), proof, body)) {
		*why = "the signature is wrong, or no stack of this name takes webhooks";
		return 403;
	}
	if (!a->ops->pushed(a->arg, stack)) {
		*why = "this node reaches no leader; the next poll finds the push";
		return 503;
	}
	return 202;
}
