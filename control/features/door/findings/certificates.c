/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the certificates of a service's names. */
#include "base/spec/routes/route.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/findings/findings.h"
#include "control/model/objects/service.h"

#define NAMES_TOLD 3 /* At most so many names of one service get a warning or an error. */

static const struct remedy {
	const char *mend;
	bool order_again;
} remedies[] = {
	[CAUSE_OTHER] = { "fix that, and order again", true },
	[CAUSE_ACME_LIMIT] = { "wait: the next order comes when the server allows it" },
	[CAUSE_ACME_INTERRUPTED] = { "wait for the next order" },
	[CAUSE_DNS_NO_PROVIDER] = { "name a DNS provider (meshctl certificate configure --dns-provider NAME "
	                            "--dns-secret SECRET), bring your own "
	                            "certificate (label " MD_LABEL_HTTP_CERTIFICATE
	                            "), or choose the cluster's authority "
	                            "(label " MD_LABEL_HTTP_ISSUER "=cluster)" },
	[CAUSE_ACME_OFF] = { "name a directory (meshctl certificate configure --directory URL), or remove the "
	                     "label " MD_LABEL_HTTP_ISSUER },
	[CAUSE_ACME_STAGING] = { "name the server for production again (meshctl certificate configure --directory "
	                         "URL)" },
	[CAUSE_DNS_NO_SCRIPTS] = { "install the package acme.sh on every manager, and order again", true },
	[CAUSE_DNS_PROVIDER] = { "let user 65531 on the leader reach the provider, or correct the provider or its "
	                         "credentials (meshctl certificate configure --dns-provider NAME --dns-secret "
	                         "SECRET)" },
	[CAUSE_DNS_RECORD] = { "check that the record is set in the right zone, or give it more time (meshctl "
	                       "certificate configure "
	                       "--dns-wait DURATION); then order again",
	                       true },
	[CAUSE_ACME_NO_CLIENT] = { "install the package uacme on every manager, and order again", true },
	[CAUSE_ACME_TLS] = { "name the root of the ACME server's own certificate (meshctl certificate "
	                     "configure --root FILE)" },
	[CAUSE_ACME_UNREACHABLE] = { "let the leader reach the ACME server, also as user 65533, or correct its URL "
	                             "(meshctl certificate configure --directory URL)" },
	[CAUSE_ACME_CONTACT] = { "correct the account's contact (meshctl certificate configure --email ADDRESS)" },
	[CAUSE_ACME_BINDING] = { "name the binding that the authority has given you (meshctl "
	                         "certificate configure --eab-id ID --eab-key FILE)" },
	[CAUSE_ACME_CAA] = { "allow this authority in the CAA record of the name's domain, and order again", true },
	[CAUSE_ACME_NAME] = { "this server does not sign the name: bring your own certificate "
	                      "(label " MD_LABEL_HTTP_CERTIFICATE
	                      "), or choose the cluster's authority (label " MD_LABEL_HTTP_ISSUER "=cluster)" },
	[CAUSE_DNS_PROGRAM] = { "fix the program that sets the DNS records, and order again", true },
	[CAUSE_ACME_CHALLENGE] = { "the name must lead to this cluster, in A and in AAAA records, and port 80 must be "
	                           "open to the ACME server; "
	                           "then order again. If it is a private name, give the service the "
	                           "label " MD_LABEL_HTTP_ISSUER "=cluster",
	                           true },
};

static const struct remedy *remedy_of(const struct md_certificate *c)
{
	uint32_t cause = c->cause;
	if (cause < ARRAY_SIZE(remedies) && remedies[cause].mend)
		return &remedies[cause];
	return &remedies[CAUSE_OTHER];
}

static void tell_order(struct inquiry *q, struct finding *f, const struct md_certificate *c)
{
	if (c->ordering)
		finding_evidence(f, "order number %u is under way", c->attempts);
	else if (c->attempts && c->retry_at > q->now)
		finding_evidence(f, "orders so far: %u; the next one is in %s", c->attempts,
		                 why_span(q, c->retry_at - q->now));
	if (!c->error)
		return;

	const struct remedy *r = remedy_of(c);
	finding_mend(f, "%s", r->mend);
	if (r->order_again)
		finding_command(f, "meshctl certificate renew %s", why_quote(q, c->host));
}

