/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The manager's end of logs: merges the lines of several nodes for one reader. */
#include "control/rpc/streams/logs.h"

#include "base/os/clock.h"
#include "base/text/log_position.h"
#include "base/core/map.h"
#include "control/model/objects/task.h"

struct part {
	struct api_logs *logs;
	node_id node;
	struct rpc_call *stream; /* NULL once it has ended */
	struct str_list tasks;
};
struct line {
	struct wire_log_line wire;
	struct part *part;
	service_id service;
	bool lost;
};
struct api_logs {
	const struct store *store; /* only while a stream is open: the reader may outlast the manager role */
	const struct api_logs_ops *ops;
	void *arg;
	struct VEC(struct part *) parts;
	struct VEC(struct line) queue; /* lines that arrived while the reader was paused */
	bool paused, follow, opening;
	struct mesh_err err; /* has the code of the first part that failed, and names all of them */
	uv_timer_t finish;
};

static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct api_logs *l = h->data;
	for (size_t i = 0; i < l->parts.len; i++)
		strs_clear(&l->parts.data[i]->tasks);
	vec_fini_with(&l->parts, mesh_clean_free);
	for (size_t i = 0; i < l->queue.len; i++)
		sch_clear(&wire_log_line_schema, &l->queue.data[i].wire);
	vec_fini(&l->queue);
}

void logs_close(struct api_logs *l)
{
	for (size_t i = 0; i < l->parts.len; i++)
		if (l->parts.data[i]->stream)
			rpc_end(TAKE(l->parts.data[i]->stream), 0, NULL);
	uv_close((uv_handle_t *)&l->finish, on_closed);
}

static void on_finish(uv_timer_t *t)
{
	struct api_logs *l = t->data;
	if (l->opening) {
		l->opening = false;
		logs_resume(l);
		return;
	}
	if (l->queue.len || l->paused)
		return;
	for (size_t i = 0; i < l->parts.len; i++)
		if (l->parts.data[i]->stream)
			return;
	l->ops->on_end(l->arg, l->err.code, &l->err);
	logs_close(l);
}

/* on_end is called from the loop, never from inside another call. */
static void check_end(struct api_logs *l)
{
	uv_timer_start(&l->finish, on_finish, 0, 0);
}

/* Hands a line to the reader and frees it. */
static void give(struct api_logs *l, struct line *x)
{
	const struct wire_log_line *w = &x->wire;
	struct api_log_line line = { .stream = (int)w->stream,
		                     .time_ns = w->time_ns,
		                     .node = x->part->node.s,
		                     .service = x->service.s,
		                     .task = w->task.s,
		                     .text = (const char *)w->text.p,
		                     .n = w->text.n,
		                     .open = w->open,
		                     .lost = x->lost };
	if (x->part->stream)
		mux_consumed(x->part->stream, LOGS_COST(w->text.n));
	l->paused = !l->ops->on_line(l->arg, &line) || uv_is_closing((uv_handle_t *)&l->finish);
	sch_clear(&wire_log_line_schema, &x->wire);
}

void logs_resume(struct api_logs *l)
{
	size_t done = 0;
	l->paused = false;
	while (done < l->queue.len && !l->paused)
		give(l, &l->queue.data[done++]);
	if (done)
		memmove(l->queue.data, l->queue.data + done, (l->queue.len - done) * sizeof(*l->queue.data));
	l->queue.len -= done;
	check_end(l);
}

/* Takes what wire holds. */
static void take_line(struct part *p, const struct wire_log_line *wire, bool lost)
{
	struct api_logs *l = p->logs;
	const struct md_task *t = store_get(l->store, STORE_TASK, wire->task.s);
	struct line line = { .wire = *wire, .part = p, .lost = lost };
	if (t)
		line.service = t->service;
	if (l->paused)
		vec_push(&l->queue, line);
	else
		give(l, &line);
}

static bool on_data(void *arg, const uint8_t *data, size_t n)
{
	struct wire_log_line line = { 0 };
	if (sch_decode(&wire_log_line_schema, &line, data, n))
		sch_clear(&wire_log_line_schema, &line);
	else
		take_line(arg, &line, false);
	return true;
}

