/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/health_uv.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "control/agent/core/record.h"
#include "control/agent/core/work.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/events.h"
#include "control/agent/task/health.h"
#include "control/agent/task/own_names.h"
#include "control/agent/task/readiness.h"
#include "control/agent/volume/fenced.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"

#define READY_TIMEOUT_MIN_NS (5 * NS_PER_SEC)

struct health {
	struct agent *a;
	struct atask *t; /* valid until health_stop */
	void (*on_result)(struct health *h, bool ok);
	struct health_count count;
	struct readiness_pace pace;
	struct str_list argv;
	int64_t timeout, began;
	int64_t began_turns; /* when it began, by turns_now() */
	struct agent_exec *exec;
	uv_timer_t timer; /* the next probe, or the timeout of this one */
	bool stopping, closed, timed_out, was_frozen;
	bool has_own_names; /* The task's /etc/hosts has the names of its service. */
	int code;           /* exit code of the last probe */
	char last[4096];    /* the beginning of its output */
	size_t last_len;
};

static void on_next(uv_timer_t *timer);

static void schedule(struct health *h)
{
	int64_t wait = health_wait(&h->count, clock_mono_ns());
	uv_timer_start(&h->timer, on_next, (uint64_t)(wait / NS_PER_MS), 0);
}

static void on_closed(uv_handle_t *handle)
{
	struct health *h = handle->data;
	struct agent *a = h->a;
	strs_clear(&h->argv);
	free(h);
	agent_unpend(a);
}

/* Frees h once it is stopped and no probe runs. Its task may be gone before. */
static void maybe_close(struct health *h)
{
	if (!h->stopping || h->exec || h->closed)
		return;
	h->closed = true;
	uv_close((uv_handle_t *)&h->timer, on_closed);
}

static void set_health(struct atask *t, const char *text)
{
	if (!strcmp(t->health_text, text))
		return;
	char action[40];
	snprintf(t->health_text, sizeof(t->health_text), "%s", text);
	if (strcmp(text, "starting")) {
		snprintf(action, sizeof(action), "health_status: %s", text);
		agent_emit(t, action, NULL, NULL);
	}
}

/* Returns the probe that has just ended. The caller frees its output. */
static struct agent_probe last_probe(const struct health *h, const char *check)
{
	int64_t now = clock_wall_ns();
	struct agent_probe p = { .start = now - (clock_mono_ns() - h->began), .end = now, .code = h->code };
	if (!h->timed_out) {
		p.output = xstrndup(h->last, h->last_len);
		return p;
	}

	bool whole = h->timeout % NS_PER_SEC == 0;
	p.code = -1;
	p.late = true;
	p.output = xasprintf("%s check exceeded timeout (%lld%s)%s%.*s", check,
	                     (long long)(h->timeout / (whole ? NS_PER_SEC : NS_PER_MS)), whole ? "s" : "ms",
	                     h->last_len ? ": " : "", (int)h->last_len, h->last);
	return p;
}

/* Adds the result to those that docker inspect shows. */
static void keep_result(struct health *h, bool ok)
{
	struct agent_probes *ps = &h->t->probes;
	if (ps->n == AGENT_PROBES) {
		free(ps->v[0].output);
		memmove(ps->v, ps->v + 1, (AGENT_PROBES - 1) * sizeof(*ps->v));
		ps->n--;
	}
	ps->v[ps->n++] = last_probe(h, "Health");
	ps->failing = ok ? 0 : ps->failing + 1;
}

/* Only these tasks take turns, so the checks of others cause no writes. */
static void report_last_check(const struct health *h)
{
	struct md_task *task = &h->t->rec.task;
	int last = (int)health_last_check(&h->count, clock_mono_ns());
	if (last == task->status.last_check)
		return;
	if (!md_is_stateful(&task->service_labels) && !md_ready_command(&task->service_labels))
		return;

	task->status.last_check = last;
	atask_report(h->t);
	atask_save(h->t);
}

static void set_own_names(struct health *h, bool wanted)
{
	if (h->has_own_names != wanted)
		own_names_apply(h->t, wanted);
	h->has_own_names = wanted;
}

static void on_health_result(struct health *h, bool ok)
{
	struct atask *t = h->t;
	set_own_names(h, false);
	keep_result(h, ok);
	enum health_verdict before = h->count.verdict;
	health_result(&h->count, ok, h->began);
	if (!ok)
		log_debug("health check failed task=%s fails=%lld timeout=%d output=%.*s", t->rec.task.meta.id,
		          (long long)h->count.fails, h->timed_out, (int)h->last_len, h->last);
	schedule(h);
	report_last_check(h);
	if (h->count.verdict == before)
		return;
	bool healthy = h->count.verdict == HEALTH_HEALTHY;
	set_health(t, healthy ? "healthy" : "unhealthy");
	atask_event(t, &(struct tk_event){ .kind = healthy ? TK_HEALTHY : TK_UNHEALTHY });
}

/* The interval counts from the start of one check to the start of the next. */
static void on_ready_result(struct health *h, bool ok)
{
	struct atask *t = h->t;
	if (ok)
		h->count.verdict = HEALTH_HEALTHY; /* This ends the early probes. */
	int64_t wait = h->began + health_wait(&h->count, h->began) - clock_mono_ns();
	uv_update_time(h->a->loop);
	uv_timer_start(&h->timer, on_next, (uint64_t)MAX(wait / NS_PER_MS, 1), 0);

	struct agent_probe probe = last_probe(h, "Readiness");
	bool changed = readiness_take(&t->rec.task.status, &h->pace, &probe);
	free(probe.output);
	if (!changed && !t->verdict_adopted)
		return;

	t->verdict_adopted = false;
	atask_report(t);
	atask_save(t);
}

