/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Running a command in a container. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/task/events.h"
#include "control/agent/task/exec.h"
#include "control/api/common/body.h"
#include "control/api/engine/containers.h"
#include "control/api/http/duplex.h"

#define EXECS_KEPT 512
#define EVENT_COMMAND_MAX 1000 /* bytes of a command that its event shows */

struct exec {
	struct api *api;
	struct execs *all; /* NULL: the daemon stops */
	char id[65], container[65];
	task_id task; /* the run of the container in which it was created */
	struct agent_exec_spec spec;
	char *detach_keys;
	char *client_user, *stack; /* of the request that has created it; each may be NULL */
	struct agent_exec *run;    /* NULL when it does not run */
	struct duplex *client;     /* connected to its input and output; NULL: none */
	struct req *starting;      /* a detached start that is answered once the process exists */
	struct detach detach;
	bool started, exited;
	bool told; /* a client has read its exit code */
	int exit_code, pid;
};
struct remote_exec {
	char node[MESH_ID_LEN + 1];
	char stack[]; /* "": an administrator has created it */
};
struct execs {
	struct map by_id;
	struct map elsewhere; /* id -> struct remote_exec */
};

struct execs *execs_new(void)
{
	return XNEW(struct execs);
}

static void exec_free(struct exec *e)
{
	sch_clear(&agent_exec_spec_schema, &e->spec);
	free(e->detach_keys);
	free(e->client_user);
	free(e->stack);
	free(e);
}

static bool idle(const struct exec *e)
{
	return !e->run && !e->client;
}

void execs_free(struct execs *all)
{
	/* A command that still runs belongs to the agent. on_exit_ frees it later and finds no table then. */
	MAP_FOREACH(&all->by_id, entry) {
		struct exec *e = entry->value;
		e->all = NULL;
		if (idle(e))
			exec_free(e);
	}
	map_fini(&all->by_id);
	map_free_values(&all->elsewhere);
	free(all);
}

void execs_elsewhere(struct execs *all, const char *id, const char *node, const char *stack)
{
	size_t n = stack ? strlen(stack) : 0;
	struct remote_exec *remote = xcalloc(1, sizeof(*remote) + n + 1);
	mesh_id_set(remote->node, node);
	memcpy(remote->stack, stack ?: "", n);

	free(map_put(&all->elsewhere, id, remote));
	MAP_FOREACH(&all->elsewhere, entry) {
		if (all->elsewhere.count <= EXECS_KEPT)
			return;
		free(map_del(&all->elsewhere, entry->key)); /* the oldest */
	}
}

static void drop_oldest(struct execs *all)
{
	MAP_FOREACH(&all->by_id, entry) {
		struct exec *e = entry->value;
		if (all->by_id.count <= EXECS_KEPT)
			return;
		if (idle(e)) {
			(void)map_del(&all->by_id, e->id);
			exec_free(e);
		}
	}
}

static void let_go(struct exec *e)
{
	if (!e->all && idle(e))
		exec_free(e);
}

/* A command that has not run ends with its container's run. The exit code of one that has run outlives the container. */
static bool is_over(const struct exec *e)
{
	struct agent_container c;
	bool there = api_agent(e->api) && !agent_find_container(api_agent(e->api), e->container, &c, NULL);
	if (e->started)
		return e->told && !there;
	return !there || c.pid <= 0 || !streq(c.task->meta.id, e->task.s);
}

void view_exec_ids(struct jw *w, struct api *a, const struct agent_container *c)
{
	CLEAN_STRS struct str_list ids = { 0 };
	MAP_FOREACH(&a->execs->by_id, entry) {
		const struct exec *e = entry->value;
		if (!e->exited && c->pid > 0 && streq(e->task.s, c->task->meta.id))
			strs_add(&ids, e->id);
	}
	jw_key(w, "ExecIDs");
	if (ids.n)
		jw_strs(w, &ids);
	else
		jw_null(w);
}

/* A stack's key finds only the commands that such a key has created. */
static bool may_find(const struct req *r, const char *stack)
{
	return !r->stack || streq(r->stack, stack);
}

static struct exec *req_exec(struct req *r)
{
	struct exec *e = map_get(&r->api->execs->by_id, r->arg[0]);
	if (e && (is_over(e) || !may_find(r, e->stack)))
		e = NULL;
	const struct remote_exec *remote = e ? NULL : map_get(&r->api->execs->elsewhere, r->arg[0]);
	if (remote && may_find(r, remote->stack))
		forward_to(r, remote->node, r->path);
	else if (!e)
		req_error(r, 404, "No such exec instance: %.128s", r->arg[0]);
	return e;
}

