/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Holds the answers for a service with rules for host names until the daemon has seen their addresses, so that the first
 * packet to one of them passes. An answer whose addresses it has seen lately leaves at once, and the daemon renews them afterwards.
 */
#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define HELD_BYTES_MAX (4 << 20)      /* of one task */
#define GRANTED_NS (600 * NS_PER_SEC) /* No grant ends sooner, not even at its service's limit. */

struct held {
	struct held *next;
	struct conn *conn; /* NULL: the client asked over UDP */
	struct sockaddr_in client;
	bool unwanted; /* it has left already, or its connection has closed */
	/* The daemon sees each address under each name. */
	struct str_list names;
	struct ip_addrs addrs;
	size_t next_name, next_addr;
	size_t n;
	uint8_t msg[];
};

static size_t size_of(const struct held *h)
{
	return sizeof(*h) + h->n + h->addrs.len * sizeof(*h->addrs.data) + h->names.n * DNS_NAME_SIZE;
}

static uint64_t hash_of(const struct task *t, const char *name, const struct ip_addr *addr)
{
	return (t->key * 31 + hash64(name, strlen(name))) * 0x9e3779b97f4a7c15ULL ^ hash64(addr, sizeof(*addr));
}

static bool is_granted(const struct resolver *s, const struct task *t, const struct str_list *names,
                       const struct ip_addrs *addrs)
{
	int64_t now = clock_mono_ns();
	for (size_t i = 0; i < names->n; i++)
		VEC_EACH(addrs, const struct ip_addr, addr) {
			uint64_t hash = hash_of(t, names->v[i], addr);
			if (s->granted[hash % GRANTED_MAX].hash != hash ||
			    now - s->granted[hash % GRANTED_MAX].at > GRANTED_NS)
				return false;
		}
	return true;
}

static void note_granted(struct resolver *s, const struct task *t, const struct held *h)
{
	int64_t now = clock_mono_ns();
	for (size_t i = 0; i < h->names.n; i++)
		VEC_EACH(&h->addrs, const struct ip_addr, addr) {
			uint64_t hash = hash_of(t, h->names.v[i], addr);
			s->granted[hash % GRANTED_MAX].hash = hash;
			s->granted[hash % GRANTED_MAX].at = now;
		}
}

void dns_send_granted(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                      const struct dns_query *q, const uint8_t *msg, size_t n)
{
	CLEAN_CHAIN struct dns_chain chain = { 0 };
	CLEAN_STRS struct str_list names = { 0 };

	if (t->holds && (dns_has_daemon(s) || s->release_at))
		chain = dns_chain_of(msg, n, q);
	if (chain.addrs.len)
		dns_names_of_chain(s, t, &chain, clock_mono_ns(), &names);

	bool leaves = is_granted(s, t, &names, &chain.addrs);
	if (leaves)
		dns_send(s, t, c, client, msg, n);
	/* Renewals leave half of the room to the answers that wait. */
	if (!names.n || (leaves && t->held_bytes > HELD_BYTES_MAX / 2))
		return;
	if (t->held_bytes > HELD_BYTES_MAX) {
		dns_count(s, DNS_N_DROPPED);
		return;
	}

	struct held *h = xcalloc(1, sizeof(*h) + n);
	h->unwanted = leaves;
	h->conn = leaves ? NULL : c;
	if (!c)
		h->client = *client;
	h->n = n;
	memcpy(h->msg, msg, n);
	h->names = names;
	h->addrs = chain.addrs;
	names = (struct str_list){ 0 };
	chain.addrs = (struct ip_addrs){ 0 };

	if (!t->held_head)
		vec_push(&s->holding, t);
	*(t->held_head ? &t->held_tail->next : &t->held_head) = h;
	t->held_tail = h;
	t->held_bytes += size_of(h);
}

bool dns_held_ask(struct resolver *s)
{
	if (s->granting || !s->holding.len)
		return true;

	struct task *t = s->holding.data[0];
	struct held *h = t->held_head;
	struct dns_request r = { .kind = DNS_REQUEST_GRANT, .grant.task = t->id };
	snprintf(r.grant.name, sizeof(r.grant.name), "%s", h->names.v[h->next_name]);
	r.grant.n = (uint16_t)MIN(h->addrs.len - h->next_addr, DNS_GRANT_MAX);
	memcpy(r.grant.addrs, h->addrs.data + h->next_addr, r.grant.n * sizeof(*r.grant.addrs));
	if (!dns_request_send(&r))
		return false;

	h->next_addr += r.grant.n;
	if (h->next_addr == h->addrs.len) {
		h->next_addr = 0;
		h->next_name++;
	}
	s->granting = true;
	s->grantee = t;
	return true;
}

static void free_first(struct task *t)
{
	struct held *h = t->held_head;
	t->held_head = h->next;
	t->held_bytes -= size_of(h);
	strs_clear(&h->names);
	vec_fini(&h->addrs);
	free(h);
}

static void send_first(struct resolver *s, struct task *t)
{
	const struct held *h = t->held_head;
	if (!h->unwanted)
		dns_send(s, t, h->conn, &h->client, h->msg, h->n);
	free_first(t);
}

void dns_held_take_granted(struct resolver *s)
{
	struct task *t = TAKE(s->grantee);
	s->granting = false;
	if (!t)
		return;

	if (t->held_head->next_name == t->held_head->names.n) {
		note_granted(s, t, t->held_head);
		send_first(s, t);
	}
	vec_remove_item(&s->holding, t);
	if (t->held_head)
		vec_push(&s->holding, t);
}

void dns_held_release(struct resolver *s)
{
	for (size_t i = 0; i < s->holding.len; i++)
		while (s->holding.data[i]->held_head)
			send_first(s, s->holding.data[i]);
	s->holding.len = 0;
	s->grantee = NULL;
	s->release_at = 0;
}

void dns_held_drop_task(struct resolver *s, struct task *t)
{
	if (s->grantee == t)
		s->grantee = NULL;
	if (t->held_head)
		vec_remove_item(&s->holding, t);
	while (t->held_head)
		free_first(t);
}

void dns_held_drop_conn(struct conn *c)
{
	for (struct held *h = c->task->held_head; h; h = h->next)
		if (h->conn == c) {
			h->conn = NULL;
			h->unwanted = true;
		}
}
