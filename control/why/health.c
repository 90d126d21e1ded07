/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the result of a health check by its exit code, its output and the task's sockets. */
#include <ctype.h>

#include "control/model/objects/service.h"
#include "control/why/digest.h"
#include "control/why/inquiry.h"

#define OUTPUT_SHOWN 3
#define CURL_METER "% Xferd|Dload |--:--:--"
#define PATIENCE_NS (10 * NS_PER_SEC) /* the first checks of most programs fail */
#define OPENING_NS (60 * NS_PER_SEC)  /* for a program that has opened no port yet */

static const struct md_health *health_of(const struct md_task *t)
{
	static const struct md_health none;
	return t->spec.container && t->spec.container->health ? t->spec.container->health : &none;
}

static const struct str_list *words_of(const struct inquiry *q, const struct md_task *t)
{
	return health_of(t)->test.n ? &health_of(t)->test : &why_facts_of(q, t)->health_test;
}

bool why_has_health_check(const struct inquiry *q, const struct md_task *t)
{
	return words_of(q, t)->n && !streq(words_of(q, t)->v[0], "NONE");
}

/* The check as --health-cmd takes it. */
static const char *test_of(struct inquiry *q, const struct md_task *t)
{
	const struct str_list *test = words_of(q, t);
	return test->n == 2 && streq(test->v[0], "CMD-SHELL") ? test->v[1] : why_words(q, test, 1);
}

/* "|| exit 1" hides the shell's exit code. A shell that fails at a redirection says "cannot create". */
static bool is_not_executable(const struct why_task *t)
{
	return text_has_any(t->check_output, "permission denied") &&
	       (t->check_code == 126 ||
	        (text_has_any(t->check_output, "^/bin/sh: ") && !text_has_any(t->check_output, "cannot |can't ")));
}

static bool cannot_run(const struct why_task *t)
{
	bool misses = text_has_any(t->check_output, "sh: ") &&
	              text_has_any(t->check_output, ": not found|: command not found");
	return t->check_code == 126 || t->check_code == 127 || misses || is_not_executable(t) ||
	       text_has_any(t->check_output, "executable file|syntax error|unrecognized option|invalid option");
}

/* Finds ":8000" after a host name. Returns its digits. */
static const char *port_in(const char *test)
{
	for (const char *p = strchr(test, ':'); p; p = strchr(p + 1, ':'))
		if (p > test && p[-1] != ':' && isdigit((unsigned char)p[1]))
			return p + 1;
	return NULL;
}

/* A task that has ended has no sockets, so its successor's count. */
static const struct why_task *with_sockets(const struct inquiry *q, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	for (size_t i = 0; !facts->sockets.n && md_task_ended(t) && i < q->starting.len; i++)
		facts = why_facts_of(q, q->starting.data[i]);
	return facts;
}

/* Returns the check with the port on which the program listens; NULL: the port is not the reason. */
static const char *with_right_port(struct inquiry *q, const char *test, const struct why_task *facts)
{
	const char *digits = port_in(test);
	const struct why_socket *other = NULL;
	char *end;
	unsigned long port = digits ? strtoul(digits, &end, 10) : 0;
	for (size_t i = 0; port && i < facts->sockets.n; i++) {
		const struct why_socket *s = &facts->sockets.v[i];
		if (s->port == port)
			return NULL;
		if (!other && s->protocol != MD_PROTO_UDP)
			other = s;
	}
	return other ? why_text(q, "%.*s%u%s", (int)(digits - test), test, other->port, end) : NULL;
}

/* The output is read like a log: its last error and its last lines tell most. */
static void show_output(struct finding *f, const char *output)
{
	SCH_LOCAL(why_task, read);
	struct why_digest digest = { .facts = &read };
	for (size_t n; *(output += strspn(output, "\r\n")); output += n) {
		n = strcspn(output, "\r\n");
		CLEAN_FREE char *line = xstrndup(output, n);
		const char *text = strstr(line, "curl: (") ?: line;
		if (!text_has_any(text, CURL_METER))
			why_digest_line(&digest, text, strlen(text), 0);
	}
	if (read.errors.n && read.errors.v[read.errors.n - 1].lines >= OUTPUT_SHOWN)
		finding_evidence(f, "its output: %s", read.errors.v[read.errors.n - 1].text);
	for (size_t i = read.log.n > OUTPUT_SHOWN ? read.log.n - OUTPUT_SHOWN : 0; i < read.log.n; i++)
		finding_evidence(f, "its output: %s", read.log.v[i]);
}

/* Returns the status from 400 to 499 that curl, wget or Python has printed; 0: there is none. */
static long refusal_in(const char *output)
{
	static const char *const before[] = { "returned error: ", "HTTP/1.0 ", "HTTP/1.1 ", "HTTP Error ",
		                              "response... " };
	for (size_t i = 0; i < ARRAY_SIZE(before); i++) {
		const char *at = strstr(output, before[i]);
		long status = at ? strtol(at + strlen(before[i]), NULL, 10) : 0;
		if (status / 100 == 4)
			return status;
	}
	return 0;
}

