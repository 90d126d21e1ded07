/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/restart_uv.h"

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/agent/core/record.h"
#include "control/agent/core/work.h"
#include "control/agent/standalone/containers.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/restart.h"

static void on_timer(uv_timer_t *timer);

static bool scheduled(const struct atask *t)
{
	return t->rec.again && !t->forget && !t->replaced && !t->rec.removed;
}

static void arm(struct agent *a)
{
	int64_t now = clock_mono_ns(), first = INT64_MAX;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (scheduled(t) && t->again_at < first)
			first = t->again_at;
	}
	if (a->closing || a->halted || first == INT64_MAX)
		uv_timer_stop(&a->again);
	else
		uv_timer_start(&a->again, on_timer, first <= now ? 0 : (uint64_t)((first - now) / NS_PER_MS) + 1, 0);
}

static void wait_for(struct atask *t, int64_t ms)
{
	t->again_ms = (uint32_t)ms;
	t->again_at = clock_mono_ns() + ms * NS_PER_MS;
	t->rec.again = true;
	atask_save(t);
	arm(t->a);
}

static struct again_exit exit_of(const struct atask *t)
{
	return (struct again_exit){ .code = (int)t->rec.exit_code,
		                    .ran = t->rec.started_at || t->rec.restarts,
		                    .stopped = t->rec.stopped,
		                    .rebooted = t->sm.halted ||
		                                (t->rec.exit_code < 0 && !streq(t->rec.boot_id, t->a->boot_id)),
		                    .restarts = t->rec.restarts,
		                    .waited_ms = t->again_ms,
		                    .ran_ms = (t->rec.finished_at - t->rec.started_at) / NS_PER_MS };
}

static void on_timer(uv_timer_t *timer)
{
	struct agent *a = timer->data;
	int64_t now = clock_mono_ns();
	struct str_list due = { 0 };
	if (a->halted)
		return;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (scheduled(t) && t->again_at <= now)
			strs_add(&due, e->key);
	}
	for (size_t i = 0; i < due.n; i++) {
		struct atask *t = map_get(&a->tasks, due.v[i]);
		struct mesh_err err = { 0 };
		int rc = t ? standalone_restart(t, &err) : 0;
		if (!rc)
			continue;
		struct lease *x = lease_missing(a, t->rec.container_id);
		if (x)
			lease_request(x, NULL, NULL); /* for the next attempt */
		log_warn("a container cannot be run again, trying later name=%s reason=\"%s\"", t->name,
		         mesh_err_text(&err, rc));
		int64_t ms = t->again_ms ? t->again_ms * 2LL : AGAIN_FIRST_MS;
		wait_for(t, ms < AGAIN_MAX_MS ? ms : AGAIN_MAX_MS);
	}
	strs_clear(&due);
	arm(a);
}

void again_ended(struct atask *t)
{
	struct again_exit e = exit_of(t);
	int64_t ms = t->sm.remove ? -1 : again_after(t->rec.task.spec.attachment, &e);
	if (ms >= 0)
		wait_for(t, ms);
	else
		standalone_finish(t);
}

void again_resume(struct agent *a)
{
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		if (!atask_standalone(t) || t->sm.phase != TK_END || t->forget || t->rec.removed)
			continue;
		struct again_exit x = exit_of(t);
		if (t->rec.again || again_at_start(t->rec.task.spec.attachment, &x))
			wait_for(t, 0);
	}
}

void again_cancel(struct atask *t)
{
	if (!atask_standalone(t))
		return;
	t->rec.stopped = true;
	t->rec.again = false;
	atask_save(t);
}

void again_open(struct agent *a)
{
	uv_timer_init(a->loop, &a->again);
	a->again.data = a;
	a->pending++;
}

static void on_closed(uv_handle_t *h)
{
	agent_unpend(h->data);
}

void again_close(struct agent *a)
{
	uv_close((uv_handle_t *)&a->again, on_closed);
}
