/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's end of logs: sends the lines of several tasks on one stream. */
#include "control/rpc/streams/logs.h"

#include <stdio.h>

struct source {
	struct served *call;
	task_id task;
	struct agent_log *log; /* NULL once it was read */
	bool waits;
};
struct served {
	struct rpc_call *stream;
	struct mesh_err err; /* of the first log that could not be read */
	size_t open, n;
	struct source sources[];
};

static bool on_line(void *arg, const struct agent_log_line *l)
{
	struct source *s = arg;
	struct wire_log_line line = { .task = s->task,
		                      .stream = (uint32_t)l->stream,
		                      .time_ns = l->time_ns,
		                      .text = { (uint8_t *)(uintptr_t)l->text, l->n },
		                      .open = l->open };
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&wire_log_line_schema, &line, &b);
	s->waits = !mux_send(s->call->stream, b.data, b.len, LOGS_COST(l->n));
	return !s->waits;
}

static void on_room(void *arg)
{
	struct served *c = arg;
	for (struct source *s = c->sources; s < c->sources + c->n; s++)
		if (s->log && s->waits) {
			s->waits = false;
			agent_log_resume(s->log);
		}
}

static void close_if_done(struct served *c)
{
	if (c->open)
		return;
	rpc_end(c->stream, c->err.code, &c->err);
	free(c);
}

static void on_log_done(void *arg, int code, const struct mesh_err *err)
{
	struct source *s = arg;
	struct served *c = s->call;
	/* A task that never ran here has no log, and no lines are missing. */
	if (code && code != MESH_E_NOT_FOUND && !c->err.code) {
		c->err.code = code;
		snprintf(c->err.msg, sizeof(c->err.msg), "task %s: %s", s->task.s, mesh_err_text(err, code));
	}
	agent_log_close(TAKE(s->log));
	c->open--;
	close_if_done(c);
}

static void cancel(void *arg)
{
	CLEAN_FREE struct served *c = arg;
	for (size_t i = 0; i < c->n; i++)
		if (c->sources[i].log)
			agent_log_close(c->sources[i].log);
}

void logs_serve(struct rpc_call *stream, struct agent *a)
{
	static const struct rpc_call_ops ops = { .on_room = on_room };
	const struct wire_call *call = stream->request;
	struct agent_log_opts o = { .out = call->out,
		                    .err = call->err,
		                    .follow = call->follow,
		                    .since = call->since,
		                    .until = call->until,
		                    .tail = call->tail };
	struct served *c = xcalloc(1, sizeof(*c) + call->tasks.n * sizeof(*c->sources));
	c->stream = stream;
	stream->ops = &ops;
	rpc_defer(stream, cancel, c);
	c->open = c->n = call->tasks.n;
	for (size_t i = 0; i < c->n; i++) {
		struct source *s = &c->sources[i];
		s->call = c;
		mesh_id_set(s->task.s, call->tasks.v[i]);
		s->log = agent_log_open(a, s->task.s, &o, on_line, on_log_done, s);
	}
	close_if_done(c);
}
