/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the statuses that the proxies have returned for a service. */
#include <sys/param.h>

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "base/spec/routes/route.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/meter/line.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

#define SHARE_TOLD 50 /* A short run of errors leaves a task at least this percentage of its share. */
#define TASKS_TOLD 3
#define CALLERS_TOLD 8
#define LOGGED_NS (10 * NS_PER_SEC) /* An error that was logged longer than this before a request is not its cause. */

/* A refusal has a status 4xx. All other failures are errors. */
enum failure_kind { FAILURE_ERROR, FAILURE_REFUSAL };
enum clients { CLIENTS_ALL, CLIENTS_INTERNAL };

/* A streak sums the failures in a row for one name or of one caller, on all nodes. */
struct streak {
	int64_t served_ns;  /* This is the time since the last success, or 0 if there was none. */
	int64_t refused_ns; /* This is the time since the last refusal, or 0 if none is known. */
	uint64_t failures;
	int64_t pause_ns; /* This is the longest pause between two failures on one node. */
	const struct why_requests *last;
};

static enum failure_kind kind_of(const struct why_requests *r)
{
	return r->code / 100 == 4 ? FAILURE_REFUSAL : FAILURE_ERROR;
}

static bool is_internal(const struct why_requests *r)
{
	return starts_with(r->name, DOOR_CALLER);
}

static bool has_broken_off(const struct why_requests *r)
{
	return r->code == 200 && !r->grpc;
}

static const char *whose(struct inquiry *q, const struct why_requests *r)
{
	if (streq(r->name, DOOR_NO_CALLER))
		return "from containers";
	if (is_internal(r))
		return why_text(q, "from %.253s", r->name + strlen(DOOR_CALLER));
	return why_text(q, "for %.253s", r->name);
}

/* This sums the last minute of one name or caller, on all nodes. */
struct minute {
	const struct why_requests *of; /* This is the report with the last failure, if there is one. */
	unsigned long long requests, failed, ms;
	uint32_t streaks; /* This is the highest count of one node, because a single outage is a streak on each. */
	int64_t error_ns; /* This is the time since the last failure, or 0 if that is not known. */
};
struct minutes VEC(struct minute);

static int by_trouble(const void *a, const void *b)
{
	const struct minute *x = a;
	const struct minute *y = b;

	if (x->failed != y->failed)
		return x->failed < y->failed ? 1 : -1;
	if (x->requests != y->requests)
		return x->requests < y->requests ? 1 : -1;
	return strcmp(x->of->name, y->of->name);
}

/* Returns a sum for each name or caller. Those with the most failures come first. */
static struct minutes last_minutes(const struct inquiry *q, enum clients clients)
{
	struct map sums = { 0 };
	struct minutes all = { 0 };

	LIST_EACH(&q->facts->requests, const struct why_requests, r) {
		if (!streq(r->service.s, q->service->meta.id) || !r->recent)
			continue;
		if (clients == CLIENTS_INTERNAL && !is_internal(r))
			continue;

		struct minute *m = MAP_ENSURE(&sums, r->name, struct minute);
		if (!m->of)
			m->of = r;
		m->requests += r->recent;
		m->failed += r->recent_failed;
		m->ms += r->recent_ms;
		m->streaks = MAX(m->streaks, r->recent_streaks);
		if (r->error_ns > 0 && (!m->error_ns || r->error_ns < m->error_ns)) {
			m->error_ns = r->error_ns;
			m->of = r;
		}
	}

	MAP_FOREACH(&sums, e)
		vec_push(&all, *(struct minute *)e->value);
	map_free_values(&sums);
	if (all.len)
		qsort(all.data, all.len, sizeof(*all.data), by_trouble);
	return all;
}

static void put_callers(struct inquiry *q, struct str_list *out)
{
	CLEAN_VEC struct minutes all = last_minutes(q, CLIENTS_INTERNAL);
	if (!all.len)
		return;

	for (const struct minute *c = all.data; c < all.data + MIN(all.len, CALLERS_TOLD); c++)
		strs_addf(out, "requests %s: %llu in the last minute, %llu failed, %.1f ms on average", whose(q, c->of),
		          c->requests, c->failed, (double)c->ms / (double)c->requests);
	if (all.len > CALLERS_TOLD)
		strs_addf(out, "requests from %zu more callers (meshctl top)", all.len - CALLERS_TOLD);
}