/* ---- events ---- */

static void emit_command(const struct exec *e, const char *action)
{
	CLEAN_SMAP struct str_map more = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	buf_printf(&b, "%s:", action);
	for (size_t i = 0; i < e->spec.cmd.n && b.len < EVENT_COMMAND_MAX; i++)
		buf_printf(&b, " %.*s", EVENT_COMMAND_MAX, e->spec.cmd.v[i]);
	smap_set(&more, "execID", e->id);
	if (e->client_user)
		smap_set(&more, "user", e->client_user);
	agent_container_event(api_agent(e->api), e->container, buf_str(&b), &more);
}

static void emit_end(const struct exec *e)
{
	CLEAN_SMAP struct str_map more = { 0 };
	char code[12];
	if (!e->all || !api_agent(e->api))
		return;
	snprintf(code, sizeof(code), "%d", e->exit_code);
	smap_set(&more, "execID", e->id);
	smap_set(&more, "exitCode", code);
	agent_container_event(api_agent(e->api), e->container, "exec_die", &more);
}

/* ---- create, inspect, resize ------------------------------------------------------------------ */

struct exec_create {
	bool in, out, err, tty, privileged, detach;
	char *keys, *user, *dir;
	struct str_list env, cmd;
};
#define T exec_create
static SCHEMA_AS(create_schema,
                 SF(1, BOOL, "AttachStdin", in, 0),
                 SF(2, BOOL, "AttachStdout", out, 0),
                 SF(3, BOOL, "AttachStderr", err, 0),
                 SF(4, BOOL, "Tty", tty, 0),
                 SF(5, BOOL, "Privileged", privileged, 0),
                 SF(6, STR, "DetachKeys", keys, 0),
                 SF(7, STR, "User", user, 0),
                 SF(8, STR, "WorkingDir", dir, 0),
                 SF(9, STRS, "Env", env, 0),
                 SF(10, STRS, "Cmd", cmd, 0),
                 SF(11, BOOL, "Detach", detach, 0));
#undef T

/* Reads [rows, columns] and removes it, so that it is not reported as unknown. */
static void take_console(json_t *j, uint16_t *rows, uint16_t *cols)
{
	const json_t *size = json_object_get(j, "ConsoleSize");
	if (json_array_size(size) == 2) {
		*rows = (uint16_t)json_integer_value(json_array_get(size, 0));
		*cols = (uint16_t)json_integer_value(json_array_get(size, 1));
	}
	(void)json_object_del(j, "ConsoleSize"); /* absent is fine */
}

static struct exec *exec_new(struct api *a, struct exec_create *q, const struct agent_container *c)
{
	struct exec *e = XNEW(struct exec);
	e->api = a;
	e->all = a->execs;
	api_new_hex(a, e->id);
	strcpy(e->container, c->id);
	mesh_id_set(e->task.s, c->task->meta.id);
	e->detach_keys = q->keys;
	q->keys = NULL;
	char *user = q->user, *dir = q->dir;
	q->user = q->dir = NULL;
	e->spec = (struct agent_exec_spec){
		.cmd = q->cmd,
		.env = q->env,
		.user = user,
		.dir = dir,
		.tty = q->tty,
		.stdin_ = q->in,
		.stdout_ = q->out,
		.stderr_ = q->err,
		.privileged = q->privileged,
	};
	q->cmd = q->env = (struct str_list){ 0 };
	(void)map_put(&a->execs->by_id, e->id, e);
	drop_oldest(a->execs);
	return e;
}

/* The node of the container may not know the limits of a key, so this comes before the request goes there. */
static bool refuse_privileged(struct req *r)
{
	struct exec_create q = { 0 };
	struct mesh_err err = { 0 };
	json_auto_t *j = body_read(r, body_exec);
	if (!j)
		return true;

	int rc = md_json_read(&create_schema, &q, j, "", NULL, &err);
	if (!rc && q.privileged)
		rc = mesh_fail(&err, MESH_E_FORBIDDEN, "Privileged: only an administrator may set this");
	sch_clear(&create_schema, &q);
	if (rc)
		req_fail(r, rc, &err);
	return rc != 0;
}

