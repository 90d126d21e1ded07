/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: checks the signature of a push's webhook, and tells the leader. Nothing of the body is parsed. */
#pragma once

#include "base/core/buf.h"

struct api;

/* From the headers of a request; each may be NULL. */
struct push_proof {
	const char *github; /* X-Hub-Signature-256 */
	const char *gitea;  /* X-Gitea-Signature */
	const char *gitlab; /* sha256_text of X-Gitlab-Token, which is the secret itself */
};

/* "sha256=" and the HMAC in hex. The caller frees it. */
char *push_signature(const char *secret, const void *p, size_t n);
/* Its time does not depend on how much of a proof is right. */
bool push_is_signed(const char *secret, const struct push_proof *proof, const struct buf *body);
/* Returns the HTTP status. *why: a constant without quotes that explains a refusal, or NULL. */
unsigned push_report(struct api *a, const char *stack, const struct push_proof *proof, const struct buf *body,
                     const char **why);
