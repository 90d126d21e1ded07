/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the store says about certificates: for nodes, and for users. Results are borrowed unless said otherwise. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/certificate.h"

#define CERTS_NO_AUTHORITY                                                                                             \
	"the cluster has no authority yet: it gets one with the first service that has the label mesh.http.host"

/* Returns the secret with the certificate of a route's host, or NULL. */
const struct md_secret *certs_of(const struct store *s, const char *host);
/* Returns the secret whose data clients get for the name of this one: its cover, or itself. */
const struct md_secret *certs_presented(const struct store *s, const struct md_secret *secret);
/* Returns NULL if there is no ACME account. */
const struct md_acme_account *certs_account(const struct store *s);
/* Returns the thumbprint with which the proxies answer challenges, or NULL if there is no ACME account. */
const char *certs_thumbprint(const struct store *s);
/* Returns the certificate of the cluster's authority as PEM, or NULL if there is none yet. The caller frees it. */
char *certs_root(const struct store *s);
/* Returns the defaults if nothing is configured. */
const struct md_acme_settings *certs_settings(const struct store *s);
/* Returns the URL of the ACME directory, or NULL if ACME is off. With public_acme, Let's Encrypt is the default. */
const char *certs_directory(const struct store *s, bool public_acme);

/* Is the name served with the certificate of another name, without waiting for one of its own? */
static inline bool certs_is_covered(const struct md_certificate *c)
{
	return c->cover && !c->error && !c->ordering && c->wanted != MD_CERT_SECRET;
}

/* Does the certificate only serve until the wanted one comes from ACME or from the user? */
static inline bool certs_stands_in(const struct md_certificate *c)
{
	return c->source != c->wanted && c->wanted != MD_CERT_CLUSTER && !certs_is_covered(c);
}

enum certs_state {
	CERTS_NONE,     /* There is no certificate. */
	CERTS_VALID,    /* The certificate is the wanted one. */
	CERTS_PENDING,  /* Another certificate stands in, and nothing has failed yet. */
	CERTS_FAILED,   /* Another certificate stands in, because the wanted one could not be obtained. */
	CERTS_RENEWING, /* The certificate is valid, but its renewal has failed. */
	CERTS_EXPIRING, /* A certificate that a user has supplied expires soon. */
	CERTS_EXPIRED,
	CERTS_UNUSED, /* No route has the name. */
	CERTS_STATE_MAX
};
extern const struct sch_enum certs_state_names;
enum certs_state certs_state_of(const struct md_secret *secret, int64_t now);
