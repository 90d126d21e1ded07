/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   functions of an identity for control/net only: TLS contexts, and the check of the other end's certificate.
 * Thread: the loop's; reference counts are not atomic.
 */
#pragma once

#include "control/net/ca.h"

struct WOLFSSL_CTX;
/* Created on first use, owned by the identity; NULL: wolfSSL does not accept certificate or key. */
struct WOLFSSL_CTX *net_identity_ctx(struct net_identity *id, bool server);
/* Verifies the other end's certificate and fills out from it. Without a root (net_identity_anonymous) accepts any. */
[[nodiscard]] int net_identity_check(const struct net_identity *id, const void *der, size_t n, int64_t now_ns,
                                     struct net_peer *out, struct mesh_err *err);
/* Incremented by each replacement. */
unsigned net_identity_generation(const struct net_identity *id);
/* Is the certificate from one of the trusted roots? Does not check its dates. */
bool net_identity_trusts(const struct net_identity *id, const struct bytes *cert);
const struct bytes *net_identity_cert(const struct net_identity *id);
const struct bytes *net_identity_key(const struct net_identity *id);
/* For tests: does not check that certificate and key match. */
struct net_identity *net_identity_unchecked(const struct bytes *root_cert, const struct bytes *cert,
                                            const struct bytes *key);
