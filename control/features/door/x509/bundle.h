/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads a server's certificate, chain and private key from PEM text of users and of ACME servers. It refuses what
 *         the proxy's TLS library would refuse, and writes the rest anew, so that nothing else of the text reaches it.
 * Owner:  bundle_fini frees and wipes a bundle, also after a failure.
 * Errors: MESH_E_INVALID; the text says what is wrong with "it", and never quotes the input.
 */
#pragma once

#include "base/core/schema.h"

struct bundle {
	struct bytes pem;              /* This holds the certificate, its issuers without a root, and the key. */
	struct str_list names;         /* These are the certificate's DNS names, in lower case. */
	int64_t not_before, not_after; /* The certificate is valid between these times, in ns since 1970. */
};

/* The blocks may be in any order, with other text between them. Dates and trust are not checked. */
[[nodiscard]] int bundle_read(const void *text, size_t n, struct bundle *out, struct mesh_err *err);
void bundle_fini(struct bundle *b);

/* Checks that the text has at least one certificate and no key, and returns only the certificates. The caller frees. */
[[nodiscard]] int bundle_read_roots(const char *text, char **out, struct mesh_err *err);
/* Fails if no chain can end at any of these certificates at that time, in ns since 1970. */
[[nodiscard]] int bundle_check_roots(const char *text, int64_t now, struct mesh_err *err);
