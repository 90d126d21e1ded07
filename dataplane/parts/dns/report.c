/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reads the resolver's tallies, and names their services and servers. */
#include <sys/param.h>

#include "base/os/clock.h"
#include "dataplane/parts/dns/server_int.h"

uint64_t dns_caller_key(const char *caller)
{
	return hash64(caller, strlen(caller)) | 1ull << 63;
}

uint64_t dns_server_key(const char *caller, const struct dns_upstream *u)
{
	CLEAN_FREE char *address = dns_upstream_text(u), *both = xasprintf("%s %s", caller, address);
	return dns_caller_key(both);
}

/* The resolver may have written any time. */
static int64_t age_of(int64_t at, int64_t now)
{
	return at > 0 ? MAX(now - at, 1) : 0;
}

static void put_servers(const struct dns_server *s, const char *caller, const struct dns_upstreams *all, int64_t now,
                        struct name_servers *out)
{
	for (const struct dns_upstream *u = all->v; u < all->v + all->n; u++) {
		const struct dns_server_tally t = dns_server_tally_get(&s->shared->tallies, dns_server_key(caller, u));
		*LIST_ADD(out) = (struct name_server){ dns_upstream_text(u), t.answers, t.losses,
			                               age_of(t.needed_at, now), age_of(t.down_since, now) };
	}
}

static char *text_of_key(const char *caller, const struct dns_upstreams *all, uint64_t key)
{
	for (const struct dns_upstream *u = all->v; u < all->v + all->n; u++)
		if (dns_server_key(caller, u) == key)
			return dns_upstream_text(u);
	return NULL;
}

static void put_caller(const struct dns_server *s, const char *caller, const struct dns_upstreams *own, int64_t now,
                       struct node_lookups *out)
{
	const struct dns_lookups_tally t = dns_lookups_tally_get(&s->shared->tallies, dns_caller_key(caller));
	if (!t.head.key)
		return;

	struct service_lookups *l = LIST_ADD(&out->services);
	*l = (struct service_lookups){ .id = xstrdup(caller),
		                       .cluster = t.n[LOOKUP_CLUSTER],
		                       .found = t.n[LOOKUP_FOUND],
		                       .unknown = t.n[LOOKUP_UNKNOWN],
		                       .failed = t.n[LOOKUP_FAILED] };
	put_servers(s, caller, own, now, &l->servers);

	/* Failures at a server that is no longer used are past. */
	if (t.failed_in_row)
		l->server = own->n ? text_of_key(caller, own, t.server) : text_of_key("", &s->host, t.server);
	if (!l->server)
		return;

	l->failed_in_row = t.failed_in_row;
	l->failing_ns = age_of(t.failing_since, now);
	l->failed_ns = age_of(t.failed_at, now);
	l->rcode = t.rcode & 15;
}

void dns_server_lookups(struct dns_server *s, struct node_lookups *out)
{
	int64_t now = clock_mono_ns();

	pthread_mutex_lock(&s->lock);
	put_servers(s, "", &s->host, now, &out->servers);
	MAP_FOREACH(&s->callers, e)
		put_caller(s, e->key, e->value, now, out);
	pthread_mutex_unlock(&s->lock);
}
