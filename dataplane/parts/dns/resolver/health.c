/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Remembers which upstream servers answer. They keep their order, because only the first may know private names. A slow answer
 * says nothing about a server, so only a refusal or an unanswered probe takes its turn away.
 */
#include "dataplane/parts/dns/resolver/internal.h"

#define PROBE_EVERY_NS NS_PER_SEC

struct dns_server_tally *dns_health(struct resolver *s, const struct dns_servers *all, unsigned server, int64_t now)
{
	return dns_server_tally(&s->shared->tallies, all->keys[server], now);
}

int dns_health_next_up(const struct resolver *s, const struct dns_servers *all, unsigned asked)
{
	for (unsigned i = 0; i < all->n; i++)
		if (!(asked >> i & 1) && !dns_server_tally_get(&s->shared->tallies, all->keys[i]).down_since)
			return (int)i;
	return -1;
}

unsigned dns_health_choose(const struct resolver *s, const struct dns_servers *all, unsigned asked)
{
	int up = dns_health_next_up(s, all, asked);
	return up >= 0 ? (unsigned)up : (unsigned)__builtin_ctz(~asked) % (unsigned)all->n;
}

uint64_t dns_health_scope(const struct resolver *s, const struct dns_servers *all)
{
	return all->scope ^ (uint64_t)dns_health_choose(s, all, 0) << 62;
}

void dns_health_answered(struct resolver *s, const struct fwd *f, int64_t now)
{
	struct dns_server_tally *h = dns_health(s, &f->servers, f->server, now);
	bool late = now - f->sent_at >= LATE_NS;

	h->answers += !f->is_probe;
	h->answered_at = now;
	h->down_since = 0;
	if (f->is_probe || !late)
		h->is_far = late;
}

bool dns_health_claim_probe(struct dns_server_tally *h, int64_t now)
{
	if (h->probed_at > h->answered_at && now - h->probed_at < PROBE_EVERY_NS)
		return false;

	h->probed_at = now;
	return true;
}
