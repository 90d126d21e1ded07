/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the result of a health check by its exit code, its output and the task's sockets. */
#include <ctype.h>

#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/why/digest.h"
#include "control/why/inquiry.h"

#define OUTPUT_SHOWN 3
#define CURL_METER "% Xferd|Dload |--:--:--"
#define PATIENCE_NS (10 * NS_PER_SEC) /* The first checks of most programs fail. */
#define OPENING_NS (60 * NS_PER_SEC)  /* A program that has opened no port yet gets more time. */
#define DEFAULT_TIMEOUT_NS (30 * NS_PER_SEC)

/* The advice doubles a duration that is too short, and adds these seconds. */
#define EXTRA_TIMEOUT_S 5
#define EXTRA_START_PERIOD_S 60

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

/* Returns the check as --health-cmd takes it. */
static const char *test_of(struct inquiry *q, const struct md_task *t)
{
	const struct str_list *test = words_of(q, t);
	return test->n == 2 && streq(test->v[0], "CMD-SHELL") ? test->v[1] : why_words(q, test, 1);
}

static bool is_not_executable(int64_t code, const char *output)
{
	if (!text_has_any(output, "permission denied"))
		return false;
	if (code == WHY_EXIT_NOT_EXECUTABLE)
		return true;

	/* "|| exit 1" hides the shell's exit code. A shell that fails at a redirection says "cannot create". */
	return text_has_any(output, "^/bin/sh: ") && !text_has_any(output, "cannot |can't ");
}

bool why_check_cannot_run(int64_t code, const char *output)
{
	if (code == WHY_EXIT_NOT_EXECUTABLE || code == WHY_EXIT_NOT_FOUND || is_not_executable(code, output))
		return true;
	if (text_has_any(output, "sh: ") && text_has_any(output, ": not found|: command not found"))
		return true;
	return text_has_any(output, "executable file|syntax error|unrecognized option|invalid option");
}

static bool cannot_run(const struct why_task *t)
{
	return why_check_cannot_run(t->check_code, t->check_output);
}

/* Finds ":8000" after a host name. Returns its digits. */
static const char *port_in(const char *test)
{
	for (const char *p = strchr(test, ':'); p; p = strchr(p + 1, ':'))
		if (p > test && p[-1] != ':' && isdigit((unsigned char)p[1]))
			return p + 1;
	return NULL;
}

/* A task that has ended has no sockets, so the facts of a starting task stand in. */
static const struct why_task *with_sockets(const struct inquiry *q, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	if (facts->sockets.n || !md_task_ended(t))
		return facts;

	TASK_EACH(&q->starting, successor) {
		facts = why_facts_of(q, successor);
		if (facts->sockets.n)
			break;
	}
	return facts;
}

/* Returns the check with the port on which the program listens, or NULL if the port is not at fault. */
static const char *with_right_port(struct inquiry *q, const char *test, const struct why_task *facts)
{
	const char *digits = port_in(test);
	if (!digits)
		return NULL;

	char *end;
	unsigned long port = strtoul(digits, &end, 10);
	if (!port)
		return NULL;

	const struct why_socket *other = NULL;
	LIST_EACH(&facts->sockets, const struct why_socket, s) {
		if (s->port == port)
			return NULL;
		if (!other && s->protocol != MD_PROTO_UDP)
			other = s;
	}
	return other ? why_text(q, "%.*s%u%s", (int)(digits - test), test, other->port, end) : NULL;
}

/* Reads the output of a check like a log, without the progress meter of curl. */
static void digest_output(const char *output, struct why_task *out)
{
	struct why_digest digest = { .facts = out };
	CLEAN_FREE char *copy = xstrdup(output);

	for (char *rest = copy; rest;) {
		const char *line = strsep(&rest, "\r\n");
		const char *text = strstr(line, "curl: (") ?: line;
		if (!text_has_any(text, CURL_METER))
			why_digest_line(&digest, text, strlen(text), 0);
	}
}

/* Shows the last lines of the output, and its last error if that is not among them. */
static void show_output(struct finding *f, const char *output)
{
	SCH_LOCAL(why_task, digested);
	digest_output(output, &digested);

	const struct why_error *last = digested.errors.n ? &digested.errors.v[digested.errors.n - 1] : NULL;
	if (last && last->lines >= OUTPUT_SHOWN)
		finding_evidence(f, "its output: %s", last->text);

	size_t shown = MIN(digested.log.n, OUTPUT_SHOWN);
	for (size_t i = digested.log.n - shown; i < digested.log.n; i++)
		finding_evidence(f, "its output: %s", digested.log.v[i]);
}

/* Returns the status from 400 to 499 that curl, wget or Python has printed, or 0. */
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

