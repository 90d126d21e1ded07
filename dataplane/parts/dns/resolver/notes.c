/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes what the daemon reads of answers: counts, names that did not resolve, and the names of addresses. */
#include <sys/param.h>

#include "dataplane/parts/dns/resolver/internal.h"

#define TARGET_MIN_NS (3600 * NS_PER_SEC) /* Clients keep records for longer than their time to live. */

static enum lookup_result result_of(int rcode, enum dns_source source)
{
	if (rcode == DNS_NOERROR)
		return source == FROM_ZONE ? LOOKUP_CLUSTER : LOOKUP_FOUND;
	return rcode == DNS_NXDOMAIN ? LOOKUP_UNKNOWN : LOOKUP_FAILED;
}

/*
 * A name like that of a service is noted at its question, because the program may end before upstream resolvers answer.
 * Of other names only A counts as a failure, because some resolvers fail for AAAA alone.
 */
void dns_note_answer(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                     enum dns_source source, int64_t now)
{
	int rcode = dns_get16(answer + 2) & 15;
	bool has_records = dns_get16(answer + 6);

	dns_lookups_tally(&s->shared->tallies, t->key, now)->n[result_of(rcode, source)]++;
	if (dns_asks_address(q) && !rcode && has_records)
		dns_unknown_forget(&s->shared->unknown, t->id.s, q->name, now);
	else if (rcode && dns_asks_outside_host(q))
		dns_unknown_note(&s->shared->unknown, t->id.s, q->name, now);
}

bool dns_asks_outside_host(const struct dns_query *q)
{
	return q->type == DNS_A && !dns_is_like_a_service(q->name);
}

void dns_note_forwarded(struct resolver *s, const struct task *t, const struct dns_query *q, uint64_t server, int rcode,
                        bool answered, int64_t now)
{
	if (!dns_asks_outside_host(q))
		return;

	struct dns_lookups_tally *tally = dns_lookups_tally(&s->shared->tallies, t->key, now);
	if (result_of(rcode, FROM_UPSTREAM) != LOOKUP_FAILED) {
		tally->failed_in_row = 0;
		return;
	}
	if (!tally->failed_in_row++)
		tally->failing_since = now;
	tally->failed_at = now;
	tally->server = server;
	tally->rcode = answered ? (uint64_t)rcode : 0;
}

static void add_host_name(struct str_list *out, const char *name)
{
	if (dns_is_host_name(name, DNS_NAME_SIZE))
		strs_add_once(out, name);
}

/* "_sip._tcp.example.org" names the servers of example.org. */
static const char *domain_of_service(const char *name)
{
	const char *protocol = *name == '_' ? strstr(name, "._") : NULL;
	const char *dot = protocol && protocol == strchr(name, '.') ? strchr(protocol + 1, '.') : NULL;
	return dot ? dot + 1 : "";
}

/* Adds the names that the question's own stands for. Their servers have no say in the addresses of a record. */
static void add_origins(const struct resolver *s, const struct task *t, const struct dns_chain *c, int64_t now,
                        struct str_list *out)
{
	if (c->is_record)
		return;

	dns_target_names(&s->shared->memory.targets, &t->service, c->names.v[0], now, out);
	add_host_name(out, domain_of_service(c->names.v[0]));
}

void dns_names_of_chain(const struct resolver *s, const struct task *t, const struct dns_chain *c, int64_t now,
                        struct str_list *out)
{
	add_origins(s, t, c, now, out);
	for (size_t i = 0; i < c->names.n; i++)
		add_host_name(out, c->names.v[i]);
}

static void note_target(struct resolver *s, const struct task *t, const char *target, const struct str_list *names,
                        int64_t until)
{
	for (size_t i = 0; i < names->n && dns_is_host_name(target, DNS_NAME_SIZE); i++)
		dns_target_note(&s->shared->memory.targets, &t->service, target, names->v[i], until);
}

/* A target stands for the names before it in the chain, and never for those after it. */
static void note_targets(struct resolver *s, const struct task *t, const struct dns_chain *c, int64_t now)
{
	int64_t until = now + MAX(c->ttl * NS_PER_SEC, TARGET_MIN_NS);
	CLEAN_STRS struct str_list before = { 0 };

	add_origins(s, t, c, now, &before);
	for (size_t i = 0; i < c->names.n; i++) {
		if (i)
			note_target(s, t, c->names.v[i], &before, until);
		add_host_name(&before, c->names.v[i]);
	}
	for (size_t i = 0; i < c->servers.n; i++)
		note_target(s, t, c->servers.v[i], &before, until);
}

void dns_note_addresses(struct resolver *s, const struct task *t, const struct dns_query *q, const uint8_t *answer,
                        size_t n, int64_t now)
{
	CLEAN_CHAIN struct dns_chain chain = dns_chain_of(answer, n, q);
	CLEAN_STRS struct str_list names = { 0 };
	if (t->holds) {
		dns_names_of_chain(s, t, &chain, now, &names);
		note_targets(s, t, &chain, now);
	}

	/* Diagnoses show the name that was noted last. */
	VEC_EACH(&chain.addrs, const struct ip_addr, addr) {
		for (size_t i = 0; i < names.n; i++)
			dns_asked_note(&s->shared->memory.asked, &t->service, addr, names.v[i], now - 1);
		dns_asked_note(&s->shared->memory.asked, &t->service, addr, q->name, now);
	}
}
