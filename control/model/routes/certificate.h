/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the secrets in which the leader keeps the certificates of the front door (docs/guides/certificates.md). Their names have
 *        a colon, which those of users cannot have.
 * Units: times ns since 1970.
 */
#pragma once

#include "control/model/objects/secret.h"

#define MD_SECRET_CERTIFICATE "certificate:" /* and a host name: its chain and then its key, PEM */
#define MD_SECRET_AUTHORITY "authority:root" /* the root that signs names, and its key, PEM */
#define MD_SECRET_ACCOUNT "acme:account"     /* the key of the ACME account, PEM */

/* Where a certificate comes from: the cluster's authority, an ACME server, or a secret of a user. */
enum md_cert_source : int { MD_CERT_CLUSTER, MD_CERT_ACME, MD_CERT_SECRET, MD_CERT_SOURCE_MAX };
extern const struct sch_enum md_cert_source_names;

/* What is known about the certificate of one name. The secret's data is empty if none could be made. */
struct md_certificate {
	char *host;                 /* "shop.example.com", "*.example.com" */
	enum md_cert_source source; /* of the secret's data */
	enum md_cert_source wanted; /* while it differs, the data stands in */
	char *origin; /* the id of the authority's secret, the URL of the ACME directory, or the ids of the user's secrets */
	int64_t not_before, not_after;
	int64_t renew_at;      /* 0: the cluster does not renew it */
	uint32_t attempts;     /* orders that have begun since the last success */
	int64_t retry_at;      /* no order begins before */
	char *error;           /* why the last attempt failed */
	enum cause cause;      /* of error */
	bool ordering;         /* an order has begun, and its result is not stored yet */
	bool unused;           /* no route has the name, and no node gets the certificate */
	struct str_list names; /* all DNS names of a user's certificate */
	char *cover; /* the host of a better certificate that covers this one's, and is served instead; or NULL */
	uint64_t cover_hash; /* of that certificate's data, so that this secret changes with it */
};
struct md_acme_account {
	char *thumbprint;       /* of its key, RFC 7638 */
	int64_t paced_until;    /* each order moves it on; no order begins while it is far ahead */
	bool only_tokens;       /* the proxies answer only the challenges in tokens */
	struct str_list tokens; /* of the orders that run */
};
struct md_acme_settings {
	char *directory; /* a URL, or MD_ACME_OFF; NULL: the default */
	char *email;
	char *root;             /* PEM: who may sign the directory's own certificate; NULL: the machine's roots */
	char *eab_id, *eab_key; /* external account binding */
	char *dns_provider;     /* as acme.sh names it, without "dns_"; NULL: the leader's DNS program, if it has one */
	char *dns_secret;       /* the name of a secret with variables for either */
	struct str_list dns_domains; /* whose names are proven by DNS; none: all with a provider, else wildcards */
	uint32_t dns_wait_s;         /* after the provider has taken a record; 0: the default */
};
#define MD_ACME_OFF "off"
extern const struct schema md_certificate_schema, md_acme_account_schema, md_acme_settings_schema;

/* Does the leader keep this secret? Users cannot change it or give it to tasks. */
static inline bool md_secret_managed(const struct md_secret *s)
{
	return s->spec.name && strchr(s->spec.name, ':');
}
/* Do the proxies get this secret's data for its certificate->host? */
static inline bool md_certificate_served(const struct md_secret *s)
{
	return s->certificate && !s->certificate->unused && s->spec.data.n;
}