void api_exec_create(struct req *r)
{
	struct agent_container c;
	struct exec_create q = { 0 };
	struct mesh_err err = { 0 };
	struct detach detach;
	uint16_t rows = 0, cols = 0;
	if ((r->stack && refuse_privileged(r)) || !req_container(r, &c))
		return;
	json_t *j = body_read(r, body_exec);
	if (!j)
		return;
	take_console(j, &rows, &cols);
	int rc = md_json_read(&create_schema, &q, j, "", NULL, &err);
	json_decref(j);
	if (rc) {
		req_fail(r, rc, &err);
	} else if (c.pid <= 0) {
		req_error(r, 409, "container %s is not running", c.id);
	} else if (!q.cmd.n || !q.cmd.v[0][0]) {
		req_error(r, 400, "No exec command specified");
	} else if ((rc = detach_parse(&detach, q.keys, "escape", &err)) ||
	           (rc = agent_exec_check(api_agent(r->api), r->arg[0], &err))) {
		req_fail(r, rc, &err);
	} else {
		struct exec *e = exec_new(r->api, &q, &c);
		e->detach = detach;
		e->client_user = xstrdup(r->user);
		e->stack = xstrdup(r->stack);
		e->spec.rows = rows;
		e->spec.cols = cols;
		emit_command(e, "exec_create");
		req_reply_id(r, 201, "Id", e->id);
	}
	sch_clear(&create_schema, &q);
}

void api_exec_inspect(struct req *r)
{
	struct exec *e = req_exec(r);
	if (!e)
		return;
	e->told = e->exited;
	struct jw w = jw_begin('{');
	jw_kstr(&w, "ID", e->id);
	jw_kbool(&w, "Running", e->run != NULL);
	jw_key(&w, "ExitCode");
	if (e->exited)
		jw_int(&w, e->exit_code);
	else
		jw_null(&w);
	jw_kopen(&w, "ProcessConfig", '{');
	jw_kbool(&w, "tty", e->spec.tty);
	jw_kstr(&w, "entrypoint", e->spec.cmd.n ? e->spec.cmd.v[0] : "");
	jw_kopen(&w, "arguments", '[');
	for (size_t i = 1; i < e->spec.cmd.n; i++)
		jw_str(&w, e->spec.cmd.v[i]);
	jw_close(&w, ']');
	jw_kbool(&w, "privileged", e->spec.privileged);
	jw_close(&w, '}');
	jw_kbool(&w, "OpenStdin", e->spec.stdin_);
	jw_kbool(&w, "OpenStderr", e->spec.stderr_);
	jw_kbool(&w, "OpenStdout", e->spec.stdout_);
	jw_kbool(&w, "CanRemove", false);
	jw_kstr(&w, "ContainerID", e->container);
	jw_kstr(&w, "DetachKeys", e->detach_keys);
	jw_kint(&w, "Pid", e->run ? agent_exec_pid(e->run) : e->pid);
	req_reply_close(r, 200, &w);
}

void api_exec_resize(struct req *r)
{
	struct mesh_err err = { 0 };
	uint16_t h = 0, w = 0;
	int rc = req_terminal_size(r, &h, &w, &err);
	if (rc)
		req_fail(r, rc, &err);
	struct exec *e = rc ? NULL : req_exec(r);
	if (!e)
		return;
	e->spec.rows = h;
	e->spec.cols = w;
	if (e->run)
		agent_exec_resize(e->run, h, w);
	req_reply_empty(r, 200);
}

/* ---- start ------------------------------------------------------------------------------------ */

static bool on_output(void *arg, int stream, const uint8_t *p, size_t n)
{
	struct exec *e = arg;
	bool wanted = stream == 2 ? e->spec.stderr_ : e->spec.stdout_;
	return !e->client || !wanted || duplex_write(e->client, stream, p, n);
}

static void on_taken(void *arg)
{
	struct exec *e = arg;
	if (e->client)
		duplex_hold(e->client, false);
}

/* why: the reason for which the process could not begin; NULL: it has. */
static void answer_start(struct exec *e, const char *why)
{
	struct req *r = TAKE(e->starting);
	if (!r)
		return;
	if (req_live(r) && why)
		req_error(r, 400, "%s", why);
	else if (req_live(r))
		req_reply_empty(r, 200);
	req_unref(r);
}

