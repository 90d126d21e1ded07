/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/processes_uv.h"

#include <sys/param.h>

#include "control/features/door/haproxy/runtime_uv.h"
#include "control/features/door/haproxy/sessions.h"

#define POLL_MIN_MS 20
#define POLL_MAX_MS 1000
#define KEEP_ALIVE_MS 20000 /* HAProxy closes the connection after a minute without a command. */

enum question { ASK_INFO, ASK_MARKS, ASK_SESSIONS };

struct door_process {
	struct door_processes *owner;
	struct door_process *next;
	uv_timer_t timer;
	uint64_t poll_ms;

	struct door_runtime *runtime;
	struct door_plan questions, details, closings; /* The questions are empty between two polls. */
	struct door_have have;
	bool enforce;  /* The process may have requests that a policy forbids. */
	bool finished; /* The process has been replaced, and has no client left. */
};

static void on_timer(uv_timer_t *t);

static void on_closed(uv_handle_t *h)
{
	free(h->data);
}

static void forget_answers(struct door_process *p)
{
	door_plan_fini(&p->questions);
	door_plan_fini(&p->details);
	door_plan_fini(&p->closings);
	door_have_fini(&p->have);
}

static void drop(struct door_process *p)
{
	struct door_process **link = &p->owner->all;
	while (*link != p)
		link = &(*link)->next;
	*link = p->next;
	if (p->owner->newest == p)
		p->owner->newest = NULL;

	door_runtime_close(p->runtime);
	forget_answers(p);
	uv_close((uv_handle_t *)&p->timer, on_closed);
}

static void schedule(struct door_process *p)
{
	bool idle = p == p->owner->newest && !p->enforce;
	uv_timer_start(&p->timer, on_timer, idle ? KEEP_ALIVE_MS : p->poll_ms, 0);
	p->poll_ms = MIN(2 * p->poll_ms, POLL_MAX_MS);
}

static void poll_soon(struct door_process *p)
{
	p->poll_ms = POLL_MIN_MS;
	if (!p->questions.commands.len)
		schedule(p);
}

static void on_polled(void *arg, const struct mesh_err *err, const struct door_command *)
{
	struct door_process *p = arg;

	if (err || p->finished) {
		drop(p);
		return;
	}

	forget_answers(p);
	schedule(p);
}

static void on_answer(void *arg, size_t index, const char *text, size_t n)
{
	struct door_process *p = arg;

	if (index == ASK_INFO)
		p->finished = door_sessions_finished(text, n);
	else if (index == ASK_MARKS)
		door_have_parse(&p->have, DOOR_ASK_MARKS, text, n);
	else if (door_plan_forbidden(p->owner->want, &p->have, text, n, &p->closings, &p->details))
		p->enforce = true;
}

static void on_detailed(void *arg, const struct mesh_err *err, const struct door_command *refused)
{
	struct door_process *p = arg;
	if (err || !p->closings.commands.len)
		on_polled(p, err, refused);
	else
		door_runtime_run(p->runtime, &p->closings, (struct door_runtime_calls){ .done = on_polled });
}

static void on_detail(void *arg, size_t, const char *text, size_t n)
{
	struct door_process *p = arg;
	door_plan_passed_on(p->owner->want, text, n, &p->closings);
}

static void on_answered(void *arg, const struct mesh_err *err, const struct door_command *refused)
{
	struct door_process *p = arg;
	const struct door_runtime_calls calls = { .answer = on_detail, .done = on_detailed };
	if (err || !p->details.commands.len)
		on_detailed(p, err, refused);
	else
		door_runtime_run(p->runtime, &p->details, calls);
}

static void on_timer(uv_timer_t *t)
{
	struct door_process *p = t->data;

	door_plan_add(&p->questions, DOOR_ANY_ANSWER, xstrdup(DOOR_ASK_INFO));
	if (p->enforce) {
		door_plan_add(&p->questions, DOOR_ANY_ANSWER, xstrdup(door_questions[DOOR_ASK_MARKS]));
		door_plan_add(&p->questions, DOOR_ANY_ANSWER, xstrdup(DOOR_ASK_SESSIONS));
	}
	p->enforce = false;

	const struct door_runtime_calls calls = { .answer = on_answer, .done = on_answered };
	door_runtime_run(p->runtime, &p->questions, calls);
}

void door_processes_connect(struct door_processes *all)
{
	if (all->newest)
		return;

	struct door_process *p = XNEW(struct door_process);
	p->owner = all;
	p->next = all->all;
	all->all = p;
	all->newest = p;

	p->timer.data = p;
	uv_timer_init(all->loop, &p->timer);
	p->runtime = door_runtime_open(all->loop, all->dir, p);
	p->poll_ms = POLL_MIN_MS;
	on_timer(&p->timer); /* Only a command shows that the connection has failed. */
}

void door_processes_replaced(struct door_processes *all)
{
	struct door_process *p = TAKE(all->newest);
	if (p)
		poll_soon(p);
}

void door_processes_enforce(struct door_processes *all)
{
	if (!all->want->clients.count)
		return;

	for (struct door_process *p = all->all; p; p = p->next) {
		if (p->enforce) /* A series of changes must not put the poll off. */
			continue;

		p->enforce = true;
		poll_soon(p);
	}
}

void door_processes_close(struct door_processes *all)
{
	while (all->all)
		drop(all->all);
}