void why_tell_callers(struct inquiry *q)
{
	put_callers(q, &q->out->traffic);
}

/* A later success ends all failures. A later 4xx of the program ends only the failures of the proxy. */
static bool is_over(const struct streak *s, const struct why_requests *r)
{
	if (s->served_ns && s->served_ns < r->failed_ns)
		return true;
	return !r->by_task && s->refused_ns && s->refused_ns < r->failed_ns;
}

static bool recurs(const struct streak *s)
{
	return s->last && why_recurs((struct why_failures){
				  .count = s->failures, .last_ns = s->last->failed_ns, .pause_ns = s->pause_ns });
}

/* Requests that their clients give up may be long polls, unless the task used to answer and has ceased to. */
static bool goes_on(const struct streak *s)
{
	return recurs(s) && (s->last->code != DOOR_CODE_NONE || (s->served_ns && !s->last->answers_others));
}

/* A streak that goes on comes before a longer one that does not. */
static struct streak longest_streak(const struct inquiry *q, enum failure_kind kind)
{
	struct map names = { 0 };
	struct streak longest = { 0 };

	LIST_EACH(&q->facts->requests, const struct why_requests, r) {
		if (!streq(r->service.s, q->service->meta.id))
			continue;

		struct streak *s = MAP_ENSURE(&names, r->name, struct streak);
		if (r->served_ns && (!s->served_ns || r->served_ns < s->served_ns))
			s->served_ns = r->served_ns;
		if (kind_of(r) == FAILURE_REFUSAL && (!s->refused_ns || r->failed_ns < s->refused_ns))
			s->refused_ns = r->failed_ns;
	}

	LIST_EACH(&q->facts->requests, const struct why_requests, r) {
		if (!streq(r->service.s, q->service->meta.id))
			continue;
		if (!r->failures || r->failed_ns <= 0 || kind_of(r) != kind)
			continue;

		struct streak *s = map_get(&names, r->name);
		if (is_over(s, r))
			continue;

		s->failures += r->failures;
		if (!s->last || r->failed_ns < s->last->failed_ns)
			s->last = r;
		s->pause_ns = MAX(s->pause_ns, r->pause_ns);
	}

	MAP_FOREACH(&names, e) {
		const struct streak *s = e->value;
		bool is_worse = goes_on(s) == goes_on(&longest) ? s->failures > longest.failures : goes_on(s);
		if (is_worse)
			longest = *s;
	}

	map_free_values(&names);
	return longest;
}

static bool has_changed_within(const struct inquiry *q, int64_t ns)
{
	for (size_t i = 0; i < q->running.len; i++)
		if (why_uptime(q, q->running.data[i]) < ns)
			return true;
	return q->now - q->service->meta.updated_at < ns;
}

static const struct why_error *error_at(const struct inquiry *q, int64_t failed_ns)
{
	const struct why_error *e = why_newest_error(q);
	return e && MAX(e->last_ns, 0) - LOGGED_NS < failed_ns ? e : NULL;
}

static void show_logged_error(const struct inquiry *q, struct finding *f, int64_t failed_ns)
{
	if (!q->running.len)
		return;

	const struct str_list *log = &why_running_facts(q)->log;
	const struct why_error *e = error_at(q, failed_ns);
	if (e)
		why_show_error(f, e);
	else if (log->n)
		finding_evidence(f, "the last line of a log: %s", log->v[log->n - 1]);
}

/* A program such as nginx only passes on the failure of another service. */
static void show_callees(struct inquiry *q, struct finding *f, const struct str_list *callees, int64_t failed_ns)
{
	for (size_t i = 0; i < callees->n; i++) {
		INQUIRY(other, q->s, q->facts, q->now, store_by_name(q->s, STORE_SERVICE, callees->v[i]), NULL);
		const struct why_error *e = error_at(&other, failed_ns);
		finding_evidence(f, "it calls %s%s", other.name, e ? ", which has logged an error at that time:" : "");
		if (e)
			why_show_error(f, e);
	}
}