static bool on_data(void *arg, int, const uint8_t *p, size_t n)
{
	struct health *h = arg;
	size_t room = sizeof(h->last) - h->last_len;
	n = n < room ? n : room;
	memcpy(h->last + h->last_len, p, n);
	h->last_len += n;
	return true;
}

static void on_exit_(void *arg, int code, const struct mesh_err *err)
{
	struct health *h = arg;
	h->code = code;
	if (err && err->code) /* the probe did not start */
		on_data(h, STDERR_FILENO, (const uint8_t *)err->msg, strlen(err->msg));
	h->exec = NULL;
	if (h->stopping)
		maybe_close(h);
	else
		h->on_result(h, code == 0 && !h->timed_out);
}

/* The agent closes, and has ended the probe. */
static void on_drop(void *arg)
{
	struct health *h = arg;
	h->exec = NULL;
	maybe_close(h);
}

static bool is_frozen(const struct atask *t)
{
	return t->frozen || fenced_now(t->a, t->rec.task.meta.id);
}

static void on_timeout(uv_timer_t *timer)
{
	struct health *h = timer->data;
	/* If meshd itself was paused, the probe may have succeeded meanwhile: turns_now() does not count that time. */
	int64_t left = h->timeout - (turns_now() - h->began_turns);
	bool frozen = is_frozen(h->t);
	if (frozen || h->was_frozen) /* the probe was frozen too, and it gets its time again */
		left = h->timeout;
	h->was_frozen = frozen;
	if (left > 10 * NS_PER_MS) {
		uv_timer_start(timer, on_timeout, (uint64_t)(left / NS_PER_MS), 0);
		return;
	}
	h->timed_out = true;
	if (h->exec)
		agent_exec_kill(h->exec);
}

static void on_next(uv_timer_t *timer)
{
	static const struct agent_exec_ops ops = { .on_data = on_data, .on_exit = on_exit_, .on_drop = on_drop };
	struct health *h = timer->data;
	struct mesh_err err = { 0 };
	struct agent_exec_spec spec = { .cmd = h->argv };
	/* A paused container cannot answer. It stays healthy, but is not ready. */
	if ((h->t->paused && h == h->t->health) || is_frozen(h->t)) {
		schedule(h);
		return;
	}
	/* All programs of the task see the names, so a task that passes its checks does not get them. */
	if (h == h->t->health)
		set_own_names(h, h->count.verdict != HEALTH_HEALTHY || h->count.fails > 0);

	h->last_len = 0;
	h->timed_out = false;
	h->code = -1;
	h->began = clock_mono_ns();
	h->began_turns = turns_now();
	if (agent_exec_start(h->t->a, h->t->rec.container_id, &spec, &ops, h, &h->exec, &err)) {
		log_debug("health check cannot run task=%s reason=%s", h->t->rec.task.meta.id, err.msg);
		h->exec = NULL;
		if (h == h->t->ready_check)
			on_data(h, STDERR_FILENO, (const uint8_t *)err.msg, strlen(err.msg));
		h->on_result(h, false);
		return;
	}
	uv_timer_start(&h->timer, on_timeout, (uint64_t)(h->timeout / NS_PER_MS), 0);
}

static struct health *check_new(struct atask *t, const struct md_health *md,
                                void (*on_result)(struct health *h, bool ok))
{
	struct health *h = XNEW(struct health);
	h->on_result = on_result;
	h->a = t->a;
	h->t = t;
	h->timeout = md->timeout;
	health_command(md, &h->argv);
	health_begin(&h->count, md, clock_mono_ns());

	uv_timer_init(t->a->loop, &h->timer);
	h->timer.data = h;
	t->a->pending++;
	return h;
}

void health_start(struct atask *t, const struct md_health *md)
{
	if (t->health)
		return;
	struct health *h = t->health = check_new(t, md, on_health_result);
	/* A task with a health check is in TK_RUN here only if it was taken over after a restart of meshd, healthy. */
	bool was_healthy = tk_gated(&t->sm) && t->sm.phase == TK_RUN;
	if (was_healthy)
		h->count.verdict = HEALTH_HEALTHY;
	own_names_apply(t, false); /* The last daemon may have died during a check. */
	set_health(t, was_healthy ? "healthy" : "starting");
	schedule(h);
}

static void check_stop(struct health *h)
{
	if (!h)
		return;
	h->stopping = true;
	set_own_names(h, false);
	uv_timer_stop(&h->timer);
	if (h->exec)
		agent_exec_kill(h->exec);
	maybe_close(h);
}

void health_stop(struct atask *t)
{
	check_stop(TAKE(t->health));
}

void ready_check_stop(struct atask *t)
{
	check_stop(TAKE(t->ready_check));
}

void ready_check_follow(struct atask *t)
{
	const struct str_map *labels = &t->rec.task.service_labels;
	if (!tk_running(&t->sm) || t->sm.phase > TK_STOP || t->a->closing) {
		ready_check_stop(t);
		return;
	}
	if (t->ready_check || !md_ready_command(labels))
		return;

	int64_t interval = md_ready_interval_ns(labels);
	struct md_health check = { .interval = interval, .timeout = MAX(interval, READY_TIMEOUT_MIN_NS) };
	md_ready_test(labels, &check.test);
	t->ready_check = check_new(t, &check, on_ready_result);
	strs_clear(&check.test);
	uv_timer_start(&t->ready_check->timer, on_next, 0, 0);
}
