/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Attaches a client to a container's input and output; with logs=1 it first gets the output so far. */
#include <string.h>

#include "base/core/mem.h"
#include "control/agent/task/attach.h"
#include "control/agent/task/events.h"
#include "control/api/engine/containers.h"
#include "control/api/http/duplex.h"
#include "control/model/labels/one_off.h"

/* Output comes from the log or, live, from the shim. Input always goes to the shim. */
struct attach {
	struct duplex *client; /* NULL once closed */
	struct agent_log *log;
	struct agent_attach *live;
	bool in;
	struct api *api;
	char container[65];
};

static void end(struct attach *at)
{
	if (at->client)
		duplex_end(at->client);
}

/* ---- output of the container ---- */

static bool on_line(void *arg, const struct agent_log_line *l)
{
	struct attach *at = arg;
	CLEAN_BUF struct buf b = { 0 };
	buf_put(&b, l->text, l->n);
	if (!l->open)
		buf_put_u8(&b, '\n');
	return duplex_write(at->client, l->stream, b.data, b.len);
}

static void on_log_end(void *arg, int code, const struct mesh_err *err)
{
	struct attach *at = arg;
	agent_log_close(TAKE(at->log)); /* the agent frees it only here */
	if (code) {
		CLEAN_FREE char *text = xasprintf("%s\r\n", mesh_err_text(err, code));
		(void)duplex_write(at->client, 2, text, strlen(text)); /* the last write: room does not matter */
	}
	end(at);
}

static bool on_live_data(void *arg, const uint8_t *p, size_t n)
{
	struct attach *at = arg;
	return !at->client || duplex_write_framed(at->client, p, n);
}

static void on_live_end(void *arg)
{
	struct attach *at = arg;
	at->live = NULL;
	if (!at->log)
		end(at);
}

static void on_drained(void *arg)
{
	struct attach *at = arg;
	if (at->log)
		agent_log_resume(at->log);
	else if (at->live)
		agent_attach_resume(at->live);
}

/* ---- input of the client ---- */

static void on_input(void *arg, const uint8_t *p, size_t n)
{
	struct attach *at = arg;
	if (at->live && at->in && !agent_attach_write(at->live, p, n))
		duplex_hold(at->client, true);
}

static void on_taken(void *arg)
{
	struct attach *at = arg;
	if (at->client)
		duplex_hold(at->client, false);
}

static void on_closed(void *arg, bool detached)
{
	CLEAN_FREE struct attach *at = arg;
	if (detached && api_agent(at->api))
		agent_container_event(api_agent(at->api), at->container, "detach", NULL);
	if (at->log)
		agent_log_close(at->log);
	if (at->live)
		agent_attach_close(at->live);
}

/* ---- the request ---- */

/*
 * Opens the log or the shim's stream, as the client asks. No callback comes before the loop turns, except when there is
 * no output at all.
 */
static int open_sources(struct req *r, struct attach *at, const struct agent_container *c, struct mesh_err *err)
{
	static const struct agent_attach_ops live = { on_live_data, on_taken, on_live_end };
	struct agent *agent = api_agent(r->api);
	bool out = req_flag(r, "stdout"), errs = req_flag(r, "stderr"), stream = req_flag(r, "stream");
	bool logs = req_flag(r, "logs"), over = c->pid <= 0 && (c->finished_at || c->state > MD_TASK_RUNNING);
	struct agent_log_opts o = { .out = out, .err = errs, .follow = stream, .tail = -1 };
	if (logs)
		at->log = agent_log_open(agent, c->task->meta.id, &o, on_line, on_log_end, at);
	if (!stream || (logs && over))
		return 0;
	unsigned output = logs ? ATTACH_LOG : (out ? ATTACH_OUT : 0) | (errs ? ATTACH_ERR : 0);
	return agent_attach_open(agent, c->id, output | (at->in ? ATTACH_IN : 0), &live, at, &at->live, err);
}

static void attach(struct req *r, bool websocket)
{
	static const struct duplex_ops ops = { on_input, on_drained, on_closed };
	struct agent_container c;
	struct mesh_err err = { 0 };
	if (!req_container(r, &c))
		return;
	const struct md_container_spec *sp = c.task->spec.container;
	struct duplex_spec spec = { .framed = !sp || !sp->tty, .websocket = websocket, .past = req_flag(r, "logs") };
	int rc = detach_parse(&spec.detach, req_query(r, "detachKeys"), "detach", &err);
	if (!rc && c.pid <= 0 && !req_flag(r, "logs") && !md_task_awaits_client(c.task))
		rc = mesh_fail(&err, MESH_E_CONFLICT, "Container %s is not running", c.id);
	if (spec.framed)
		spec.detach.n = 0;
	struct attach *at = XNEW(struct attach);
	at->api = r->api;
	strcpy(at->container, c.id);
	at->in = req_flag(r, "stdin") && sp && sp->open_stdin;
	if (!rc)
		rc = open_sources(r, at, &c, &err);
	if (rc) {
		req_fail(r, rc, &err);
		on_closed(at, false);
		return;
	}

	CLEAN_SMAP struct str_map attributes = { 0 };
	if (r->user)
		smap_set(&attributes, "user", r->user);
	agent_container_event(api_agent(r->api), c.id, "attach", &attributes);
	at->client = req_duplex(r, &spec, &ops, at);
	if (!at->client)
		on_closed(at, false);
	else if (!at->log && !at->live)
		duplex_end(at->client);
}

void api_container_attach(struct req *r)
{
	attach(r, false);
}

void api_container_attach_ws(struct req *r)
{
	attach(r, true);
}