#define FAULT(...) why_add(q, severity, FOUND_HEALTH, "the health check " __VA_ARGS__)

struct finding *why_unhealthy(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t), *live = with_sockets(q, t);
	const char *test = test_of(q, t), *right = with_right_port(q, test, live);
	const struct str_list *words = words_of(q, t);
	long refusal = refusal_in(facts->check_output);
	struct finding *f;
	if (cannot_run(facts) && words->n == 2 && streq(words->v[0], "CMD") && strchr(words->v[1], ' ')) {
		f = FAULT("cannot run: CMD takes its whole line as a program's name");
		finding_mend(f, "write CMD-SHELL in place of CMD");
		why_update(q, f, "--health-cmd %s", why_quote(q, words->v[1]));
	} else if (is_not_executable(facts)) {
		f = FAULT("cannot run: the task's user may not execute its program");
		finding_mend(f, "make that executable (chmod a+rx, or mode=0555 for a config), or run a script through "
		                "its interpreter");
	} else if (cannot_run(facts)) {
		f = FAULT("cannot run: its command is mistyped, or not in the image");
		finding_mend(f, "correct the check, with a program that the image has");
		why_update(q, f, "--health-cmd 'COMMAND'");
	} else if (facts->check_late || legacy_check_is_late(facts->check_output)) {
		int64_t timeout = health_of(t)->timeout > 0 ? health_of(t)->timeout : 30 * NS_PER_SEC;
		f = FAULT("takes longer than its timeout");
		finding_mend(f, "give it more time, or use a check that ends sooner");
		why_update(q, f, "--health-timeout %llds", (long long)(timeout / NS_PER_SEC * 2 + 5));
	} else if (right) {
		f = FAULT("asks a port on which the program does not listen");
		finding_mend(f, "let it ask the program's port");
		why_update(q, f, "--health-cmd %s", why_quote(q, right));
	} else if (t->status.state == MD_TASK_STARTING && facts->ran_ns < health_of(t)->start_period) {
		f = FAULT("does not pass yet, so the task gets no traffic");
		finding_mend(f, "wait: its start period lasts another %s",
		             why_span(q, health_of(t)->start_period - facts->ran_ns));
	} else if (refusal) {
		f = FAULT("fails: its request gets the status %ld", refusal);
		finding_mend(f, "let it ask for a path that exists and needs no login, under a host name that the "
		                "program accepts");
		why_update(q, f, "--health-cmd 'COMMAND'");
	} else {
		const char *lives = t->status.state == MD_TASK_RUNNING ? "may be stopped soon" : "gets no traffic";
		f = FAULT("fails, so the task %s", md_task_ended(t) ? "was stopped" : lives);
		finding_mend(f, "correct the check or what it finds; if the program only starts slowly, give it time");
		why_update(q, f, "--health-cmd 'COMMAND'");
		why_update(q, f, "--health-start-period %llds",
		           (long long)(health_of(t)->start_period / NS_PER_SEC * 2 + 60));
	}
	if (*test)
		finding_evidence(f, "the check: %.*s", WHY_LINE_MAX, test);
	if (facts->failed_checks && facts->check_code > 0)
		finding_evidence(f, "it ends with exit code %lld in %s", (long long)facts->check_code,
		                 why_task_name(q, t));
	show_output(f, facts->check_output);
	if (live->sockets_known && !cannot_run(facts))
		finding_evidence(f, "the program listens on %s", why_sockets(q, live));
	else if (port_in(test) && t->endpoint.ports.n == 1 &&
	         strtoul(port_in(test), NULL, 10) != t->endpoint.ports.v[0].target)
		finding_evidence(f, "the check asks another port than %u, to which the published port leads",
		                 t->endpoint.ports.v[0].target);
	if (!cannot_run(facts) && !right)
		why_show_log(q, f, t);
	return f;
}

void why_assess_health(struct inquiry *q)
{
	const struct why_tasks *lists[] = { &q->starting, &q->running };
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		TASK_EACH(lists[i], t) {
			const struct why_task *facts = why_facts_of(q, t);
			if (!facts->failed_checks || WHY_HAS(q, FINDING_WARNING, FOUND_HEALTH))
				continue;
			int64_t patience = facts->sockets_known && !facts->sockets.n ? OPENING_NS : PATIENCE_NS;
			bool young = facts->ran_ns < MAX(patience, health_of(t)->start_period);
			bool early = t->status.state == MD_TASK_RUNNING ? facts->failed_checks < 2 : young;
			int severity = early ? FINDING_INFO : FINDING_WARNING;
			why_unhealthy(q, cannot_run(facts) ? why_severity_by_tasks(q) : severity, t);
			return;
		}
}
