/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The manager opens one stream to each node that has some of the tasks. A node sends lines only within the stream's
 * credit, so a slow reader delays nobody else. If a node fails, the reader is told which one: in the final error, or
 * in a line of its own when it follows the log.
 */
#include <stdio.h>

#include "base/clock.h"
#include "base/mem.h"
#include "control/meshd/manager/logs.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/streams.h"

/* ---- manager's side ---- */

struct part {
	struct api_logs *logs;
	node_id node;
	uint32_t stream;
	bool ended;
	size_t taken; /* bytes consumed since the last NET_WINDOW */
	task_id task; /* any task it reads, for lines of our own */
};
struct queued {
	struct wire_log_line line;
	struct part *part;
};
struct api_logs {
	struct manager *mgr;
	const struct api_logs_ops *ops;
	void *arg;
	struct VEC(struct part *) parts;
	struct VEC(struct queued) queue; /* lines that arrived while the reader was paused */
	bool paused, follow;
	int code; /* of the first part that failed; err names all of them */
	struct mesh_err err;
	uv_timer_t finish;
	bool closing, opening;
};

static void on_finish(uv_timer_t *t);
static void take_line(struct api_logs *l, struct part *p, struct wire_log_line *line);

/* on_end is called from the loop, never from inside another call. */
static void check_end(struct api_logs *l)
{
	uv_timer_start(&l->finish, on_finish, 0, 0);
}

/* Ends a part with an error. A follower may read on for days, so it gets a line about it at once. */
static void part_fail(struct part *p, int code, const char *why)
{
	struct api_logs *l = p->logs;
	const struct md_node *n = l->mgr ? store_get(manager_store(l->mgr), STORE_NODE, p->node.s) : NULL;
	const char *name = n && n->description.hostname ? n->description.hostname : p->node.s;
	CLEAN_FREE char *text = xasprintf("node %s: %s", name, why);
	p->ended = true;
	if (l->follow) {
		struct wire_log_line line = { .task = p->task, .stream = 2, .time_ns = clock_wall_ns() };
		CLEAN_FREE char *said = xasprintf("(lines of this log are missing from now on: %s)", text);
		bytes_set(&line.text, said, strlen(said));
		take_line(l, p, &line);
	} else if (l->code) {
		char before[sizeof(l->err.msg)];
		memcpy(before, l->err.msg, sizeof(before));
		(void)mesh_fail(&l->err, l->code, "%s; %s", before, text);
	} else {
		l->code = mesh_fail(&l->err, code, "incomplete log, some lines are missing: %s", text);
	}
	check_end(l);
}

/* Why the node has no session. */
static const char *absence(struct manager *mgr, const char *node)
{
	const struct md_node *n = store_get(manager_store(mgr), STORE_NODE, node);
	return !n                                ? "it was removed from the swarm"
	       : n->status.state == MD_NODE_DOWN ? "it is down"
	                                         : "it is not connected to this manager";
}

static void send_call(struct manager *mgr, struct part *p, const struct wire_call *call)
{
	struct buf b = { 0 };
	p->stream = manager_new_stream(mgr);
	stream_put(manager_streams(mgr), p->stream, p);
	sch_encode(&wire_call_schema, call, &b);
	if (!manager_send(mgr, p->node.s, NET_CALL, p->stream, &b))
		part_fail(p, MESH_E_CLOSED, absence(mgr, p->node.s));
	buf_fini(&b);
}

static void on_finish_closed(uv_handle_t *h)
{
	free(CONTAINER_OF(h, struct api_logs, finish));
}

static void release(struct api_logs *l)
{
	l->closing = true;
	for (size_t i = 0; i < l->parts.len; i++) {
		if (l->mgr)
			stream_del(manager_streams(l->mgr), l->parts.data[i]->stream);
		free(l->parts.data[i]);
	}
	vec_fini(&l->parts);
	for (size_t i = 0; i < l->queue.len; i++)
		sch_clear(&wire_log_line_schema, &l->queue.data[i].line);
	vec_fini(&l->queue);
	uv_close((uv_handle_t *)&l->finish, on_finish_closed);
}

static void on_finish(uv_timer_t *t)
{
	struct api_logs *l = CONTAINER_OF(t, struct api_logs, finish);
	if (l->opening) {
		l->opening = false;
		logs_resume(l);
		return;
	}
	if (l->queue.len || l->paused)
		return;
	for (size_t i = 0; i < l->parts.len; i++)
		if (!l->parts.data[i]->ended)
			return;
	l->ops->on_end(l->arg, l->code, &l->err);
	release(l);
}

