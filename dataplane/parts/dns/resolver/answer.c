/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers one question from the zones and the cache, or says that upstream resolvers have to be asked. */
#include "dataplane/parts/dns/resolver/internal.h"

#define TASK_FORWARDS_MAX 1024 /* of one task, so that one cannot starve the others */

bool dns_only_internal(const struct task *t)
{
	if (t->internal)
		return true;

	for (size_t i = 0; i < t->n_zones; i++)
		if (!dns_zone_internal(t->zones[i]))
			return false;
	return t->n_zones > 0;
}

size_t dns_pass_on(const uint8_t *question, const struct dns_query *q, uint8_t *msg, size_t n, size_t limit)
{
	if (q->exists && (msg[3] & 15) == DNS_NXDOMAIN)
		msg[3] &= 0xf0;
	n = dns_cut(q, msg, n, limit - (q->edns ? DNS_OPT_SIZE : 0));
	return dns_readdress(question, q, msg, n, limit);
}

static enum dns_outcome look_up(const struct task *t, const struct dns_query *q, struct dns_found *found)
{
	struct ip_addr ip;
	*found = (struct dns_found){ 0 };
	if (q->class != 1 && q->class != 255)
		return DNS_UNKNOWN;
	if (q->type == DNS_PTR && dns_reverse_parse(q->name, &ip))
		return dns_lookup_ptr(t->zones, t->n_zones, &ip, found);
	const char *linked = map_get(&t->links, q->name);
	return dns_lookup_from(t->zones, t->n_zones, &t->service, linked ? linked : q->name, found);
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

/* Returns the length of the answer in out, or 0. */
static size_t answer_from_cache(struct resolver *s, const struct task *t, const struct dns_query *q, uint8_t *out,
                                int64_t now)
{
	struct dns_given *given;
	size_t n = dns_cache_get(s->cache, q, dns_servers_of(s, t)->scope, now / NS_PER_SEC, out, &given);
	if (!n)
		return 0;

	dns_count(s, DNS_N_CACHED);
	dns_note_answer(s, t, q, out, FROM_UPSTREAM, now);
	if (mark_given(given, t, now))
		dns_note_addresses(s, t, q, out, n, now);
	return n;
}

/*
 * A task on internal networks reaches only servers of its own. Without any it is told that an unknown name does not exist:
 * after a refusal, musl would wait for its whole timeout.
 */
static enum dns_outcome decide(struct resolver *s, const struct task *t, struct dns_query *q, struct dns_found *found,
                               int64_t now)
{
	enum dns_outcome o = look_up(t, q, found);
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
	enum dns_outcome o = valid ? decide(s, t, q, &found, now) : DNS_FOUND;
	if (o == DNS_UNKNOWN) {
		size_t cached = answer_from_cache(s, t, q, out, now);
		if (cached) {
			*out_len = dns_pass_on(msg, q, out, cached, limit);
			return t->holds ? V_HOLD : V_ANSWER;
		}
		if (dns_servers_of(s, t)->n && s->n_forwards < DNS_FORWARDS_MAX && t->n_forwards < TASK_FORWARDS_MAX)
			return V_FORWARD;
		dns_count(s, DNS_N_FAILED);
		rcode = DNS_SERVFAIL;
	}
	if (o == DNS_ABSENT)
		rcode = DNS_NXDOMAIN;

	dns_count(s, DNS_N_ANSWERED);
	*out_len = dns_build(msg, q, rcode, &found, s->rot++, limit, out);
	if (valid)
		dns_note_answer(s, t, q, out, FROM_ZONE, now);
	return V_ANSWER;
}