static bool has_error_status(const struct why_requests *r)
{
	return r->code >= 400 || r->grpc;
}

static void advise_without_error(struct inquiry *q, struct finding *f, const struct why_requests *r)
{
	/* A client may leave while the proxy still tries its handshakes. */
	bool tls = smap_get(&q->service->spec.labels, MD_LABEL_HTTP DOOR_BACKEND_TLS);

	if (!r->code && tls && !r->served_ns)
		finding_mend(f,
		             "the proxy may get no TLS connection: check the labels " MD_LABEL_HTTP DOOR_BACKEND_TLS
		             "*. Otherwise the program closes the connection, or takes longer than its clients wait");
	else if (!r->code)
		finding_mend(
			f,
			"the program closes the connection, does not speak HTTP on that port, or takes longer than its "
			"clients wait: its log may say which");
	else if (r->code == 200)
		finding_mend(f, "the program sends the status 200, and then aborts: check with curl whether the "
		                "answers are whole");
	else if (r->by_task)
		finding_mend(
			f,
			"see where they lead, with curl -IL. The proxy ends TLS, so the program may have to trust the "
			"header X-Forwarded-Proto, or be told its public URL");
	else
		finding_mend(f, "see where they lead, with curl -IL, and check the labels " MD_LABEL_HTTP "redirect*");
}

static const char *outcome_of(struct inquiry *q, const struct why_requests *r, bool past)
{
	if (!r->code)
		return past ? "got no answer" : "get no answer";
	if (r->code == DOOR_CODE_NOT_HTTP)
		return past ? "were not HTTP" : "are not HTTP, so the proxy refuses them";
	if (has_broken_off(r))
		return past ? "ended with a broken connection" : "end with a broken connection";
	if (r->code < 400 && !r->grpc)
		return past ? "were redirected in a circle" : "are redirected in a circle";

	const char *verb = past ? "got" : "get";
	const char *status = r->grpc ? door_grpc_text(r->grpc) : why_text(q, "%u", r->code);
	const char *sender = r->by_task ? "the program" : "the proxy";
	return why_text(q, "%s status %s from %s", verb, status, sender);
}

static void advise_on_error(struct inquiry *q, struct finding *f, const struct streak *s,
                            const struct str_list *callees)
{
	bool tls = smap_get(&q->service->spec.labels, MD_LABEL_HTTP DOOR_BACKEND_TLS);
	bool login = !is_internal(s->last) && md_http_any_has(&q->service->spec.labels, DOOR_AUTH_FORWARD);
	bool unreadable = s->last->code == 400 || (s->last->code == 502 && !s->last->by_task);

	if (is_internal(s->last) && unreadable && !s->served_ns)
		finding_mend(f, "the port may expect TLS, a PROXY header or another protocol than its callers speak; "
		                "or the program refuses their host name");
	else if (s->last->code == 400 && !s->served_ns)
		finding_mend(f, "the program may not accept this host name%s",
		             tls ? ""
		                 : "; or its port expects TLS, which needs the label " MD_LABEL_HTTP DOOR_BACKEND_TLS);
	else if (kind_of(s->last) == FAILURE_REFUSAL)
		finding_mend(f, "nothing, if those requests were wrong; otherwise check which paths and host names the "
		                "program serves");
	else if (s->last->by_task && callees->n)
		finding_mend(f,
		             "the fault is in this program, or in a service that it calls: their logs may say which");
	else if (s->last->by_task)
		finding_mend(f, "the program sends that status itself: its log may say why");
	else if (s->last->code == 504)
		finding_mend(f, "the program does not answer in time: find what it waits for");
	else if (s->last->code == 503 && login && !tls)
		finding_mend(f, "the login service of " MD_LABEL_HTTP DOOR_AUTH_FORWARD " gives no answer of HTTP/1.1 "
		                "without TLS, or no task has taken the proxy's connections");
	else if (s->last->code == 503 && tls)
		finding_mend(f, "the proxy gets no TLS connection: check that the port speaks TLS, with a certificate "
		                "that fits the labels " MD_LABEL_HTTP DOOR_BACKEND_TLS "*");
	else if (s->last->code != 502)
		finding_mend(f,
		             "no task has taken the proxy's connections: check whether they were ready, or overloaded");
	else if (s->served_ns || tls)
		finding_mend(f,
		             "the program closes the connection, or its answer is not valid HTTP: its log may say why");
	else
		finding_mend(f, "the port gives no valid HTTP answer. If it speaks TLS, set the "
		                "label " MD_LABEL_HTTP DOOR_BACKEND_TLS "; if gRPC, " MD_LABEL_HTTP
		                "protocol=h2c; if it is the wrong one, " MD_LABEL_HTTP "port");
}