static void on_begun(void *arg)
{
	struct exec *e = arg;
	e->pid = agent_exec_pid(e->run);
	answer_start(e, NULL);
}

static void on_exit_(void *arg, int exit_code, const struct mesh_err *err)
{
	struct exec *e = arg;
	answer_start(e, err && err->msg[0] ? err->msg : NULL);
	if (err && err->msg[0] && e->client) {
		CLEAN_FREE char *text = xasprintf("%s\r\n", err->msg);
		(void)duplex_write(e->client, 2, text, strlen(text)); /* the last write: room does not matter */
	}
	e->run = NULL;
	e->exited = true;
	e->exit_code = exit_code;
	emit_end(e);
	if (e->client)
		duplex_end(e->client);
	let_go(e);
}

/* The daemon stops; the command ends with it. */
static void on_drop(void *arg)
{
	struct exec *e = arg;
	answer_start(e, "the daemon stops");
	e->run = NULL;
	if (e->client)
		duplex_end(e->client);
	let_go(e);
}

static void on_input(void *arg, const uint8_t *p, size_t n)
{
	struct exec *e = arg;
	if (e->run && e->spec.stdin_ && !agent_exec_write(e->run, p, n))
		duplex_hold(e->client, true);
}

static void on_drained(void *arg)
{
	struct exec *e = arg;
	if (e->run)
		agent_exec_resume(e->run);
}

/*
 * Closing a terminal ends the command, unless the client detached by its keys. A command without a terminal goes on,
 * like in the engine: its input has ended, and its output is dropped.
 */
static void on_client_closed(void *arg, bool detached)
{
	struct exec *e = arg;
	e->client = NULL;
	if (e->run && e->spec.tty && !detached)
		agent_exec_kill(e->run);
	if (e->run)
		agent_exec_resume(e->run);
	let_go(e);
}

static int run(struct req *r, struct exec *e, struct mesh_err *err)
{
	static const struct agent_exec_ops ops = { .on_data = on_output,
		                                   .on_taken = on_taken,
		                                   .on_exit = on_exit_,
		                                   .on_drop = on_drop,
		                                   .on_begun = on_begun };
	struct agent *agent = api_agent(r->api);
	if (!agent)
		return mesh_fail(err, MESH_E_NOT_FOUND, "No such container: %s", e->container);
	struct agent_exec *started = NULL;
	int rc = agent_exec_start(agent, e->container, &e->spec, &ops, e, &started, err);
	if (rc)
		return rc;
	emit_command(e, "exec_start");
	e->started = true;
	e->run = started;
	return 0;
}

/* The client reads the reason for a command that cannot run from its output, and the status 126 from inspect. */
static void refuse_in_output(struct exec *e, const struct mesh_err *why)
{
	CLEAN_FREE char *text = xasprintf("%s\r\n", why->msg);
	e->started = e->exited = true;
	e->exit_code = 126;
	if (!e->client)
		return;
	(void)duplex_write(e->client, 2, text, strlen(text)); /* the last write: room does not matter */
	duplex_end(e->client);
}

void api_exec_start(struct req *r)
{
	static const struct duplex_ops ops = { on_input, on_drained, on_client_closed };
	struct exec *e = req_exec(r);
	struct mesh_err err = { 0 };
	json_t *j = e ? body_read(r, body_exec) : NULL;
	if (!j)
		return;
	bool detach = json_is_true(json_object_get(j, "Detach"));
	struct duplex_spec spec = { .framed = !json_is_true(json_object_get(j, "Tty")) };
	take_console(j, &e->spec.rows, &e->spec.cols);
	json_decref(j);
	if (e->started) {
		req_error(r, 409, "Error: Exec command %s %s", e->id,
		          e->exited ? "has already run" : "is already running");
		return;
	}
	if (e->spec.tty)
		spec.detach = e->detach;
	/*
	 * The command is started before the connection is taken over, so that a failure can still be answered with a
	 * status.
	 */
	int rc = run(r, e, &err);
	if (rc == MESH_E_INVALID && !detach) {
		e->client = req_duplex(r, &spec, &ops, e);
		refuse_in_output(e, &err);
	} else if (rc) {
		req_fail(r, rc, &err);
	} else if (detach) {
		e->starting = req_ref(r);
		agent_exec_await(e->run);
	} else {
		e->client = req_duplex(r, &spec, &ops, e);
	}
}