static void tell_own(struct inquiry *q, struct finding *f)
{
	finding_mend(f, "create a secret with a new certificate and its key, and name it in the label");
	finding_command(f, "cat CHAIN.pem KEY.pem | meshctl secret create SECRET -");
	why_update(q, f, "--label-add " MD_LABEL_HTTP_CERTIFICATE "=SECRET");
}

static const char *stand_in(struct inquiry *q, const struct md_certificate *c)
{
	if (c->cover)
		return why_text(q, "that of %s", c->cover);
	if (c->source == MD_CERT_CLUSTER)
		return "one of the cluster's authority, of which browsers warn";
	return "the earlier one";
}

/* Adds a finding about the certificate. Returns NULL if all is well with it. */
static struct finding *finding_of(struct inquiry *q, const struct md_secret *secret)
{
	const struct md_certificate *c = secret->certificate;
	const char *error = c->error ? why_text(q, ": %s", c->error) : "";

	switch (certs_state_of(secret, q->now)) {
	case CERTS_NONE:
		return why_add(q, FINDING_ERROR, FOUND_CERTIFICATE, "%s has no certificate%s", c->host, error);
	case CERTS_EXPIRED:
		if (c->cover)
			return why_add(q, FINDING_WARNING, FOUND_CERTIFICATE,
			               "the certificate of %s has expired, so clients get %s%s", c->host,
			               stand_in(q, c), error);
		return why_add(q, FINDING_ERROR, FOUND_CERTIFICATE, "the certificate of %s expired %s ago%s", c->host,
		               why_span(q, q->now - c->not_after), error);
	case CERTS_PENDING:
		return why_add(q, FINDING_INFO, FOUND_CERTIFICATE,
		               "the certificate of %s is being ordered; until it comes, clients get %s", c->host,
		               stand_in(q, c));
	case CERTS_FAILED:
		return why_add(q, FINDING_WARNING, FOUND_CERTIFICATE,
		               "%s has not got its certificate, so clients get %s%s", c->host, stand_in(q, c), error);
	case CERTS_RENEWING:
		return why_add(q, FINDING_WARNING, FOUND_CERTIFICATE,
		               "the certificate of %s ends in %s, and its renewal has failed%s", c->host,
		               why_span(q, c->not_after - q->now), error);
	case CERTS_EXPIRING:
		return why_add(q, FINDING_WARNING, FOUND_CERTIFICATE, "your own certificate of %s ends in %s", c->host,
		               why_span(q, c->not_after - q->now));
	default:
		return NULL;
	}
}

/* Returns whether it has added a warning or an error. */
static bool assess_name(struct inquiry *q, const char *host)
{
	const struct md_secret *secret = certs_of(q->s, host);
	struct finding *f = secret ? finding_of(q, secret) : NULL;
	if (!f)
		return false;

	f->item = xstrdup(host);
	if (secret->certificate->wanted == MD_CERT_SECRET)
		tell_own(q, f);
	else
		tell_order(q, f, secret->certificate);
	return f->severity >= FINDING_WARNING;
}

void why_assess_certificates(struct inquiry *q)
{
	__attribute__((cleanup(md_http_fini))) struct md_http http = { 0 };
	if (md_http_parse(&q->service->spec.labels, &http, NULL))
		return;

	CLEAN_STRS struct str_list hosts = { 0 };
	MD_HTTP_EACH(&http, r) {
		if (!door_tls_ends_here(r->tls))
			continue;
		for (size_t i = 0; i < r->hosts.n; i++)
			strs_add_once(&hosts, r->hosts.v[i]);
	}

	size_t told = 0;
	for (size_t i = 0; i < hosts.n && told < NAMES_TOLD; i++)
		if (assess_name(q, hosts.v[i]))
			told++;
}
