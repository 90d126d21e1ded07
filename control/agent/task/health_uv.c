/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/health_uv.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "control/agent/core/work.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/events.h"
#include "control/agent/task/health.h"
#include "control/agent/volume/fenced.h"

struct health {
	struct agent *a;
	struct atask *t; /* valid until health_stop */
	struct health_count count;
	struct str_list argv;
	int64_t timeout, began;
	int64_t began_turns; /* when it began, by turns_now() */
	struct agent_exec *exec;
	uv_timer_t timer; /* the next probe, or the timeout of this one */
	bool stopping, closed, timed_out, was_frozen;
	int code;        /* exit code of the last probe */
	char last[4096]; /* the beginning of its output */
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

/* Adds the result to those that docker inspect shows. */
static void keep_result(struct health *h, bool ok)
{
	struct agent_probes *ps = &h->t->probes;
	int64_t now = clock_wall_ns();
	if (ps->n == AGENT_PROBES) {
		free(ps->v[0].output);
		memmove(ps->v, ps->v + 1, (AGENT_PROBES - 1) * sizeof(*ps->v));
		ps->n--;
	}
	bool whole = h->timeout % NS_PER_SEC == 0;
	CLEAN_FREE char *late =
		!h->timed_out ? NULL
			      : xasprintf("Health check exceeded timeout (%lld%s)%s%.*s",
	                                  (long long)(h->timeout / (whole ? NS_PER_SEC : NS_PER_MS)),
	                                  whole ? "s" : "ms", h->last_len ? ": " : "", (int)h->last_len, h->last);
	ps->v[ps->n++] = (struct agent_probe){ .start = now - (clock_mono_ns() - h->began),
		                               .end = now,
		                               .code = h->timed_out ? -1 : h->code,
		                               .late = h->timed_out,
		                               .output = late ? TAKE(late) : xstrndup(h->last, h->last_len) };
	ps->failing = ok ? 0 : ps->failing + 1;
}

static void result(struct health *h, bool ok)
{
	struct atask *t = h->t;
	keep_result(h, ok);
	enum health_verdict before = h->count.verdict;
	health_result(&h->count, ok, h->began);
	if (!ok)
		log_debug("health check failed task=%s fails=%lld timeout=%d output=%.*s", t->rec.task.meta.id,
		          (long long)h->count.fails, h->timed_out, (int)h->last_len, h->last);
	schedule(h);
	if (h->count.verdict == before)
		return;
	bool healthy = h->count.verdict == HEALTH_HEALTHY;
	set_health(t, healthy ? "healthy" : "unhealthy");
	atask_event(t, &(struct tk_event){ .kind = healthy ? TK_HEALTHY : TK_UNHEALTHY });
}

static bool on_data(void *arg, int stream, const uint8_t *p, size_t n)
{
	struct health *h = arg;
	(void)stream;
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
		result(h, code == 0 && !h->timed_out);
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
	if (h->t->paused || is_frozen(h->t)) { /* a paused container cannot answer */
		schedule(h);
		return;
	}
	h->last_len = 0;
	h->timed_out = false;
	h->code = -1;
	h->began = clock_mono_ns();
	h->began_turns = turns_now();
	if (agent_exec_start(h->t->a, h->t->rec.container_id, &spec, &ops, h, &h->exec, &err)) {
		log_debug("health check cannot run task=%s reason=%s", h->t->rec.task.meta.id, err.msg);
		h->exec = NULL;
		result(h, false);
		return;
	}
	uv_timer_start(&h->timer, on_timeout, (uint64_t)(h->timeout / NS_PER_MS), 0);
}

void health_start(struct atask *t, const struct md_health *md)
{
	if (t->health)
		return;
	struct health *h = t->health = XNEW(struct health);
	h->a = t->a;
	h->t = t;
	h->timeout = md->timeout;
	health_command(md, &h->argv);
	health_begin(&h->count, md, clock_mono_ns());
	/* A task with a health check is in TK_RUN here only if it was taken over after a restart of meshd, healthy. */
	bool was_healthy = tk_gated(&t->sm) && t->sm.phase == TK_RUN;
	if (was_healthy)
		h->count.verdict = HEALTH_HEALTHY;
	set_health(t, was_healthy ? "healthy" : "starting");
	uv_timer_init(t->a->loop, &h->timer);
	h->timer.data = h;
	t->a->pending++;
	schedule(h);
}

void health_stop(struct atask *t)
{
	struct health *h = TAKE(t->health);
	if (!h)
		return;
	h->stopping = true;
	uv_timer_stop(&h->timer);
	if (h->exec)
		agent_exec_kill(h->exec);
	maybe_close(h);
}