static void advise_on_protocol(struct inquiry *q, struct finding *f)
{
	struct md_internal ports;
	finding_mend(f,
	             "the ports of " MD_LABEL_HTTP_INTERNAL " must speak HTTP without TLS: take the others out of it");
	if (!md_internal_parse(&q->service->spec.labels, &ports, NULL) && ports.n == 1)
		why_update(q, f, "--label-rm " MD_LABEL_HTTP_INTERNAL);
}

static void advise(struct inquiry *q, struct finding *f, const struct streak *s, const struct str_list *callees)
{
	if (s->last->code == DOOR_CODE_NOT_HTTP) {
		advise_on_protocol(q, f);
		return;
	}

	if (has_error_status(s->last))
		advise_on_error(q, f, s, callees);
	else
		advise_without_error(q, f, s->last);

	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
	for (size_t i = 0; i < callees->n; i++)
		finding_command(f, "meshctl service logs --tail 100 %s", callees->v[i]);
}

static void show_streak(struct inquiry *q, struct finding *f, const struct streak *s)
{
	const char *success = "no success is known";
	if (s->served_ns)
		success = why_text(q, "the last success was %s ago", why_span(q, s->served_ns));

	finding_evidence(f, "%llu have failed in a row, the last one %s ago; %s", (unsigned long long)s->failures,
	                 why_span(q, s->last->failed_ns), success);
	put_callers(q, &f->evidence); /* meshctl shows the traffic only of a service that is well. */
	show_logged_error(q, f, s->last->failed_ns);
}

/* Returns whether it has added a finding about failures that go on. */
static bool assess_streak(struct inquiry *q, enum failure_kind kind)
{
	struct streak s = longest_streak(q, kind);
	if (s.failures < WHY_FAILURES_MIN)
		return false;

	bool changed = has_changed_within(q, s.last->failed_ns);
	bool explained = why_is_explained(q);
	/* Scanners ask for pages that do not exist. */
	bool by_client = kind == FAILURE_REFUSAL && (s.last->code > 400 || s.served_ns);
	/* Some programs reset the connection after a whole answer. */
	bool unsure = has_broken_off(s.last) && !error_at(q, s.last->failed_ns);
	int severity = kind == FAILURE_ERROR ? FINDING_ERROR : FINDING_WARNING;
	struct finding *f =
		why_add(q, changed || !goes_on(&s) || by_client || unsure ? FINDING_INFO : severity, FOUND_REQUESTS,
	                "requests %s %s", whose(q, s.last), outcome_of(q, s.last, changed || !recurs(&s)));
	f->harm = f->severity == FINDING_ERROR;

	if (s.last->code / 100 == 3) /* The first redirects of a loop have counted as successes. */
		s.served_ns = why_success_age(q);
	show_streak(q, f, &s);

	CLEAN_STRS struct str_list callees = { 0 };
	if (!by_client)
		why_callees(q, &callees);
	show_callees(q, f, &callees, s.last->failed_ns);

	if (changed)
		finding_mend(f, "the service or its tasks have changed since: send a request, and ask again");
	else if (s.last->answers_others)
		finding_mend(f, "nothing, if they are long polls or impatient clients: the task answers others");
	else if (explained)
		finding_mend(f, "begin with the other findings, which may be the cause");
	else
		advise(q, f, &s, &callees);
	return goes_on(&s);
}

