/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/chain.h"

#include <sys/param.h>

#include "base/core/mem.h"

static bool is_of_end(const struct dns_chain *c, const struct dns_record *r)
{
	return !r->additional && streq(r->owner, c->names.v[c->names.n - 1]);
}

/* The records may be in any order. */
static bool add_next_name(struct dns_chain *c, struct dns_records all)
{
	for (struct dns_record r; dns_next_record(&all, &r);)
		if (r.type == DNS_CNAME && is_of_end(c, &r)) {
			strs_add(&c->names, r.target);
			c->ttl = MAX(c->ttl, r.ttl);
			return true;
		}
	return false;
}

struct dns_chain dns_chain_of(const uint8_t *msg, size_t n, const struct dns_query *q)
{
	struct dns_records all = dns_records_of(msg, n, q);
	struct dns_chain c = { .is_record = q->is_record };

	/* All names with odd bytes have the empty text, so such a name cannot be followed. */
	strs_add(&c.names, q->name);
	do {
		if (!*c.names.v[c.names.n - 1] || c.names.n > DNS_CHAIN_MAX + 1)
			return c;
	} while (add_next_name(&c, all));

	for (struct dns_record r; dns_next_record(&all, &r);) {
		bool is_address = r.type == DNS_A || r.type == DNS_AAAA;
		if (is_address && (is_of_end(&c, &r) || (r.additional && strs_has(&c.servers, r.owner))))
			vec_push(&c.addrs, r.addr);

		if (r.type == DNS_SRV && is_of_end(&c, &r) && *r.target && c.servers.n < DNS_SERVERS_MAX) {
			strs_add_once(&c.servers, r.target);
			c.ttl = MAX(c.ttl, r.ttl);
		}
	}
	return c;
}

void dns_chain_fini(struct dns_chain *c)
{
	strs_clear(&c->names);
	strs_clear(&c->servers);
	vec_fini(&c->addrs);
}
