/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/cover.h"

#include "base/os/clock.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/certs/wishes.h"

#define HANDOVER (60 * NS_PER_SEC)

int64_t trust_end(const struct md_certificate *c)
{
	return c->not_after - HANDOVER;
}

/* The staging servers of Let's Encrypt and Google have roots that no client knows. */
enum trust trust_of_directory(const char *url)
{
	if (url && (strstr(url, "//acme-staging") || strstr(url, ".test-api.pki.goog/")))
		return TRUST_STAGING;
	return TRUST_FULL;
}

enum trust trust_of(const struct md_certificate *c, int64_t now)
{
	if (now >= trust_end(c))
		return TRUST_NONE;
	if (c->source == MD_CERT_CLUSTER)
		return TRUST_CLUSTER;
	return c->source == MD_CERT_ACME ? trust_of_directory(c->origin) : TRUST_FULL;
}

/* a and b may be NULL. With equal trust, a certificate from ACME wins, because a user's may be self-signed. */
static const struct md_secret *better(const struct md_secret *a, const struct md_secret *b, int64_t now)
{
	if (!a || !b)
		return a ? a : b;

	const struct md_certificate *x = a->certificate;
	const struct md_certificate *y = b->certificate;
	if (trust_of(x, now) != trust_of(y, now))
		return trust_of(x, now) > trust_of(y, now) ? a : b;
	if (x->source != y->source)
		return x->source == MD_CERT_ACME ? a : b;
	return y->not_after > x->not_after ? b : a;
}

static void offer(struct map *best, const char *name, const struct md_secret *secret, int64_t now)
{
	map_put(best, name, (void *)better(map_get(best, name), secret, now));
}

static const struct md_secret *cover_of(const struct map *best, const struct md_certificate *c, const struct wish *wish,
                                        int64_t now)
{
	if (!best->count || !wish)
		return NULL;
	if (wish->by_label && wish->source == MD_CERT_CLUSTER)
		return NULL;

	CLEAN_FREE char *wildcard = xasprintf("*%s", c->host + strcspn(c->host, "."));
	const struct md_secret *by_wildcard = wildcard[1] ? map_get(best, wildcard) : NULL;
	const struct md_secret *other = better(map_get(best, c->host), by_wildcard, now);
	if (other && trust_of(other->certificate, now) > trust_of(c, now))
		return other;
	return NULL;
}

static void set_cover(struct store_tx *tx, const struct md_secret *secret, const struct md_secret *cover)
{
	const char *host = cover ? cover->certificate->host : NULL;
	uint64_t hash = cover ? hash64(cover->spec.data.p, cover->spec.data.n) : 0;
	if (streq(secret->certificate->cover, host) && secret->certificate->cover_hash == hash)
		return;

	struct md_secret *edited = store_tx_edit(tx, STORE_SECRET, secret->meta.id);
	str_set(&edited->certificate->cover, host);
	edited->certificate->cover_hash = hash;
}

int64_t cover_choose(struct store_tx *tx, const struct str_list *secrets, const struct map *wishes)
{
	CLEAN_MAP struct map best = { 0 }; /* This maps a DNS name to the secret with the best certificate for it. */
	int64_t now = store_tx_now(tx);
	int64_t next = INT64_MAX;

	for (size_t i = 0; i < secrets->n; i++) {
		const struct md_secret *secret = store_tx_get(tx, STORE_SECRET, secrets->v[i]);
		if (!secret || trust_of(secret->certificate, now) <= TRUST_CLUSTER)
			continue;

		const struct md_certificate *c = secret->certificate;
		offer(&best, c->host, secret, now);
		for (size_t k = 0; k < c->names.n; k++)
			offer(&best, c->names.v[k], secret, now);
		if (trust_end(c) < next)
			next = trust_end(c);
	}

	for (size_t i = 0; i < secrets->n; i++) {
		const struct md_secret *secret = store_tx_get(tx, STORE_SECRET, secrets->v[i]);
		const struct md_certificate *c = secret ? secret->certificate : NULL;
		if (c)
			set_cover(tx, secret, cover_of(&best, c, map_get(wishes, c->host), now));
	}
	return next;
}

/* A wildcard that has reached the last sixth of its life is failing to renew. */
int64_t cover_spares_order(const struct store *s, const struct md_certificate *c)
{
	const struct md_secret *secret = c->cover ? certs_of(s, c->cover) : NULL;
	const struct md_certificate *cover = secret ? secret->certificate : NULL;
	if (!cover || cover->unused || cover->source != MD_CERT_ACME || cover->wanted != MD_CERT_ACME)
		return 0;

	int64_t sixth = cover->not_after / 6 - cover->not_before / 6;
	return cover->not_after - sixth;
}
