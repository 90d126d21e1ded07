/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes the keys, certificates and signing requests of the front door. Its root is never the one that signs
 *         nodes and users (control/net/ca.h), because every worker has the keys of its certificates.
 * Format: PEM, with keys of the curve P-256. A certificate is followed by its key.
 * Owner:  the caller frees the results with authority_wipe.
 * Units:  times ns since 1970.
 */
#pragma once

#include "base/core/schema.h"

/* Makes a root for 20 years, whose name has the cluster's id. */
[[nodiscard]] int authority_make(const char *cluster, int64_t now, struct bytes *out, struct mesh_err *err);
/* Returns the root's certificate without its key, or NULL if authority is damaged. The caller frees it. */
char *authority_root(const struct bytes *authority);
/* Makes a key, and a server certificate for it. */
[[nodiscard]] int authority_sign(const struct bytes *authority, const char *host, int64_t not_before, int64_t not_after,
                                 struct bytes *out, struct mesh_err *err);
/* Frees the tables that authority_sign keeps. With them a signature takes 0.25 ms, and making them 8 ms. */
void authority_trim(void);

/* Makes a key, and a request to another authority to sign it for the host. */
[[nodiscard]] int authority_request(const char *host, struct bytes *key, struct bytes *request, struct mesh_err *err);
/* Makes the key of a new ACME account, and its thumbprint (RFC 7638), which the caller frees. */
[[nodiscard]] int authority_account(struct bytes *key, char **thumbprint, struct mesh_err *err);

void authority_wipe(struct bytes *b);