static bool give(struct api_logs *l, struct part *p, const struct wire_log_line *w)
{
	const struct md_task *t = l->mgr ? store_get(manager_store(l->mgr), STORE_TASK, w->task.s) : NULL;
	struct api_log_line line = { .stream = (int)w->stream,
		                     .time_ns = w->time_ns,
		                     .node = p->node.s,
		                     .service = t ? t->service.s : "",
		                     .task = w->task.s,
		                     .text = (const char *)w->text.p,
		                     .n = w->text.n,
		                     .open = w->open };
	p->taken += w->text.n + 32;
	if (l->mgr && p->taken >= STREAM_CREDIT / 2 && !p->ended) {
		struct buf b = { 0 };
		stream_window_encode(p->taken, &b);
		(void)manager_send(l->mgr, p->node.s, NET_WINDOW, p->stream, &b);
		buf_fini(&b);
		p->taken = 0;
	}
	return l->ops->on_line(l->arg, &line);
}

struct api_logs *logs_open(struct manager *mgr, const char *const *tasks, size_t n, const struct agent_log_opts *o,
                           const struct api_logs_ops *ops, void *arg)
{
	struct api_logs *l = XNEW(struct api_logs);
	struct map by_node = { 0 }; /* node id -> struct wire_call */
	/* Starts paused: no on_line before this function has returned. */
	*l = (struct api_logs){ .mgr = mgr, .ops = ops, .arg = arg, .follow = o->follow, .paused = true };
	uv_timer_init(manager_loop(mgr), &l->finish);
	for (size_t i = 0; i < n; i++) {
		const struct md_task *t = store_get(manager_store(mgr), STORE_TASK, tasks[i]);
		if (!t || ID_EMPTY(t->node))
			continue;
		struct wire_call *call = map_get(&by_node, t->node.s);
		if (!call) {
			call = XNEW(struct wire_call);
			*call = (struct wire_call){ .what = xstrdup("logs"),
				                    .out = o->out,
				                    .err = o->err,
				                    .follow = o->follow,
				                    .since = o->since,
				                    .until = o->until,
				                    .tail = o->tail };
			map_put(&by_node, t->node.s, call);
		}
		strs_add(&call->tasks, tasks[i]);
	}
	MAP_FOREACH(&by_node, e) {
		struct part *p = XNEW(struct part);
		p->logs = l;
		mesh_id_set(p->node.s, e->key);
		mesh_id_set(p->task.s, ((const struct wire_call *)e->value)->tasks.v[0]);
		vec_push(&l->parts, p);
		send_call(mgr, p, e->value);
		sch_free(&wire_call_schema, e->value);
	}
	map_fini(&by_node);
	l->opening = true;
	check_end(l);
	return l;
}

void logs_resume(struct api_logs *l)
{
	size_t done = 0;
	l->paused = false;
	while (done < l->queue.len && !l->paused) {
		l->paused = !give(l, l->queue.data[done].part, &l->queue.data[done].line);
		sch_clear(&wire_log_line_schema, &l->queue.data[done].line);
		done++;
	}
	memmove(l->queue.data, l->queue.data + done, (l->queue.len - done) * sizeof(*l->queue.data));
	l->queue.len -= done;
	check_end(l);
}

void logs_close(struct api_logs *l)
{
	struct buf none = { 0 };
	for (size_t i = 0; i < l->parts.len; i++)
		if (l->mgr && !l->parts.data[i]->ended)
			(void)manager_send(l->mgr, l->parts.data[i]->node.s, NET_END, l->parts.data[i]->stream, &none);
	release(l);
}

bool logs_frame(struct manager *mgr, const char *node, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct part *part = stream_get(manager_streams(mgr), stream);
	if (!part || !streq(part->node.s, node))
		return false;
	if (part->ended)
		return true;
	struct api_logs *l = part->logs;
	if (type == NET_END) {
		struct wire_end end = { 0 };
		int rc = sch_decode(&wire_end_schema, &end, p, n);
		if (rc || end.code)
			part_fail(part, rc ? rc : wire_code(end.code), end.text ? end.text : "it ended the reading");
		sch_clear(&wire_end_schema, &end);
		part->ended = true;
		check_end(l);
		return true;
	}
	struct wire_log_line line = { 0 };
	if (sch_decode(&wire_log_line_schema, &line, p, n))
		sch_clear(&wire_log_line_schema, &line);
	else
		take_line(l, part, &line);
	return true;
}

/* Takes what line holds. */
static void take_line(struct api_logs *l, struct part *p, struct wire_log_line *line)
{
	if (l->paused) {
		struct queued q = { *line, p };
		vec_push(&l->queue, q);
		return;
	}
	l->paused = !give(l, p, line);
	sch_clear(&wire_log_line_schema, line);
}

void logs_node_gone(struct manager *mgr, const char *node)
{
	MAP_FOREACH(manager_streams(mgr), e) {
		struct part *p = e->value;
		if (streq(p->node.s, node) && !p->ended)
			part_fail(p, MESH_E_CLOSED, "its connection was lost");
	}
}

