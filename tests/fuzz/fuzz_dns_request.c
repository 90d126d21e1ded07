/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the resolver gives others: requests, asks for sockets, and tables. What passes must be safe to use. */
#include <ctype.h>

#include "dataplane/parts/dns/messages.h"
#include "dataplane/parts/dns/upstream.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void need_word(const char *text, size_t size)
{
	if (!*text || !memchr(text, 0, size))
		abort();
	for (; *text; text++)
		if (!isgraph((unsigned char)*text))
			abort();
}

static bool is_any(void *, const task_id *task)
{
	need_word(task->s, sizeof(task->s));
	return true;
}

static void try_request(const uint8_t *p, size_t n)
{
	struct dns_request r;
	if (n > sizeof(r))
		return;
	memset(&r, 0xff, sizeof(r));
	memcpy(&r, p, n);
	if (!dns_request_is_valid(&r, n))
		return;
	if (r.kind == DNS_REQUEST_WAKE)
		need_word(r.service.s, sizeof(r.service.s));
	if (r.kind == DNS_REQUEST_GRANT) {
		need_word(r.grant.task.s, sizeof(r.grant.task.s));
		need_word(r.grant.name, sizeof(r.grant.name));
		if (offsetof(struct dns_request, grant.addrs) + r.grant.n * sizeof(*r.grant.addrs) > n)
			abort();
	}
}

static void try_asks(const uint8_t *p, size_t n)
{
	struct dns_ask asks[DNS_ASKS_MAX];
	if (n > sizeof(asks))
		return;
	memset(asks, 0xff, sizeof(asks));
	memcpy(asks, p, n);
	if (!dns_asks_are_valid(asks, n))
		return;

	for (const struct dns_ask *a = asks; a < asks + n / sizeof(*a); a++)
		if (!memchr(a->task.s, 0, sizeof(a->task.s)) || a->len > DNS_ASK_MAX || a->server >= DNS_UPSTREAMS_MAX)
			abort();
}

/* The bytes stand at the start of each table that a resolver has left. */
static void try_memory(const uint8_t *p, size_t n)
{
	static struct dns_memory earlier, merged;
	if (n > sizeof(earlier.asked.sets[0]) || n < sizeof(struct dns_asked_entry))
		return;
	memcpy(&earlier.asked, p, n);
	memcpy(&earlier.targets, p, n);
	dns_asked_merge(&merged.asked, &earlier.asked, INT64_MAX);
	dns_targets_merge(&merged.targets, &earlier.targets, 0);
}

/* The first eight bytes are the number of entries. */
static void try_unknowns(const uint8_t *p, size_t n)
{
	static struct dns_unknowns shared, out;
	if (n < sizeof(shared.n) || n > sizeof(shared))
		return;
	memset(&shared, 'a', sizeof(shared));
	memcpy(&shared.n, p, sizeof(shared.n));
	memcpy(shared.v, p + sizeof(shared.n), n - sizeof(shared.n));
	dns_unknowns_copy(&shared, is_any, NULL, 1000, &out);
	for (size_t i = 0; i < out.n; i++) {
		need_word(out.v[i].name, sizeof(out.v[i].name));
		if (out.v[i].at < 0 || out.v[i].at > 1000)
			abort();
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	try_request(p, n);
	try_asks(p, n);
	try_unknowns(p, n);
	try_memory(p, n);
	return 0;
}
