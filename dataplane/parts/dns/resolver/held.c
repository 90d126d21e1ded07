/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Holds the answers for a service with rules for host names until the daemon has seen their addresses, so that the first
 * packet to one of them passes.
 */
#include "base/core/mem.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define HELD_BYTES_MAX (4 << 20) /* of one task */
#define TARGETS_MAX 16           /* CNAMEs of one answer */

struct held {
	struct held *next;
	struct conn *conn; /* NULL: the client asked over UDP */
	struct sockaddr_in client;
	bool unwanted; /* its connection has closed */
	/* The daemon sees all addresses under the name of the question, and then under the target of each CNAME. */
	char name[DNS_NAME_SIZE];
	struct dns_records all, left, targets;
	unsigned n_targets;
	size_t n;
	uint8_t msg[];
};

static bool has_any(struct dns_records addresses)
{
	struct ip_addr addr;
	return dns_next_address(&addresses, &addr);
}

void dns_send_granted(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                      const struct dns_query *q, const uint8_t *msg, size_t n)
{
	if (!t->holds || !has_any(dns_records_of(msg, n, q)) || !dns_is_host_name(q->name, DNS_NAME_SIZE)) {
		dns_send(s, t, c, client, msg, n);
		return;
	}
	if (t->held_bytes > HELD_BYTES_MAX) {
		dns_count(s, DNS_N_DROPPED);
		return;
	}

	struct held *h = xcalloc(1, sizeof(*h) + n);
	h->conn = c;
	if (!c)
		h->client = *client;
	h->n = n;
	memcpy(h->msg, msg, n);
	memcpy(h->name, q->name, strlen(q->name));
	h->all = h->left = h->targets = dns_records_of(h->msg, n, q);

	if (!t->held_head)
		vec_push(&s->holding, t);
	*(t->held_head ? &t->held_tail->next : &t->held_head) = h;
	t->held_tail = h;
	t->held_bytes += sizeof(*h) + n;
}

bool dns_held_ask(struct resolver *s)
{
	if (s->granting || !s->holding.len)
		return true;

	struct task *t = s->holding.data[0];
	struct dns_records left = t->held_head->left;
	struct dns_request r = { .kind = DNS_REQUEST_GRANT, .grant.task = t->id };
	memcpy(r.grant.name, t->held_head->name, sizeof(r.grant.name));
	while (r.grant.n < DNS_GRANT_MAX && dns_next_address(&left, &r.grant.addrs[r.grant.n]))
		r.grant.n++;
	if (!dns_request_send(&r))
		return false;

	t->held_head->left = left;
	s->granting = true;
	s->grantee = t;
	return true;
}

static void free_first(struct task *t)
{
	struct held *h = t->held_head;
	t->held_head = h->next;
	t->held_bytes -= sizeof(*h) + h->n;
	free(h);
}

static bool take_next_name(struct held *h)
{
	while (h->n_targets++ < TARGETS_MAX && dns_next_target(&h->targets, h->name))
		if (dns_is_host_name(h->name, sizeof(h->name))) {
			h->left = h->all;
			return true;
		}
	return false;
}

void dns_held_take_granted(struct resolver *s)
{
	struct task *t = TAKE(s->grantee);
	s->granting = false;
	if (!t)
		return;

	struct held *h = t->held_head;
	if (!has_any(h->left) && !take_next_name(h)) {
		if (!h->unwanted)
			dns_send(s, t, h->conn, &h->client, h->msg, h->n);
		free_first(t);
	}
	vec_remove_item(&s->holding, t);
	if (t->held_head)
		vec_push(&s->holding, t);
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
