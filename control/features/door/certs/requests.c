/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/requests.h"

#include "base/spec/routes/route.h"
#include "base/text/url.h"
#include "control/features/door/certs/cover.h"
#include "control/features/door/certs/dns.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/x509/bundle.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/secret.h"

#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define TEXT_MAX 400
#define ROOT_MAX 100000

#define INVALID(err, ...) mesh_fail(err, MESH_E_INVALID, __VA_ARGS__)

/* ---- settings ---- */

static bool consists_of(const char *text, const char *allowed)
{
	return *text && strlen(text) <= TEXT_MAX && !text[strspn(text, allowed)];
}

static bool is_directory(const char *url)
{
	const char *rest = url_after(url, "https");
	return rest && !strchr(":/", *rest) && consists_of(url, ALNUM "-._~:/[]%?=&+");
}

static bool is_email(const char *text)
{
	const char *at = strchr(text, '@');
	return at && at != text && consists_of(text, ALNUM "-._+'@") && consists_of(at + 1, ALNUM "-.");
}

static int check_settings(const struct md_acme_settings *s, struct mesh_err *err)
{
	/* The message does not quote the directory, which may have a password. */
	if (s->directory && !streq(s->directory, MD_ACME_OFF) && !is_directory(s->directory))
		return INVALID(err, "the directory must be off, or a URL without a user such as "
		                    "https://ca.example.com/acme/directory");
	if (s->email && !is_email(s->email))
		return INVALID(err, "'%.100s' is no e-mail address", s->email);

	if ((s->eab_id && !s->eab_key) || (s->eab_key && !s->eab_id))
		return INVALID(err, "an external account binding needs both its key id and its key");
	if (s->eab_id && (!consists_of(s->eab_id, ALNUM "-._") || !consists_of(s->eab_key, ALNUM "-_=")))
		return INVALID(err,
		               "the key id of an external account binding has letters, digits and -._, and its key "
		               "is in base64url");

	if (s->root && strlen(s->root) > ROOT_MAX)
		return INVALID(err, "the trusted root has more than %d bytes", ROOT_MAX);
	return 0;
}

static char *dup_or_null(const char *text)
{
	return text && *text ? xstrdup(text) : NULL;
}

static int tidy_settings(const struct md_acme_settings *old, const struct md_acme_settings *given,
                         struct md_acme_settings *out, struct mesh_err *err)
{
	*out = (struct md_acme_settings){ .directory = dup_or_null(given->directory),
		                          .email = dup_or_null(given->email),
		                          .root = dup_or_null(given->root),
		                          .eab_id = dup_or_null(given->eab_id),
		                          .eab_key = dup_or_null(given->eab_key),
		                          .dns_provider = dup_or_null(given->dns_provider),
		                          .dns_secret = dup_or_null(given->dns_secret),
		                          .dns_wait_s = given->dns_wait_s };
	for (size_t i = 0; i < given->dns_domains.n; i++)
		if (given->dns_domains.v[i] && *given->dns_domains.v[i])
			strs_add_once(&out->dns_domains, given->dns_domains.v[i]);
	if (out->eab_id && !out->eab_key && streq(out->eab_id, old->eab_id))
		out->eab_key = xstrdup(old->eab_key);

	int rc = check_settings(out, err);
	if (rc || !out->root)
		return rc;

	CLEAN_FREE char *text = TAKE(out->root);
	rc = bundle_read_roots(text, &out->root, err);
	return rc ? mesh_wrap(err, rc, "the trusted root") : 0;
}

static struct md_certificate *edit_certificate(struct store_tx *tx, const struct md_secret *secret)
{
	struct md_secret *edited = store_tx_edit(tx, STORE_SECRET, secret->meta.id);
	return edited->certificate;
}

static void end_pause(struct md_certificate *c)
{
	c->attempts = c->ordering ? 1 : 0;
	c->retry_at = 0;
	str_set(&c->error, NULL);
}