void logs_manager_gone(struct manager *mgr)
{
	MAP_FOREACH(manager_streams(mgr), e) {
		struct part *p = e->value;
		p->logs->mgr = NULL;
		if (!p->ended)
			part_fail(p, MESH_E_CLOSED, "this node is no manager any more");
	}
}

/* ---- agent's side ---- */

struct served_call {
	struct logserve *ls;
	uint32_t stream;
	int64_t credit;
	size_t open;
	struct VEC(struct served_log *) logs;
	int code; /* of the first log that could not be read */
	char text[256];
};
struct served_log {
	struct served_call *call;
	task_id task;
	struct agent_log *log;
	bool waits;
};
struct logserve {
	struct agent *agent;
	struct net_conn *conn;
	struct map calls; /* stream -> struct served_call */
};

struct logserve *logserve_new(struct agent *a, struct net_conn *c)
{
	struct logserve *ls = XNEW(struct logserve);
	ls->agent = a;
	ls->conn = c;
	return ls;
}

static void call_free(struct served_call *c)
{
	stream_del(&c->ls->calls, c->stream);
	for (size_t i = 0; i < c->logs.len; i++) {
		if (c->logs.data[i]->log)
			agent_log_close(c->logs.data[i]->log);
		free(c->logs.data[i]);
	}
	vec_fini(&c->logs);
	free(c);
}

static bool on_line(void *arg, const struct agent_log_line *l)
{
	struct served_log *s = arg;
	struct wire_log_line line = { .task = s->task,
		                      .stream = (uint32_t)l->stream,
		                      .time_ns = l->time_ns,
		                      .text = { (uint8_t *)(uintptr_t)l->text, l->n },
		                      .open = l->open };
	struct buf b = { 0 };
	sch_encode(&wire_log_line_schema, &line, &b);
	bool room = net_send(s->call->ls->conn, NET_DATA, s->call->stream, b.data, b.len);
	buf_fini(&b);
	s->call->credit -= (int64_t)l->n + 32;
	s->waits = !room || s->call->credit <= 0;
	return !s->waits;
}

static void on_log_done(void *arg, int code, const struct mesh_err *err)
{
	struct served_log *s = arg;
	struct served_call *c = s->call;
	if (s->log)
		agent_log_close(TAKE(s->log)); /* the log stays open until closed here */
	/* A task that never ran here has no log, and no lines are missing. */
	if (code && code != MESH_E_NOT_FOUND && !c->code) {
		c->code = code;
		snprintf(c->text, sizeof(c->text), "task %s: %s", s->task.s, mesh_err_text(err, code));
	}
	if (--c->open)
		return;
	struct buf b = { 0 };
	stream_end_encode(c->code, c->text, &b);
	(void)net_send(c->ls->conn, NET_END, c->stream, b.data, b.len);
	buf_fini(&b);
	call_free(c);
}

void logserve_call(struct logserve *ls, uint32_t stream, const struct wire_call *call)
{
	struct agent_log_opts o = { .out = call->out,
		                    .err = call->err,
		                    .follow = call->follow,
		                    .since = call->since,
		                    .until = call->until,
		                    .tail = call->tail };
	struct served_call *c = XNEW(struct served_call);
	*c = (struct served_call){ .ls = ls, .stream = stream, .credit = STREAM_CREDIT, .open = call->tasks.n + 1 };
	stream_put(&ls->calls, stream, c);
	for (size_t i = 0; i < call->tasks.n; i++) {
		struct served_log *s = XNEW(struct served_log);
		s->call = c;
		mesh_id_set(s->task.s, call->tasks.v[i]);
		vec_push(&c->logs, s);
		s->log = agent_log_open(ls->agent, s->task.s, &o, on_line, on_log_done, s);
	}
	/* This entry keeps the call open until all its logs are. */
	struct served_log *self = XNEW(struct served_log);
	self->call = c;
	vec_push(&c->logs, self);
	on_log_done(self, 0, NULL);
}

static void resume_call(struct served_call *c)
{
	for (size_t i = 0; i < c->logs.len && c->credit > 0; i++) {
		struct served_log *s = c->logs.data[i];
		if (s->log && s->waits) {
			s->waits = false;
			agent_log_resume(s->log);
		}
	}
}

void logserve_frame(struct logserve *ls, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct served_call *c = stream_get(&ls->calls, stream);
	if (!c)
		return;
	if (type == NET_END) {
		call_free(c);
		return;
	}
	c->credit += stream_window_decode(p, n);
	resume_call(c);
}

void logserve_drain(struct logserve *ls)
{
	MAP_FOREACH(&ls->calls, e)
		resume_call(e->value);
}

void logserve_free(struct logserve *ls)
{
	while (ls->calls.count)
		MAP_FOREACH(&ls->calls, e) {
			call_free(e->value);
			break;
		}
	map_fini(&ls->calls);
	free(ls);
}
