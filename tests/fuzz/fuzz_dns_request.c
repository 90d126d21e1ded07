/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the resolver gives the daemon: a request, and the table of unknown names. What passes must be safe to use. */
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

static bool is_any(void *arg, const task_id *task)
{
	(void)arg;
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
	for (size_t i = 0; r.kind == DNS_REQUEST_SOCKETS && i < r.n; i++) {
		const struct dns_ask *a = &r.asks[i];
		need_word(a->task.s, sizeof(a->task.s));
		if (offsetof(struct dns_request, asks) + (i + 1) * sizeof(*a) > n || a->len > DNS_ASK_MAX ||
		    a->server >= DNS_UPSTREAMS_MAX)
			abort();
	}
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
	try_unknowns(p, n);
	return 0;
}
