/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A round writes the files, asks the process what it has, sends the difference, and reloads if it must. It remembers
 * nothing about the process, so adoption, a crash and a command that was cut short need no code of their own.
 */
#include "control/features/door/haproxy/proxy_uv.h"

#include <sys/param.h>

#include "base/os/log.h"
#include "control/features/door/haproxy/checks.h"
#include "control/features/door/haproxy/files.h"
#include "control/features/door/haproxy/processes_uv.h"
#include "control/features/door/haproxy/runtime_uv.h"

#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 10000
#define SWEEP_MIN_MS 20
#define SWEEP_MAX_MS 1000

enum phase {
	IDLE,
	CHANGING,  /* A round talks to the process. */
	RELOADING, /* The owner starts a process. */
	SWEEPING,  /* A sweep closes connections that should have ended, and reads the results of checks. */
};

struct door_proxy {
	struct door_proxy_opts o;
	uv_timer_t timer;
	enum phase phase;

	const struct door_state *state;
	struct door_node node;
	unsigned changed; /* These bits of enum door_changed have come since the last round began. */
	bool round_due;   /* Another round must follow. */
	bool renew;       /* The next round must end with a new process. */
	bool absent;      /* No process runs, so a question would only wait in the socket. */
	bool in_sync;     /* The process has what the files have. */

	uint64_t version; /* This round applies the state of this version. */
	struct door_want want;
	char config[DOOR_MARK_MAX];
	struct door_text bans_before;
	struct map refused; /* This maps the mark of a certificate to why HAProxy does not load it. */
	struct door_files files;

	struct door_processes processes;
	struct door_runtime *runtime;
	struct door_plan plan, closings;
	struct door_have have;
	unsigned major; /* This keeps have.major between rounds. */
	bool sweep_again;
	bool new_policy;           /* The routes have changed, and may forbid requests that are running. */
	uint64_t retry_ms;         /* This is the last pause before a retry, or 0 if nothing has failed. */
	uint64_t sweep_ms;         /* This is the pause before the next sweep, or 0 if none is needed. */
	char *problem;             /* This text was reported last. */
	char *failure;             /* This says why the last reload has failed. */
	struct mesh_err write_err; /* If the files could not be written, the round only runs door_plan_hold. */
};

static void on_timer(uv_timer_t *t);

static void disconnect(struct door_proxy *p)
{
	door_runtime_close(TAKE(p->runtime));
	door_plan_fini(&p->plan);
	door_plan_fini(&p->closings);
	door_have_fini(&p->have);
}

static void go_idle(struct door_proxy *p, uint64_t pause_ms)
{
	disconnect(p);
	p->phase = IDLE;

	if (p->round_due)
		uv_timer_start(&p->timer, on_timer, pause_ms, 0);
	else if (p->sweep_ms)
		uv_timer_start(&p->timer, on_timer, p->sweep_ms, 0);
}

static uint64_t backoff_ms(uint64_t ms, uint64_t min, uint64_t max)
{
	if (ms < min)
		return min;
	return MIN(2 * ms, max);
}

static void report(struct door_proxy *p, const char *text)
{
	if (streq(text, p->problem))
		return;

	str_set(&p->problem, text);
	p->o.problem(p->o.arg, text);
}

