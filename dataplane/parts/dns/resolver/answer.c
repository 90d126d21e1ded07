/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers one question from the zones, the records and the cache, or says that upstream resolvers have to be asked. */
#include "dataplane/parts/dns/resolver/internal.h"

#define TASK_FORWARDS_MAX 1024 /* of one task, so that one cannot starve the others */

static bool find_host(const struct task *t, const char *name, struct dns_found *found)
{
	const struct ip_addr *ip = map_get(&t->hosts, name);
	const char *parent = strchr(name, '.');
	if (!ip && parent) {
		CLEAN_FREE char *wildcard = xasprintf("*%s", parent);
		ip = map_get(&t->hosts, wildcard);
	}

	if (ip)
		*found = (struct dns_found){ .ips = ip, .n = 1, .is_domain = true };
	return ip != NULL;
}

size_t dns_pass_on(const uint8_t *question, const struct dns_query *q, uint8_t *msg, size_t n, size_t limit)
{
	if (q->exists && (msg[3] & 15) == DNS_NXDOMAIN)
		msg[3] &= 0xf0;
	n = dns_cut(q, msg, n, limit - (q->edns ? DNS_OPT_SIZE : 0));
	return dns_readdress(question, q, msg, n, limit);
}

size_t dns_pass_on_addresses(const uint8_t *question, const struct dns_query *q, const struct dns_query *asked,
                             uint8_t *msg, size_t n, size_t limit)
{
	CLEAN_CHAIN struct dns_chain chain = dns_chain_of(msg, n, asked);
	const struct dns_found found = { .ips = chain.addrs.data, .n = chain.addrs.len };
	return dns_build(question, q, msg[3] & 15, &found, 0, limit, msg);
}

/* Follows the records from the name of q. DNS_UNKNOWN: it has none, or they lead to the outside name q->target. */
static enum dns_outcome follow_records(const struct resolver *s, const struct task *t, struct dns_query *q,
                                       struct dns_found *found)
{
	const struct dns_table_record *r = dns_table_record(s->table, q->name, t->networks, t->n_networks);
	if (!r)
		return DNS_UNKNOWN;

	/* As for an alias, the other types of a name with a dot are the outside's. */
	if (!dns_asks_address(q) && q->type != DNS_ANY) {
		found->is_domain = strchr(q->name, '.') != NULL;
		return DNS_FOUND;
	}

	for (size_t i = 0; i < DP_RECORD_CHAIN_MAX; i++) {
		const char *target = r->target;
		if (!*target) {
			*found = (struct dns_found){ .ips = r->ips, .n = r->n };
			q->is_record = true;
			return DNS_FOUND;
		}
		if (dns_lookup_from(t->zones, t->n_zones, &t->service, target, found) == DNS_FOUND)
			return DNS_FOUND;

		r = dns_table_record(s->table, target, t->networks, t->n_networks);
		if (!r) {
			q->is_record = true;
			q->target = target;
			return DNS_UNKNOWN;
		}
	}
	return DNS_ABSENT;
}

static bool is_of_internet(const struct dns_query *q)
{
	return q->class == 1 || q->class == 255;
}

static enum dns_outcome look_up(const struct resolver *s, const struct task *t, struct dns_query *q,
                                struct dns_found *found)
{
	struct ip_addr ip;
	if (!is_of_internet(q))
		return DNS_UNKNOWN;
	if (q->type == DNS_PTR && dns_reverse_parse(q->name, &ip))
		return dns_lookup_ptr(t->zones, t->n_zones, &ip, found);
	if (t->hosts.count && find_host(t, q->name, found))
		return DNS_FOUND;

	const char *linked = t->links.count ? map_get(&t->links, q->name) : NULL;
	enum dns_outcome o = dns_lookup_from(t->zones, t->n_zones, &t->service, linked ? linked : q->name, found);
	return o == DNS_UNKNOWN && s->table ? follow_records(s, t, q, found) : o;
}

/* The daemon hears of each service once a second. */
static void wake(struct resolver *s, const service_id *service, int64_t now)
{
	int64_t *at = MAP_ENSURE(&s->woken, service->s, int64_t);
	if (*at && now - *at < NS_PER_SEC)
		return;
	*at = now;
	vec_push(&s->wakes, *service);
}

/* False: the task's service has got this answer in the same second, so its addresses are noted already. */
static bool mark_given(struct dns_given *given, const struct task *t, int64_t now)
{
	uint32_t now_s = (uint32_t)(now / NS_PER_SEC);
	if (given->at_s == now_s && ID_EQ(given->service, t->service))
		return false;

	*given = (struct dns_given){ t->service, now_s };
	return true;
}

/* Returns the length of the answer in out, or 0. asked is q, or the query for its target. */
static size_t answer_from_cache(struct resolver *s, const struct task *t, const uint8_t *msg, const struct dns_query *q,
                                const struct dns_query *asked, uint64_t scope, size_t limit, uint8_t *out, int64_t now)
{
	struct dns_given *given;
	size_t n = dns_cache_get(s->cache, asked, scope, now / NS_PER_SEC, out, &given);
	if (!n)
		return 0;

	dns_count(s, DNS_N_CACHED);
	dns_note_answer(s, t, q, out, FROM_UPSTREAM, now);
	if (q->target) {
		n = dns_pass_on_addresses(msg, q, asked, out, n, limit);
		dns_note_addresses(s, t, q, out, n, now);
		return n;
	}

	if (mark_given(given, t, now))
		dns_note_addresses(s, t, q, out, n, now);
	return dns_pass_on(msg, q, out, n, limit);
}

