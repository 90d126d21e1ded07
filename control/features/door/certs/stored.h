/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the store says about certificates: for nodes, and for users. Results are borrowed unless said otherwise. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/certificate.h"

#define CERTS_NO_AUTHORITY                                                                                             \
	"the cluster has no authority yet: it gets one with the first service that has the label mesh.http.host"

/* The secret with the certificate of a route's host, or NULL. */
const struct md_secret *certs_of(const struct store *s, const char *host);
/* The secret whose data clients get for the name of this one: its cover, or itself. */
const struct md_secret *certs_presented(const struct store *s, const struct md_secret *secret);
/* NULL: there is no ACME account. */
const struct md_acme_account *certs_account(const struct store *s);
/* With it the proxies answer challenges. NULL: there is no ACME account. */
const char *certs_thumbprint(const struct store *s);
/* The certificate of the cluster's authority, PEM, which the caller frees. NULL: there is none yet. */
char *certs_root(const struct store *s);
/* Never NULL. */
const struct md_acme_settings *certs_settings(const struct store *s);
/* The URL of the ACME directory; NULL: there is none. public_acme: as in struct certs_leader. */
const char *certs_directory(const struct store *s, bool public_acme);

/* Is it served with the certificate of another name, and waits for nothing? */
static inline bool certs_is_covered(const struct md_certificate *c)
{
	return c->cover && !c->error && !c->ordering && c->wanted != MD_CERT_SECRET;
}

/* Does it only serve until the wanted one comes? One from ACME that outlasts the setting does not. */
static inline bool certs_stands_in(const struct md_certificate *c)
{
	return c->source != c->wanted && c->wanted != MD_CERT_CLUSTER && !certs_is_covered(c);
}

enum certs_state {
	CERTS_NONE,     /* there is no certificate */
	CERTS_VALID,    /* it is the wanted one */
	CERTS_PENDING,  /* another one stands in, and nothing has failed yet */
	CERTS_FAILED,   /* another one stands in, because the wanted one could not be had */
	CERTS_RENEWING, /* it is valid, but its renewal has failed */
	CERTS_EXPIRING, /* that of a user ends soon */
	CERTS_EXPIRED,
	CERTS_UNUSED, /* no route has the name */
	CERTS_STATE_MAX
};
/* "none", "valid", "pending", "failed", "renewal failed", "expiring", "expired", "unused" */
extern const struct sch_enum certs_state_names;
enum certs_state certs_state_of(const struct md_secret *secret, int64_t now);
