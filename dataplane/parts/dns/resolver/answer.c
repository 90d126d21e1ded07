/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Answers one question from the zones and the cache, or says that upstream resolvers have to be asked. */
#include "dataplane/parts/dns/resolver/internal.h"

#define TASK_FORWARDS_MAX 1024 /* of one task, so that one cannot starve the others */

static bool only_internal(const struct task *t)
{
	for (size_t i = 0; i < t->n_zones; i++)
		if (!dns_zone_internal(t->zones[i]))
			return false;
	return t->n_zones > 0;
}

size_t dns_fit_udp(const struct dns_query *q, const uint8_t *client_msg, const uint8_t **msg, size_t n, uint8_t *tmp)
{
	if (n <= q->udp_size)
		return n;
	size_t len = dns_build(client_msg, q, dns_get16(*msg + 2) & 15, NULL, 0, q->udp_size, tmp);
	tmp[2] |= 0x02; /* TC: ask again over TCP */
	*msg = tmp;
	return len;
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

static bool asks_address(const struct dns_query *q)
{
	return q->type == DNS_A || q->type == DNS_AAAA;
}

/*
 * A name like that of a service is noted at its question, because the program may end before upstream resolvers answer.
 * Of other names only A counts as a failure, because some resolvers fail for AAAA alone.
 */
void dns_note_answer(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                     int64_t now)
{
	bool failed = dns_get16(answer + 2) & 15, has_records = dns_get16(answer + 6);
	if (asks_address(q) && !failed && has_records)
		dns_unknown_forget(&s->shared->unknown, t->id.s, q->name, now);
	else if (q->type == DNS_A && failed && !dns_is_like_a_service(q->name))
		dns_unknown_note(&s->shared->unknown, t->id.s, q->name, now);
}

void dns_note_addresses(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                        size_t n, int64_t now)
{
	struct ip_addr addr;
	for (struct dns_records all = dns_records_of(answer, n, q); dns_next_address(&all, &addr);)
		dns_asked_note(&s->shared->asked, &t->service, &addr, q->name, now);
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

/*
 * Answers one query. A task that is only on internal networks has no upstream resolver: it is told that an unknown name
 * does not exist. After a refusal, musl would wait for its whole timeout.
 */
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
	if (valid) {
		enum dns_outcome o = look_up(t, q, &found);
		if (found.asleep)
			wake(s, found.asleep, now);
		if (o == DNS_UNKNOWN && asks_address(q) && dns_is_like_a_service(q->name))
			dns_unknown_note(&s->shared->unknown, t->id.s, q->name, now);
		if (o == DNS_UNKNOWN && only_internal(t))
			o = DNS_ABSENT;
		if (o == DNS_UNKNOWN) {
			const struct dns_servers *up = dns_servers_of(s, t);
			struct dns_given *given;
			*out_len = dns_cache_get(s->cache, q, up->scope, now / NS_PER_SEC, out, &given);
			if (*out_len) {
				uint8_t tmp[DNS_UDP_MAX];
				const uint8_t *p = out;
				dns_count(s, DNS_N_CACHED);
				dns_note_answer(s, t, q, out, now);
				if (mark_given(given, t, now))
					dns_note_addresses(s, t, q, out, *out_len, now);
				*out_len = dns_readdress(msg, q, out, *out_len, DNS_UDP_MAX);
				if (!tcp)
					*out_len = dns_fit_udp(q, msg, &p, *out_len, tmp);
				if (p != out)
					memcpy(out, p, *out_len);
				return t->holds ? V_HOLD : V_ANSWER;
			}
			if (up->n && s->n_forwards < DNS_FORWARDS_MAX && t->n_forwards < TASK_FORWARDS_MAX)
				return V_FORWARD;
			dns_count(s, DNS_N_FAILED);
			rcode = DNS_SERVFAIL;
		}
		if (o == DNS_ABSENT)
			rcode = DNS_NXDOMAIN;
	}
	dns_count(s, DNS_N_ANSWERED);
	*out_len = dns_build(msg, q, rcode, &found, s->rot++, limit, out);
	if (valid)
		dns_note_answer(s, t, q, out, now);
	return V_ANSWER;
}