/* Answers from the cache, or has the question forwarded. V_DROP: neither is possible. */
static enum dns_verdict answer_from_outside(struct resolver *s, const struct task *t, const uint8_t *msg,
                                            const struct dns_query *q, size_t limit, uint8_t *out, size_t *out_len,
                                            int64_t now)
{
	uint8_t target_msg[DNS_ASK_MAX];
	struct dns_query target;
	if (q->target && !dns_query_of_target(q, &target, target_msg))
		return V_DROP;

	const struct dns_query *asked = q->target ? &target : q;
	const struct way way = dns_way_of(s, t, asked);
	*out_len = answer_from_cache(s, t, msg, q, asked, way.servers.scope, limit, out, now);
	if (*out_len)
		return t->holds ? V_HOLD : V_ANSWER;

	bool has_room = s->n_forwards < DNS_FORWARDS_MAX && t->n_forwards < TASK_FORWARDS_MAX;
	return way.servers.n && has_room ? V_FORWARD : V_DROP;
}

/* Returns the length of the answer in out, or 0 if the name is not that of a service's SRV records. */
static size_t answer_srv(struct resolver *s, const struct task *t, const uint8_t *msg, const struct dns_query *q,
                         size_t limit, uint8_t *out, int64_t now)
{
	CLEAN_VEC struct dns_srvs all = { 0 };
	struct dns_found service;
	enum dns_outcome o = dns_lookup_srv(t->zones, t->n_zones, &t->service, q->name, &service, &all);
	if (o == DNS_UNKNOWN)
		return 0;

	if (service.asleep)
		wake(s, service.asleep, now);
	size_t n = o == DNS_FOUND ? dns_build_srv(msg, q, &all, limit, out)
	                          : dns_build(msg, q, DNS_NXDOMAIN, NULL, 0, limit, out);
	dns_count(s, DNS_N_ANSWERED);
	dns_note_answer(s, t, q, out, FROM_ZONE, now);
	return n;
}

/*
 * A task on internal networks reaches only servers of its own. Without any it is told that an unknown name does not exist:
 * after a refusal, musl would wait for its whole timeout.
 */
static enum dns_outcome decide(struct resolver *s, const struct task *t, struct dns_query *q, struct dns_found *found,
                               int64_t now)
{
	enum dns_outcome o = look_up(s, t, q, found);
	if (found->asleep)
		wake(s, found->asleep, now);
	if (o == DNS_UNKNOWN && dns_asks_address(q) && dns_is_like_a_service(q->name))
		dns_unknown_note(&s->shared->unknown, t->id.s, q->name, now);

	q->exists = o == DNS_FOUND && found->is_domain && !dns_asks_address(q) && q->type != DNS_ANY;
	if (o != DNS_UNKNOWN && !q->exists)
		return o;
	if (t->own.n || !dns_only_internal(t))
		return DNS_UNKNOWN;
	return q->exists ? DNS_FOUND : DNS_ABSENT;
}

enum dns_verdict dns_handle(struct resolver *s, struct task *t, const uint8_t *msg, size_t n, struct dns_query *q,
                            size_t limit, bool tcp, uint8_t *out, size_t *out_len, int64_t now)
{
	struct dns_found found = { 0 };
	dns_count(s, DNS_N_QUERIES);
	int rcode = dns_query_parse(msg, n, q);
	if (rcode == DNS_DROP) {
		dns_count(s, DNS_N_DROPPED);
		return V_DROP;
	}
	if (!tcp)
		limit = q->udp_size;

	bool valid = rcode == DNS_NOERROR;
	if (q->type == DNS_SRV && valid && is_of_internet(q)) {
		*out_len = answer_srv(s, t, msg, q, limit, out, now);
		if (*out_len)
			return V_ANSWER;
	}

	enum dns_outcome o = valid ? decide(s, t, q, &found, now) : DNS_FOUND;
	if (o == DNS_UNKNOWN) {
		enum dns_verdict v = answer_from_outside(s, t, msg, q, limit, out, out_len, now);
		if (v != V_DROP)
			return v;
		dns_count(s, DNS_N_FAILED);
		rcode = DNS_SERVFAIL;
	}
	if (o == DNS_ABSENT)
		rcode = DNS_NXDOMAIN;

	dns_count(s, DNS_N_ANSWERED);
	*out_len = dns_build(msg, q, rcode, &found, s->rot++, limit, out);
	if (valid)
		dns_note_answer(s, t, q, out, FROM_ZONE, now);
	if (!q->is_record)
		return V_ANSWER;

	dns_note_addresses(s, t, q, out, *out_len, now);
	return t->holds ? V_HOLD : V_ANSWER;
}
