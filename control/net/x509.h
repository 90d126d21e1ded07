/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads certificates (a small bounded DER parser, pure), and verifies that this cluster's CA issued them
 *         (wolfSSL). Internal to control/net.
 * Owner:  struct x509_info borrows from the DER bytes.
 * Errors: MESH_E_CORRUPT: not a certificate; MESH_E_TLS: refused, with a reason for the operator.
 * Units:  times ns since 1970.
 */
#pragma once

#include "base/core/err.h"
#include "base/core/schema.h"
#include "control/net/net.h"

#define X509_MAX_BYTES 8192

struct x509_span {
	const uint8_t *p;
	size_t n;
};
struct x509_info {
	struct x509_span issuer, subject, spki; /* each with its DER header */
	struct x509_span algorithm;             /* of the signature: the content of its object identifier */
	struct x509_span body, signature;       /* what the issuer has signed, and the content of its signature */
	struct x509_span rest;                  /* what follows spki: the extensions */
	char cn[65], o[65], ou[65];             /* of the subject; empty when absent */
	int64_t not_before, not_after;
};

/* Extra bytes after the certificate are an error. */
[[nodiscard]] int x509_parse(const void *der, size_t n, struct x509_info *out, struct mesh_err *err);
/* The same for a certificate of any authority: its subject may be anything, and cn, o and ou stay empty. */
[[nodiscard]] int x509_parse_foreign(const void *der, size_t n, struct x509_info *out, struct mesh_err *err);
/* Appends the DNS names among the alternative names, in lower case. Names with unusual characters are left out. */
void x509_dns_names(const struct x509_info *info, struct str_list *out);
/* Makes a certificate of a body that an issuer has signed, and of that signature. */
void x509_assemble(struct x509_span body, struct x509_span signature, struct buf *out);
/* Length of the first DER element, 0 if it is incomplete. */
size_t x509_first(const void *p, size_t n);

/* The trusted roots. root: one certificate, or several in a row while the root is rotated. */
struct x509_trust;
[[nodiscard]] int x509_trust_new(const struct bytes *root, struct x509_trust **out, struct mesh_err *err);
void x509_trust_free(struct x509_trust *t);
enum x509_verdict { X509_TRUSTED, X509_EXPIRED, X509_EARLY, X509_FOREIGN };
/* X509_EXPIRED and X509_EARLY are returned only for a valid signature. */
enum x509_verdict x509_trust_check(const struct x509_trust *t, const void *der, size_t n);

/*
 * Verifies a certificate of a node of this cluster, valid now, and fills out->cluster, node, manager, not_after.
 * cluster: this cluster's id; "" while joining, when only the root is known.
 */
[[nodiscard]] int x509_check_node(const struct x509_trust *t, const void *der, size_t n, const char *cluster,
                                  int64_t now_ns, struct net_peer *out, struct mesh_err *err);
/* The same for this node's own certificate from disk, which may have expired. */
[[nodiscard]] int x509_check_own(const struct x509_trust *t, const void *der, size_t n, struct net_peer *out,
                                 struct mesh_err *err);
/* Checks only that the subject is a node of the cluster. */
[[nodiscard]] int x509_check_subject(const struct x509_info *info, const char *cluster, struct net_peer *out,
                                     struct mesh_err *err);
/* The error for a certificate that no trusted root has signed. theirs: the cluster that it names, which may be any text. */
[[nodiscard]] int x509_foreign(const char *theirs, const char *cluster, struct mesh_err *err);
