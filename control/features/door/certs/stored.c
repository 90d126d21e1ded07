/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/stored.h"

#include "base/os/clock.h"
#include "control/features/door/x509/authority.h"
#include "control/model/objects/cluster.h"

#define LETS_ENCRYPT "https://acme-v02.api.letsencrypt.org/directory"
#define SOON_NS (14 * 86400 * NS_PER_SEC)

static const char *const state_texts[] = { "none",           "valid",    "pending", "failed",
	                                   "renewal failed", "expiring", "expired", "unused" };
static_assert(ARRAY_SIZE(state_texts) == CERTS_STATE_MAX, "one text a state");
const struct sch_enum certs_state_names = { state_texts, ARRAY_SIZE(state_texts) };

const struct md_secret *certs_of(const struct store *s, const char *host)
{
	CLEAN_FREE char *name = xasprintf(MD_SECRET_CERTIFICATE "%s", host);
	const struct md_secret *secret = store_by_name(s, STORE_SECRET, name);
	return secret && secret->certificate ? secret : NULL;
}

const struct md_secret *certs_presented(const struct store *s, const struct md_secret *secret)
{
	const struct md_secret *cover = secret->certificate->cover ? certs_of(s, secret->certificate->cover) : NULL;
	return cover ? cover : secret;
}

const struct md_acme_account *certs_account(const struct store *s)
{
	const struct md_secret *secret = store_by_name(s, STORE_SECRET, MD_SECRET_ACCOUNT);
	return secret ? secret->account : NULL;
}

const char *certs_thumbprint(const struct store *s)
{
	const struct md_acme_account *account = certs_account(s);
	return account ? account->thumbprint : NULL;
}

char *certs_root(const struct store *s)
{
	const struct md_secret *secret = store_by_name(s, STORE_SECRET, MD_SECRET_AUTHORITY);
	return secret ? authority_root(&secret->spec.data) : NULL;
}

const struct md_acme_settings *certs_settings(const struct store *s)
{
	static const struct md_acme_settings defaults;
	const struct md_cluster *c = store_cluster(s);
	return c && c->acme ? c->acme : &defaults;
}

const char *certs_directory(const struct store *s, bool public_acme)
{
	const char *set = certs_settings(s)->directory;
	if (set)
		return streq(set, MD_ACME_OFF) ? NULL : set;
	return public_acme ? LETS_ENCRYPT : NULL;
}

/* Is the certificate within its last two weeks, and within the last third of its life? */
static bool ends_soon(const struct md_certificate *c, int64_t now)
{
	int64_t third = c->not_after / 3 - c->not_before / 3;
	return now >= c->not_after - (third < SOON_NS ? third : SOON_NS);
}

enum certs_state certs_state_of(const struct md_secret *secret, int64_t now)
{
	const struct md_certificate *c = secret ? secret->certificate : NULL;
	if (!c || !secret->spec.data.n)
		return CERTS_NONE;
	if (c->unused)
		return CERTS_UNUSED;
	if (certs_is_covered(c))
		return CERTS_VALID;
	if (now > c->not_after)
		return CERTS_EXPIRED;
	if (certs_stands_in(c))
		return c->error ? CERTS_FAILED : CERTS_PENDING;
	if (c->error)
		return CERTS_RENEWING;
	return c->source == MD_CERT_SECRET && ends_soon(c, now) ? CERTS_EXPIRING : CERTS_VALID;
}
