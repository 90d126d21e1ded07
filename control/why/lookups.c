/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the lookups that the nodes' resolvers have forwarded for a service (dataplane/state/lookups.h). */
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/model/objects/network.h"

#define NAMES_SHOWN 3
#define DNS_SERVER_PORT 53
#define RCODE_SERVFAIL 2
#define RCODE_REFUSED 5

static const char *failure_text(struct inquiry *q, uint32_t rcode)
{
	if (!rcode)
		return "does not answer";
	if (rcode == RCODE_SERVFAIL)
		return "answers SERVFAIL";
	return rcode == RCODE_REFUSED ? "refuses them" : why_text(q, "answers with error %u", rcode);
}

static void show_names(struct inquiry *q, struct finding *f, const node_id *node)
{
	CLEAN_STRS struct str_list names = { 0 };

	for (size_t i = q->facts->names.n; i-- > 0 && names.n < NAMES_SHOWN;) {
		const struct why_name *asked = &q->facts->names.v[i];
		const struct md_task *t = store_get(q->s, STORE_TASK, asked->task.s);
		if (t && streq(t->service.s, q->service->meta.id) && ID_EQ(t->node, *node) && strchr(asked->name, '.'))
			strs_add_once(&names, asked->name);
	}
	if (names.n)
		finding_evidence(f, "it has asked in vain for %s", why_join(q, &names));
}

/* Returns the rule that keeps the service from a server at a virtual IP, or NULL. The caller frees the text. */
static char *rule_before(const struct inquiry *q, const char *server)
{
	STORE_EACH(q->s, STORE_SERVICE, struct md_service, to)
		for (size_t i = 0; i < to->endpoint.vips.n; i++) {
			CLEAN_FREE char *vip =
				to->endpoint.vips.v[i].addr ? md_addr4(to->endpoint.vips.v[i].addr) : NULL;
			if (vip && streq(vip, server))
				return FINDERS_FIRST(forbidding_rule, q->s, q->service, to, DNS_SERVER_PORT);
		}
	return NULL;
}

static void advise_own_server(struct inquiry *q, struct finding *f, const char *server)
{
	CLEAN_FREE char *rule = rule_before(q, server);

	if (rule) {
		finding_mend(f, "allow port %d of that server, which %s forbids", DNS_SERVER_PORT, rule);
		return;
	}
	finding_mend(f, "repair that server or the way to it from the task's network, or name another one");
	why_update(q, f, "--dns-rm %s --dns-add ADDRESS", why_quote(q, server));
}

static bool fails_for_others(const struct inquiry *q, const struct why_lookups *l)
{
	LIST_EACH(&q->facts->lookups, const struct why_lookups, other)
		if (!streq(other->of.id, l->of.id) && lookups_fail(&other->of) && streq(other->of.server, l->of.server))
			return true;
	return false;
}

static int severity_of(const struct inquiry *q, const struct why_lookups *l)
{
	if (why_is_failing(q))
		return why_severity_by_tasks(q);

	/* A server that works answers SERVFAIL for a domain that is broken. */
	if (l->of.rcode == RCODE_SERVFAIL && !fails_for_others(q, l) && !why_clients_fail(q))
		return FINDING_INFO;

	int64_t span_ns = MAX(l->of.failing_ns, 0) - MAX(l->of.failed_ns, 0);
	int64_t pause_ns = span_ns / (int64_t)(MIN(l->of.failed_in_row, UINT32_MAX) - 1);
	struct why_failures f = { l->of.failed_in_row, l->of.failing_ns, l->of.failed_ns, pause_ns };
	return why_recurs(f) ? why_severity_by_tasks(q) : FINDING_INFO;
}

static void tell_failing(struct inquiry *q, const struct why_lookups *l)
{
	const char *host = why_host(q, l->node.s);
	struct finding *f =
		why_add(q, severity_of(q, l), FOUND_DNS, "its lookups of outside hosts fail: name server %.64s %s",
	                l->of.server, failure_text(q, l->of.rcode));

	f->item = xstrdup(l->of.server);
	finding_evidence(f, "%llu have failed in a row on %s, the last one %s ago",
	                 (unsigned long long)l->of.failed_in_row, host, why_span(q, l->of.failed_ns));
	show_names(q, f, &l->node);

	if (l->of.servers.n) {
		advise_own_server(q, f, l->of.server);
		return;
	}
	finding_mend(f, "repair that server%s, or name another one in /etc/resolv.conf of %s",
	             l->of.rcode == RCODE_SERVFAIL ? " or the domains of these names" : "", host);
	if (!l->of.rcode)
		f->root = xasprintf("node %s", host);
}

static void tell_silent(struct inquiry *q, const struct why_lookups *l, const struct name_server *s)
{
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_DNS, "its name server %.64s does not answer", s->address);

	f->item = xstrdup(s->address);
	finding_evidence(f, "%s has had no answer for %s", why_host(q, l->node.s), why_span(q, s->silent_ns));
	advise_own_server(q, f, s->address);
}

/* What an earlier spec or a task that has moved on has met is past. */
static bool is_present(const struct inquiry *q, const struct why_lookups *l)
{
	if (!streq(l->of.id, q->service->meta.id))
		return false;

	const struct why_tasks *lists[] = { &q->running, &q->starting, &q->failed };
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		TASK_EACH(lists[i], t)
			if (ID_EQ(t->node, l->node) && (lists[i] != &q->failed || why_is_failing(q)))
				return true;
	return false;
}

void why_assess_lookups(struct inquiry *q)
{
	CLEAN_STRS struct str_list told = { 0 };

	LIST_EACH(&q->facts->lookups, const struct why_lookups, l)
		if (is_present(q, l) && lookups_fail(&l->of) && !strs_has(&told, l->of.server)) {
			strs_add(&told, l->of.server);
			tell_failing(q, l);
		}

	q->lookups_fail = told.n;
	LIST_EACH(&q->facts->lookups, const struct why_lookups, l)
		LIST_EACH(&l->of.servers, const struct name_server, s)
			if (is_present(q, l) && name_server_is_silent(s) && !strs_has(&told, s->address)) {
				strs_add(&told, s->address);
				tell_silent(q, l, s);
			}
}
