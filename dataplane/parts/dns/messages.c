/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/messages.h"

/* Is there a NUL within size bytes, with only printable ASCII and no blank before it? An empty text is not a word. */
static bool is_word(const char *text, size_t size)
{
	size_t n = 0;
	while (n < size && text[n] > ' ' && text[n] <= '~')
		n++;
	return n && n < size && !text[n];
}

void dns_unknowns_copy(const struct dns_unknowns *shared, bool (*is_known)(void *arg, const task_id *task), void *arg,
                       int64_t now, struct dns_unknowns *out)
{
	memcpy(out, shared, sizeof(*out));
	atomic_signal_fence(memory_order_seq_cst); /* the compiler must check the copy, which cannot change */
	size_t n = out->n < DNS_UNKNOWN_MAX ? out->n : DNS_UNKNOWN_MAX;
	out->n = 0;
	for (size_t i = 0; i < n; i++) {
		struct dns_unknown *u = &out->v[i];
		if (!is_word(u->task.s, sizeof(u->task.s)) || !is_word(u->name, sizeof(u->name)) ||
		    !is_known(arg, &u->task))
			continue;
		u->like_service = dns_is_like_a_service(u->name);
		u->at = u->at < 0 ? 0 : u->at < now ? u->at : now;
		memmove(&out->v[out->n++], u, sizeof(*u));
	}
}

static_assert(sizeof(struct dns_order_host) >= sizeof(struct dns_order_zone), "dns_order_size relies on it");

size_t dns_order_size(const struct dns_order *o)
{
	if (o->kind == DNS_ORDER_TASK)
		return offsetof(struct dns_order, task.networks) + o->task.n_networks * sizeof(network_id);
	return offsetof(struct dns_order, host) + sizeof(o->host); /* the largest of the others */
}

size_t dns_request_size(const struct dns_request *r)
{
	const size_t head = offsetof(struct dns_request, nonce);
	switch (r->kind) {
	case DNS_REQUEST_ECHO:
		return head + sizeof(r->nonce);
	case DNS_REQUEST_WAKE:
		return head + sizeof(r->service);
	case DNS_REQUEST_GRANT:
		return head + sizeof(r->grant);
	default:
		return 0;
	}
}

static bool grant_is_valid(const struct dns_grant *g)
{
	return is_word(g->task.s, sizeof(g->task.s)) && dns_is_host_name(g->name, sizeof(g->name)) &&
	       g->n <= DNS_GRANT_MAX;
}

bool dns_request_is_valid(const struct dns_request *r, size_t n)
{
	if (n < offsetof(struct dns_request, nonce) || n != dns_request_size(r))
		return false;
	if (r->kind == DNS_REQUEST_GRANT)
		return grant_is_valid(&r->grant);
	return r->kind != DNS_REQUEST_WAKE || is_word(r->service.s, sizeof(r->service.s));
}

bool dns_asks_are_valid(const struct dns_ask *asks, size_t bytes)
{
	size_t n = bytes / sizeof(*asks);
	if (!n || n > DNS_ASKS_MAX || bytes % sizeof(*asks))
		return false;

	for (const struct dns_ask *a = asks; a < asks + n; a++) {
		bool has_task = ID_EMPTY(a->task) || is_word(a->task.s, sizeof(a->task.s));
		if (!has_task || a->server >= DNS_UPSTREAMS_MAX || a->len > sizeof(a->question))
			return false;
	}
	return true;
}