int certs_configure(struct store_tx *tx, const struct md_acme_settings *given, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	const struct md_acme_settings *old = certs_settings(s);
	SCH_LOCAL(md_acme_settings, next);

	int rc = tidy_settings(old, given, &next, err);
	if (rc)
		return rc;
	rc = dns01_check(s, &next, err);
	if (rc)
		return rc;
	if (sch_equal(&md_acme_settings_schema, old, &next))
		return 0;

	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, store_cluster(s)->meta.id);
	sch_free(&md_acme_settings_schema, c->acme);
	c->acme = sch_empty(&md_acme_settings_schema, &next) ? NULL : sch_dup(&md_acme_settings_schema, &next);

	STORE_EACH(s, STORE_SECRET, struct md_secret, secret)
		if (secret->certificate && secret->certificate->attempts)
			end_pause(edit_certificate(tx, secret));
	return 0;
}

/* ---- certificates ---- */

int certs_renew(struct store_tx *tx, const char *host, struct mesh_err *err)
{
	const struct md_secret *secret = certs_of(store_tx_base(tx), host);
	if (!secret || secret->certificate->unused)
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "no route has a certificate for %.253s (meshctl certificate ls)", host);
	if (secret->certificate->wanted == MD_CERT_SECRET)
		return INVALID(err,
		               "the certificate of %s is your own: create a secret with the new one, and name that in "
		               "the label " MD_LABEL_HTTP_CERTIFICATE,
		               host);
	if (cover_spares_order(store_tx_base(tx), secret->certificate) > store_tx_now(tx))
		return INVALID(err, "%s is served with the certificate of %s: renew that one", host,
		               secret->certificate->cover);
	if (secret->certificate->ordering)
		return 0;

	struct md_certificate *c = edit_certificate(tx, secret);
	end_pause(c);

	/* The renewal gets a time in the past, because the leader's clock may be behind this one. */
	if (c->source == c->wanted || c->wanted == MD_CERT_CLUSTER)
		c->renew_at = c->not_before;
	return 0;
}

int certs_rotate(struct store_tx *tx, struct mesh_err *err)
{
	const struct md_secret *root = store_by_name(store_tx_base(tx), STORE_SECRET, MD_SECRET_AUTHORITY);
	if (!root)
		return mesh_fail(err, MESH_E_NOT_FOUND, CERTS_NO_AUTHORITY);

	store_tx_delete(tx, STORE_SECRET, root->meta.id);
	return 0;
}

/* Does the name of c need the secret as its authority, its cover or its ACME account? */
static bool depends_on(const struct md_certificate *c, const struct md_secret *secret)
{
	if (streq(c->origin, secret->meta.id))
		return true;
	if (secret->certificate && streq(c->cover, secret->certificate->host))
		return true;
	return secret->account && c->wanted == MD_CERT_ACME;
}

static const char *replacing_command(const struct md_secret *secret)
{
	if (secret->certificate)
		return "renew";
	if (secret->account)
		return "configure --directory off, and remove it then";
	return "root --rotate";
}

int certs_check_removal(const struct store *s, const struct md_secret *secret, struct mesh_err *err)
{
	if (streq(secret->spec.name, certs_settings(s)->dns_secret))
		return mesh_fail(err, MESH_E_IN_USE,
		                 "secret '%s' is in use for DNS challenges; to replace it: meshctl certificate "
		                 "configure --dns-secret OTHER",
		                 secret->spec.name);
	if (!md_secret_managed(secret))
		return 0;

	STORE_EACH(s, STORE_SECRET, struct md_secret, other) {
		const struct md_certificate *c = other->certificate;
		if (!c || c->unused)
			continue;
		if (other == secret || depends_on(c, secret))
			return mesh_fail(err, MESH_E_IN_USE,
			                 "secret '%s' is in use by the route %s; to replace it: meshctl certificate %s",
			                 secret->spec.name, c->host, replacing_command(secret));
	}
	return 0;
}
