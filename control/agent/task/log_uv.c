/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/log.h"

#include "control/agent/core/work.h"
#include "control/agent/logs/folders.h"
#include "control/agent/logs/log_file.h"
#include "control/agent/task/table.h"
#include "control/model/log/driver.h"

#define LINES_PER_TURN 2000 /* other work of the loop comes between turns */
#define POLL_MS 250         /* when there is no inotify watch left */

struct agent_log {
	struct agent *a;
	char *task;
	struct agent_log_opts o;
	agent_log_fn fn;
	agent_done_fn done;
	void *arg;
	struct log_reader reader;
	uv_timer_t timer;
	uv_fs_event_t watch;
	bool watching, paused, finished, closed;
	unsigned handles;
	struct mesh_err err;
};

static void on_turn(uv_timer_t *timer);

static void turn_soon(struct agent_log *l, uint64_t ms)
{
	if (!l->closed && !l->finished && !l->paused)
		uv_timer_start(&l->timer, on_turn, ms, 0);
}

static void finish(struct agent_log *l, int code)
{
	l->finished = true;
	uv_timer_stop(&l->timer);
	l->done(l->arg, code, &l->err);
}

static bool ended(const struct agent_log *l)
{
	const struct atask *t = map_get(&l->a->tasks, l->task);
	return !t || t->sm.phase == TK_END;
}

/* Before the oldest line, tells the client that older ones have been dropped. */
static bool tell_cut(struct agent_log *l, int64_t time_ns)
{
	const struct atask *t = map_get(&l->a->tasks, l->task);
	char text[200];
	int files;
	l->reader.cut = false;
	if (!t || !l->o.err || l->o.since >= time_ns)
		return true;
	int64_t max = md_log_limits(t->rec.task.spec.log_driver, &files);
	const char *prefix = md_log_limits_prefix(t->rec.task.spec.log_driver);
	int n = snprintf(text, sizeof(text),
	                 "(older lines are gone: of this log %d files of %lld kB are kept; --log-opt %smax-file and "
	                 "%smax-size say "
	                 "how much)",
	                 files, (long long)max / 1024, prefix, prefix);
	struct agent_log_line line = { 2, time_ns, text, (size_t)n, false };
	return l->fn(l->arg, &line);
}

static bool wanted(const struct agent_log *l, const struct log_rec *r)
{
	return (r->stream == 1 ? l->o.out : l->o.err) && r->time_ns >= l->o.since;
}

static void on_turn(uv_timer_t *timer)
{
	struct agent_log *l = timer->data;
	struct log_rec r;
	if (l->err.code) {
		finish(l, l->err.code);
		return;
	}
	bool over = ended(l); /* checked before reading, so that all lines written before the end are read */
	for (int i = 0; i < LINES_PER_TURN; i++) {
		if (!log_reader_next(&l->reader, &r)) {
			if (!l->o.follow || over)
				finish(l, 0);
			else if (!l->watching)
				turn_soon(l, POLL_MS);
			return;
		}
		if (l->o.until && r.time_ns > l->o.until) {
			finish(l, 0);
			return;
		}
		bool room = !l->reader.cut || tell_cut(l, r.time_ns);
		if (l->closed)
			return;
		if (!wanted(l, &r))
			continue;
		struct agent_log_line line = { r.stream, r.time_ns, r.text, r.n, r.open };
		bool go_on = l->fn(l->arg, &line);
		if (l->closed)
			return;
		if (!go_on || !room) {
			l->paused = true;
			return;
		}
	}
	turn_soon(l, 0);
}

static void on_change(uv_fs_event_t *w, const char *, int, int)
{
	struct agent_log *l = w->data;
	if (!uv_is_active((uv_handle_t *)&l->timer))
		turn_soon(l, 0);
}

/* A shim that an earlier release has started has no folder: it writes into TASK. */
static void watch(struct agent_log *l, const struct atask *t, bool json)
{
	CLEAN_FREE char *folder = log_folder_path(l->a, t->rec.container_id);
	if (json && !t->rec.spawned && fs_make_dirs(folder, 0710, NULL))
		return;
	l->watching = !uv_fs_event_start(&l->watch, on_change, json && !access(folder, F_OK) ? folder : t->dir, 0);
}

void agent_logs_kick(struct agent *a, const struct atask *t)
{
	log_folder_ended(a, t->rec.container_id);
	for (size_t i = 0; i < a->logs.len; i++)
		if (!strcmp(a->logs.data[i]->task, t->rec.task.meta.id))
			turn_soon(a->logs.data[i], 0);
}

struct agent_log *agent_log_open(struct agent *a, const char *task, const struct agent_log_opts *o, agent_log_fn fn,
                                 agent_done_fn done, void *arg)
{
	struct agent_log *l = XNEW(struct agent_log);
	struct atask *t = map_get(&a->tasks, task);
	if (!t)
		t = agent_task_of(a, task, &l->err);
	else if (t->forget)
		(void)mesh_fail(&l->err, MESH_E_NOT_FOUND, "No such container: %s", task);
	l->a = a;
	l->o = *o;
	l->fn = fn;
	l->done = done;
	l->arg = arg;
	l->task = xstrdup(t ? t->rec.task.meta.id : task);
	l->reader.fd = -1;
	const struct md_driver *d = t ? t->rec.task.spec.log_driver : NULL;
	if (d && streq(d->name, "none"))
		(void)mesh_fail(&l->err, MESH_E_UNSUPPORTED, "configured logging driver does not support reading");
	CLEAN_FREE char *json = l->err.code ? NULL : log_folder_file(a, t->rec.container_id, d);
	if (!l->err.code)
		log_reader_open(&l->reader, t->dir, json, o->tail);
	if (o->since && o->tail < 0)
		log_reader_skip(&l->reader, o->since);
	uv_timer_init(a->loop, &l->timer);
	uv_fs_event_init(a->loop, &l->watch);
	l->timer.data = l->watch.data = l;
	l->handles = 2;
	a->pending++;
	vec_push(&a->logs, l);
	if (o->follow && !l->err.code)
		watch(l, t, json != NULL);
	turn_soon(l, 0);
	return l;
}

void agent_log_resume(struct agent_log *l)
{
	l->paused = false;
	turn_soon(l, 0);
}

static void on_closed(uv_handle_t *h)
{
	struct agent_log *l = h->data;
	struct agent *a = l->a;
	if (--l->handles)
		return;
	free(l->task);
	free(l);
	agent_unpend(a);
}

void agent_log_close(struct agent_log *l)
{
	if (l->closed)
		return;
	l->closed = true;
	log_reader_close(&l->reader);
	vec_remove_item(&l->a->logs, l);
	uv_close((uv_handle_t *)&l->timer, on_closed);
	uv_close((uv_handle_t *)&l->watch, on_closed);
}