/* Failures between successes are a note. */
static void assess_minute(struct inquiry *q)
{
	CLEAN_STRS struct str_list callees = { 0 };
	CLEAN_VEC struct minutes all = last_minutes(q, CLIENTS_ALL);
	const struct minute *m = all.data;
	if (!all.len || !why_recurs((struct why_failures){ .count = m->streaks, .last_ns = m->error_ns }))
		return;
	if (has_changed_within(q, m->error_ns) || why_is_explained(q) || WHY_HAS(q, FINDING_INFO, FOUND_REQUESTS))
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_REQUESTS, "some requests %s have failed", whose(q, m->of));
	finding_evidence(f, "%llu of %llu in the last minute, the last one %s ago", m->failed, m->requests,
	                 why_span(q, m->error_ns));
	if (m->of->code == DOOR_CODE_NOT_HTTP) {
		finding_evidence(f, "the last one was not HTTP");
		advise_on_protocol(q, f);
		return;
	}

	show_logged_error(q, f, m->error_ns);
	why_callees(q, &callees);
	show_callees(q, f, &callees, m->error_ns);

	finding_mend(f, "unless that has passed, find in the logs which requests fail");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}

/* Returns whether it has added a finding. Only the first such finding lists the callers. */
static bool assess_share(struct inquiry *q, const struct md_task *t, bool first)
{
	uint32_t lowest = SHARE_TOLD;
	uint32_t nodes = 0;

	LIST_EACH(&q->facts->shares, const struct why_share, share)
		if (streq(share->task.s, t->meta.id) && share->percent < SHARE_TOLD) {
			lowest = MIN(lowest, share->percent);
			nodes++;
		}
	if (!nodes)
		return false;

	struct finding *f = why_add(q, FINDING_WARNING, FOUND_EJECTED,
	                            "%s answers with errors while the others do not, so it gets fewer requests",
	                            why_task_name(q, t));
	finding_evidence(f,
	                 "the proxies of %u node%s give it as little as %u %% of its share (" MD_LABEL_EJECT_ERRORS ")",
	                 nodes, nodes == 1 ? "" : "s", lowest);
	finding_evidence(f, "a request that gets no answer counts as an error");
	if (first)
		put_callers(q, &f->evidence);
	why_show_log(q, f, t);
	finding_mend(f, "its log may say why; it gets its share again once it answers well");
	return true;
}

/* Returns whether it has added a finding. It is a note, because the user has asked for balancing by load. */
static bool assess_pause(struct inquiry *q, const struct md_task *t)
{
	uint32_t nodes = 0;
	LIST_EACH(&q->facts->shares, const struct why_share, share)
		if (streq(share->task.s, t->meta.id) && share->slow)
			nodes++;
	if (!nodes)
		return false;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_EJECTED,
	                            "%s is much slower than the others, so it gets few requests", why_task_name(q, t));
	finding_evidence(f, "it is paused on %u node%s (" MD_LABEL_BALANCE ")", nodes, nodes == 1 ? "" : "s");
	finding_mend(f, "its log or its node's load may say why; it gets its share again once it answers fast");
	return true;
}

static void assess_shares(struct inquiry *q)
{
	size_t told = 0;
	TASK_EACH(&q->running, t) {
		if (assess_share(q, t, told == 0) || assess_pause(q, t))
			told++;
		if (told == TASKS_TOLD)
			return;
	}
}

void why_assess_requests(struct inquiry *q)
{
	if (q->only) {
		assess_shares(q);
		return;
	}
	if (!q->running.len) {
		if (q->wanted && !q->job && why_success_age(q))
			(void)assess_streak(q, FAILURE_ERROR);
		return;
	}

	bool failing = assess_streak(q, FAILURE_ERROR);
	assess_shares(q);
	if (failing)
		return;

	assess_minute(q);
	(void)assess_streak(q, FAILURE_REFUSAL);
}