static void retry_later(struct door_proxy *p, const char *why)
{
	p->round_due = true;
	p->retry_ms = backoff_ms(p->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
	go_idle(p, p->retry_ms);
	report(p, why);
}

static bool has_checks(const struct door_proxy *p)
{
	return door_checks_pending(&p->want, DOOR_CHECK_BACKEND) ||
	       door_checks_pending(&p->want, DOOR_CHECK_H2_BACKEND);
}

static void enforce_policy(struct door_proxy *p)
{
	door_processes_connect(&p->processes);
	if (p->new_policy)
		door_processes_enforce(&p->processes);
	p->new_policy = false;
}

static void succeed(struct door_proxy *p)
{
	if (has_checks(p))
		p->sweep_ms = SWEEP_MIN_MS;
	enforce_policy(p);
	p->in_sync = true;
	p->retry_ms = 0;
	buf_fini(&p->bans_before.text);
	p->bans_before.mark[0] = '\0';
	go_idle(p, 0);

	report(p, p->want.problem ? p->want.problem : p->want.cert_problem);
	if (!uv_is_closing((uv_handle_t *)&p->timer)) /* The callback for problems may have closed the proxy. */
		p->o.applied(p->o.arg, p->version);
}

static void reload(struct door_proxy *p)
{
	disconnect(p);
	p->phase = RELOADING;
	p->renew = false;
	p->o.reload(p->o.arg);
}

static void add_question(struct door_proxy *p, const char *question)
{
	door_plan_add(&p->plan, DOOR_ANY_ANSWER, xstrdup(question));
}

static void send_questions(struct door_proxy *p, struct door_runtime_calls calls)
{
	p->runtime = door_runtime_open(p->o.loop, p->files.dir, p);
	door_runtime_run(p->runtime, &p->plan, calls);
}

static void on_changed(void *arg, const struct mesh_err *err, const struct door_command *refused)
{
	struct door_proxy *p = arg;
	if (p->write_err.code) {
		retry_later(p, p->write_err.msg);
	} else if (refused) {
		CLEAN_FREE char *command = xstrndup(refused->text, strcspn(refused->text, "\n"));
		log_info("the proxy is reloaded instead of a command command=\"%s\" answer=\"%s\"", command, err->msg);
		reload(p);
	} else if (err) {
		retry_later(p, err->msg);
	} else if (p->plan.reload || p->renew) {
		reload(p);
	} else {
		succeed(p);
	}
}

static void on_round_answer(void *arg, size_t index, const char *text, size_t n)
{
	struct door_proxy *p = arg;
	door_have_parse(&p->have, (enum door_question)index, text, n);
	if (index == DOOR_ASK_VERSION)
		p->major = p->have.major;
}

const struct door_want *door_proxy_want(const struct door_proxy *p)
{
	return &p->want;
}

unsigned door_proxy_major(const struct door_proxy *p)
{
	return p ? p->major : 0;
}

static void on_round_answered(void *arg, const struct mesh_err *err, const struct door_command *)
{
	struct door_proxy *p = arg;

	if (err && p->write_err.code) {
		retry_later(p, p->write_err.msg);
		return;
	}
	if (err) {
		p->absent = true;
		reload(p);
		return;
	}

	door_plan_fini(&p->plan);
	if (p->write_err.code)
		door_plan_hold(&p->plan, &p->want, &p->have);
	else
		door_plan(&p->want, p->config, &p->bans_before, &p->have, &p->plan);

	p->sweep_ms = SWEEP_MIN_MS;
	if (p->plan.commands.len)
		door_runtime_run(p->runtime, &p->plan, (struct door_runtime_calls){ .done = on_changed });
	else
		on_changed(p, NULL, NULL);
}

static void update_want(struct door_proxy *p)
{
	if ((p->changed & DOOR_CHANGED_BANS) && !p->bans_before.mark[0]) {
		p->bans_before = p->want.bans;
		p->want.bans = (struct door_text){ 0 };
	}

	char routes_before[DOOR_MARK_MAX];
	memcpy(routes_before, p->want.routes.mark, sizeof(routes_before));
	door_want_update(&p->want, p->state, p->changed, &p->node, &p->refused);
	if (!streq(routes_before, p->want.routes.mark))
		p->new_policy = true;

	p->version = p->state->version;
	p->changed = 0;
	p->round_due = false;
}

static int write_files(struct door_proxy *p)
{
	if (p->retry_ms) /* The last round may have failed because somebody has removed the files. */
		door_files_forget(&p->files);

	bool changed = true;
	int rc = door_files_write(&p->files, &p->want, uv_available_parallelism(), p->config, &changed, &p->write_err);
	p->write_err.code = rc;
	if (rc || changed)
		p->in_sync = false;
	return rc;
}

static void begin_round(struct door_proxy *p)
{
	update_want(p);

	/* Even without new files, a running process must hold the requests for names that have a new protection. */
	int rc = write_files(p);
	if (rc && (p->absent || !p->want.guards.n)) {
		retry_later(p, p->write_err.msg);
		return;
	}

	if (p->in_sync && !p->renew) {
		succeed(p);
		return;
	}
	if (p->absent) {
		reload(p);
		return;
	}

	p->phase = CHANGING;
	door_processes_connect(&p->processes); /* After a reload it would be too late. */
	for (size_t i = 0; i < DOOR_QUESTION_MAX; i++)
		add_question(p, door_questions[i]);
	send_questions(p, (struct door_runtime_calls){ .answer = on_round_answer, .done = on_round_answered });
}

/* After a failure HAProxy closes idle connections by itself, within seconds. */
static void on_swept(void *arg, const struct mesh_err *err, const struct door_command *)
{
	struct door_proxy *p = arg;

	if ((!err && p->sweep_again) || has_checks(p))
		p->sweep_ms = backoff_ms(p->sweep_ms, SWEEP_MIN_MS, SWEEP_MAX_MS);
	else
		p->sweep_ms = 0;
	go_idle(p, 0);
}

static void on_sweep_answer(void *arg, size_t index, const char *text, size_t n)
{
	struct door_proxy *p = arg;
	const char *question = p->plan.commands.data[index].text;

	if (streq(question, DOOR_ASK_CONNECTIONS))
		p->sweep_again = door_plan_idle(text, n, &p->closings);
	else
		door_checks_parse(&p->want, text, n, p->o.checked, p->o.arg);
}

static void on_sweep_answered(void *arg, const struct mesh_err *err, const struct door_command *refused)
{
	struct door_proxy *p = arg;
	if (err || !p->closings.commands.len)
		on_swept(p, err, refused);
	else
		door_runtime_run(p->runtime, &p->closings, (struct door_runtime_calls){ .done = on_swept });
}

static void begin_sweep(struct door_proxy *p)
{
	p->phase = SWEEPING;

	add_question(p, DOOR_ASK_CONNECTIONS);
	if (door_checks_pending(&p->want, DOOR_CHECK_BACKEND))
		add_question(p, DOOR_ASK_CHECKS);
	if (door_checks_pending(&p->want, DOOR_CHECK_H2_BACKEND))
		add_question(p, DOOR_ASK_CHECKS_H2);

	send_questions(p, (struct door_runtime_calls){ .answer = on_sweep_answer, .done = on_sweep_answered });
}

static void on_timer(uv_timer_t *t)
{
	struct door_proxy *p = t->data;
	if (p->round_due)
		begin_round(p);
	else
		begin_sweep(p);
}

struct door_proxy *door_proxy_new(const struct door_proxy_opts *o)
{
	struct door_proxy *p = XNEW(struct door_proxy);
	p->o = *o;
	p->files.dir = xstrdup(o->dir);
	p->o.dir = p->files.dir;
	p->changed = DOOR_CHANGED_ALL;
	p->absent = !door_files_exist(&p->files);
	p->processes = (struct door_processes){ .loop = o->loop, .dir = p->files.dir, .want = &p->want };

	p->timer.data = p;
	uv_timer_init(o->loop, &p->timer);
	return p;
}

void door_proxy_update(struct door_proxy *p, const struct door_state *state, unsigned changed,
                       const struct door_node *node)
{
	p->state = state;
	p->node = *node;
	p->changed |= changed;
	p->round_due = true;
	if (p->phase != IDLE)
		return;

	if (changed & DOOR_CHANGED_CERTS) /* The cause of a refusal may have passed. */
		map_free_values(&p->refused);

	/* A change shortens the pause after a failure, because a drain cannot wait. A series of changes shares one retry. */
	if (!p->retry_ms)
		go_idle(p, 0);
	else if (uv_timer_get_due_in(&p->timer) > RETRY_MIN_MS)
		go_idle(p, RETRY_MIN_MS);
}

void door_proxy_renew(struct door_proxy *p)
{
	if (!p->state)
		return;

	p->renew = true;
	p->round_due = true;
	if (p->phase == IDLE)
		go_idle(p, 0);
}

void door_proxy_replace(struct door_proxy *p)
{
	if (!p->state || p->phase == RELOADING)
		return;

	p->absent = true;
	p->renew = true;
	p->round_due = true;
	go_idle(p, 0);
}

/* Copies the clause of text that contains pos: from the colon or newline before it, to the end of the line. */
static char *clause_dup(const char *text, const char *pos)
{
	const char *begin = pos;
	while (begin > text && begin[-1] != '\n' && begin[-1] != ':')
		begin--;
	begin += strspn(begin, " ");

	return xstrndup(begin, strcspn(begin, "\n"));
}

/* One certificate that HAProxy does not load must not keep other names from being served. Its failure names the file. */
static bool refuse_named_certs(struct door_proxy *p, const char *failure)
{
	bool any = false;
	MAP_FOREACH(&p->want.certs, e) {
		const struct door_pem *c = e->value;
		const char *mention = strstr(failure, c->file);
		if (!mention)
			continue;

		free(map_put(&p->refused, c->pem.mark, clause_dup(failure, mention)));
		any = true;
	}
	return any;
}

static void on_reloaded(uv_timer_t *t)
{
	struct door_proxy *p = t->data;
	p->absent = false;
	door_processes_replaced(&p->processes);
	succeed(p);
}

static void on_not_reloaded(uv_timer_t *t)
{
	struct door_proxy *p = t->data;
	CLEAN_FREE char *failure = TAKE(p->failure);
	if (!refuse_named_certs(p, failure)) {
		retry_later(p, failure);
		return;
	}

	p->changed |= DOOR_CHANGED_CERTS;
	p->round_due = true;
	go_idle(p, 0);
}

void door_proxy_reloaded(struct door_proxy *p, const char *failure)
{
	if (p->phase != RELOADING)
		return;

	str_set(&p->failure, failure);
	uv_timer_start(&p->timer, failure ? on_not_reloaded : on_reloaded, 0, 0);
}

void door_proxy_started(struct door_proxy *p)
{
	door_processes_replaced(&p->processes);
	p->in_sync = false;
	p->absent = false;
	p->round_due = p->state != NULL;
	if (p->phase != RELOADING)
		go_idle(p, 0);
}

static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct door_proxy *p = h->data;
	door_want_fini(&p->want);
	buf_fini(&p->bans_before.text);
	map_free_values(&p->refused);
	door_files_forget(&p->files);
	free(p->files.dir);
	free(p->problem);
	free(p->failure);
}

void door_proxy_close(struct door_proxy *p)
{
	if (!p)
		return;
	disconnect(p);
	door_processes_close(&p->processes);
	uv_close((uv_handle_t *)&p->timer, on_closed);
}