/* A follower may read on for days, so it gets a line about the failure at once. */
static void tell_follower(struct part *p, bool lost, const char *why)
{
	CLEAN_FREE char *said = xasprintf(LOG_NOTICE "are %s: %s)", lost ? "delayed" : "missing from now on", why);
	for (size_t i = 0; i < (lost ? p->tasks.n : 1); i++) {
		struct wire_log_line line = { .stream = 2, .time_ns = clock_wall_ns() };
		mesh_id_set(line.task.s, p->tasks.v[i]);
		bytes_set(&line.text, said, strlen(said));
		take_line(p, &line, lost);
	}
}

static void part_fail(struct part *p, int code, const char *why)
{
	struct api_logs *l = p->logs;
	const struct md_node *n = store_get(l->store, STORE_NODE, p->node.s);
	const char *name = n && n->description.hostname ? n->description.hostname : p->node.s;
	CLEAN_FREE char *text = xasprintf("node %s: %s", name, why);
	if (l->follow) {
		tell_follower(p, n && code == MESH_E_CLOSED, text);
	} else if (l->err.code) {
		struct mesh_err before = l->err;
		(void)mesh_fail(&l->err, before.code, "%s; %s", before.msg, text);
	} else {
		(void)mesh_fail(&l->err, code, "incomplete log, some lines are missing: %s", text);
	}
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct part *p = arg;
	p->stream = NULL;
	check_end(p->logs);
	if (code)
		part_fail(p, code, err->msg);
}

/* Why the node has no session. */
static const char *absence(const struct store *store, const char *node)
{
	const struct md_node *n = store_get(store, STORE_NODE, node);
	return !n                                ? "it was removed from the swarm"
	       : n->status.state == MD_NODE_DOWN ? "it is down"
	                                         : "it is not connected to this manager";
}

static void part_open(struct api_logs *l, struct mux *t, const char *node, const struct wire_call *call)
{
	static const struct rpc_call_ops ops = { .on_data = on_data,
		                                 .on_end = on_end,
		                                 .lost = "its connection was lost" };
	struct part *p = XNEW(struct part);
	p->logs = l;
	mesh_id_set(p->node.s, node);
	strs_add_all(&p->tasks, &call->tasks);
	vec_push(&l->parts, p);
	p->stream = mux_open(t, node, call, RPC_NO_DEADLINE, &ops, p);
	if (!p->stream)
		part_fail(p, MESH_E_CLOSED, absence(l->store, node));
}

struct api_logs *logs_open(uv_loop_t *loop, struct mux *t, const struct store *store, const char *const *tasks,
                           size_t n, const struct agent_log_opts *o, const struct api_logs_ops *ops, void *arg)
{
	struct api_logs *l = XNEW(struct api_logs);
	struct map by_node = { 0 }; /* node id -> struct wire_call */
	/* Starts paused: no on_line before this function has returned. */
	*l = (struct api_logs){
		.store = store, .ops = ops, .arg = arg, .follow = o->follow, .paused = true, .opening = true
	};
	uv_timer_init(loop, &l->finish);
	l->finish.data = l;
	for (size_t i = 0; i < n; i++) {
		const struct md_task *task = store_get(store, STORE_TASK, tasks[i]);
		if (!task || ID_EMPTY(task->node))
			continue;
		struct wire_call *call = map_get(&by_node, task->node.s);
		if (!call) {
			call = XNEW(struct wire_call);
			*call = (struct wire_call){ .what = xstrdup("logs"),
				                    .out = o->out,
				                    .err = o->err,
				                    .follow = o->follow,
				                    .since = o->since,
				                    .until = o->until,
				                    .tail = o->tail };
			map_put(&by_node, task->node.s, call);
		}
		strs_add(&call->tasks, tasks[i]);
	}
	MAP_FOREACH(&by_node, e) {
		part_open(l, t, e->key, e->value);
		sch_free(&wire_call_schema, e->value);
	}
	map_fini(&by_node);
	check_end(l);
	return l;
}
