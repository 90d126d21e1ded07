/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An upstream server's answer to the question inside it: checked, cached, and sent on. Then the same bytes as a
 * resolv.conf.
 */
#include <stdint.h>
#include <stdlib.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/cache.h"
#include "dataplane/parts/dns/upstream.h"
#include "dataplane/parts/dns/chain.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

/* Builds the query that belongs to a message's question. */
static int question_of(const uint8_t *p, size_t n, struct dns_query *q)
{
	if (n < 12 || n > DNS_TCP_MAX)
		return DNS_DROP;
	uint8_t *copy = malloc(n);
	memcpy(copy, p, n);
	copy[2] &= 0x07;
	memset(copy + 6, 0, 6);
	int rc = dns_query_parse(copy, n, q);
	free(copy);
	return rc;
}

/* A record with an address has 15 bytes at least. */
static void walk_chain(const uint8_t *p, size_t n, const struct dns_query *q)
{
	CLEAN_CHAIN struct dns_chain c = dns_chain_of(p, n, q);
	if (c.addrs.len * 15 > n || c.servers.n > DNS_SERVERS_MAX)
		abort();
	for (size_t i = 0; i < c.names.n; i++)
		if (strlen(c.names.v[i]) > DNS_WIRE_MAX)
			abort();
}

static void try_cut(const uint8_t *p, size_t n, const struct dns_query *q)
{
	CLEAN_FREE uint8_t *copy = xmemdup(p, n);
	if (dns_cut(q, copy, n, DNS_UDP_MIN) > DNS_UDP_MIN)
		abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static struct dns_cache *cache;
	static int64_t now = 1;
	struct dns_query q;
	struct dns_response r;
	struct dns_upstreams u;
	uint8_t out[DNS_UDP_MAX];
	if (!cache)
		cache = dns_cache_new();
	char *text = xstrndup((const char *)p, n);
	dns_resolv_conf_parse(text, &u);
	free(text);
	if (question_of(p, n, &q) != DNS_NOERROR)
		return 0;
	walk_chain(p, n, &q);
	if (dns_response_parse(p, n, &q, &r) != 0)
		return 0;
	for (size_t i = 0; i < r.n_ttls; i++)
		if ((size_t)r.ttl_offs[i] + 4 > n)
			abort();
	if (r.len > n)
		abort();
	try_cut(p, r.len, &q);
	dns_cache_put(cache, &q, 0, p, r.len, &r, now);
	size_t got = dns_cache_get(cache, &q, 0, now, out, NULL);
	if (r.cacheable && r.len <= DNS_CACHED_MAX && got != r.len)
		abort();
	if (got && dns_readdress(p, &q, out, got, sizeof(out)) > sizeof(out))
		abort();
	now += 10;
	return 0;
}