static struct finding *tell_cannot_run(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct str_list *words = words_of(q, t);
	const struct why_task *facts = why_facts_of(q, t);
	struct finding *f;

	if (words->n == 2 && streq(words->v[0], "CMD") && strchr(words->v[1], ' ')) {
		f = FAULT("cannot run: CMD takes its whole line as a program's name");
		finding_mend(f, "write CMD-SHELL in place of CMD");
		why_update(q, f, "--health-cmd %s", why_quote(q, words->v[1]));
	} else if (is_not_executable(facts->check_code, facts->check_output)) {
		f = FAULT("cannot run: the task's user may not execute its program");
		finding_mend(f, "make that executable (chmod a+rx, or mode=0555 for a config), or run a script through "
		                "its interpreter");
	} else {
		f = FAULT("cannot run: its command is mistyped, or not in the image");
		finding_mend(f, "correct the check, with a program that the image has");
		why_update(q, f, "--health-cmd 'COMMAND'");
	}
	return f;
}

static const char *consequence_for(const struct md_task *t)
{
	if (md_task_ended(t))
		return "was stopped";
	if (t->status.state == MD_TASK_RUNNING)
		return "may be stopped soon";
	return "gets no traffic";
}

/* Explains a check that runs and fails. corrected is the result of with_right_port. */
static struct finding *tell_failing(struct inquiry *q, int severity, const struct md_task *t, const char *corrected)
{
	const struct why_task *facts = why_facts_of(q, t);
	long refusal = refusal_in(facts->check_output);
	struct finding *f;

	if (facts->check_late) {
		int64_t timeout = health_of(t)->timeout > 0 ? health_of(t)->timeout : DEFAULT_TIMEOUT_NS;
		f = FAULT("takes longer than its timeout");
		finding_mend(f, "give it more time, or use a check that ends sooner");
		why_update(q, f, "--health-timeout %llds", (long long)(timeout / NS_PER_SEC * 2 + EXTRA_TIMEOUT_S));
	} else if (corrected) {
		f = FAULT("asks a port on which the program does not listen");
		finding_mend(f, "let it ask the program's port");
		why_update(q, f, "--health-cmd %s", why_quote(q, corrected));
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
		f = FAULT("fails, so the task %s", consequence_for(t));
		finding_mend(f, "correct the check or what it finds; if the program only starts slowly, give it time");
		why_update(q, f, "--health-cmd 'COMMAND'");
		why_update(q, f, "--health-start-period %llds",
		           (long long)(health_of(t)->start_period / NS_PER_SEC * 2 + EXTRA_START_PERIOD_S));
		finding_or(f);
	}
	return f;
}

static void show_published_port(struct finding *f, const struct md_task *t, const char *test)
{
	const char *digits = port_in(test);
	if (!digits || t->endpoint.ports.n != 1)
		return;

	uint32_t target = t->endpoint.ports.v[0].target;
	if (strtoul(digits, NULL, 10) != target)
		finding_evidence(f, "the check asks another port than %u, to which the published port leads", target);
}

struct finding *why_unhealthy(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_task *live = with_sockets(q, t);
	const char *test = test_of(q, t);
	const char *corrected = with_right_port(q, test, live);
	bool runs = !cannot_run(facts);
	struct finding *f = runs ? tell_failing(q, severity, t, corrected) : tell_cannot_run(q, severity, t);

	if (*test && !q->facts->files_hidden)
		finding_evidence(f, "the check: %.*s", WHY_LINE_MAX, test);
	if (facts->failed_checks && facts->check_code > 0)
		finding_evidence(f, "it ends with exit code %lld in %s", (long long)facts->check_code,
		                 why_task_name(q, t));
	show_output(f, facts->check_output);

	if (runs && live->sockets_known)
		finding_evidence(f, "the program listens on %s", why_sockets(q, live));
	else
		show_published_port(f, t, test);

	if (runs && !corrected)
		why_show_log(q, f, t);
	return f;
}

static int severity_of(const struct inquiry *q, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);

	if (cannot_run(facts))
		return why_severity_by_tasks(q);
	if (t->status.state == MD_TASK_RUNNING)
		return facts->failed_checks > 1 ? FINDING_WARNING : FINDING_INFO;

	int64_t patience_ns = why_listens_nowhere(facts) ? OPENING_NS : PATIENCE_NS;
	bool young = facts->ran_ns < MAX(patience_ns, health_of(t)->start_period);
	return young ? FINDING_INFO : FINDING_WARNING;
}

static const struct md_task *first_unhealthy(const struct inquiry *q, const struct why_tasks *tasks)
{
	TASK_EACH(tasks, t)
		if (why_facts_of(q, t)->failed_checks)
			return t;
	return NULL;
}

void why_assess_health(struct inquiry *q)
{
	const struct md_task *t = first_unhealthy(q, &q->starting) ?: first_unhealthy(q, &q->running);
	if (t && !WHY_HAS(q, FINDING_WARNING, FOUND_HEALTH))
		why_unhealthy(q, severity_of(q, t), t);
}
