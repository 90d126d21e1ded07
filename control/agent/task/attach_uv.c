/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/attach.h"

#include <unistd.h>

#include "control/agent/core/task_dir.h"
#include "control/agent/core/work.h"
#include "control/agent/task/table.h"
#include "control/loop/handle_uv.h"

#define INPUT_FULL (256u << 10) /* unread input, above which the writer must wait */

struct agent_attach {
	struct agent *a;
	char container[65];
	const struct agent_attach_ops *ops; /* NULL: no more callbacks */
	void *arg;
	uint8_t wants;
	uv_pipe_t pipe;
	bool on, over;
	bool half_closed; /* the input has ended */
	struct buf early; /* input that came before the shim */
	unsigned writes;
	bool paused;  /* reading is stopped; the container blocks when its pipe is full */
	bool full;    /* the writer waits for on_taken */
	bool lingers; /* closed by its owner; queued input is still sent */
};

static void client_free(struct agent_attach *at)
{
	struct agent *a = at->a;
	vec_remove_item(&a->attaches, at);
	buf_fini(&at->early);
	free(at);
	agent_unpend(a);
}

static void on_closed(uv_handle_t *h)
{
	client_free(h->data);
}

static void finish(struct agent_attach *at)
{
	if (at->over)
		return;
	at->over = true;
	const struct agent_attach_ops *ops = TAKE(at->ops);
	if (ops)
		ops->on_end(at->arg);
	if (at->on)
		uv_close((uv_handle_t *)&at->pipe, on_closed);
	else
		client_free(at);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct agent_attach *at = s->data;
	if (n < 0) {
		finish(at);
	} else if (n > 0 && at->ops && !at->ops->on_data(at->arg, (uint8_t *)b->base, (size_t)n) && !at->over) {
		at->paused = true;
		(void)uv_read_stop(s);
	}
}

void agent_attach_resume(struct agent_attach *at)
{
	if (!at->paused || at->over)
		return;
	at->paused = false;
	(void)uv_read_start((uv_stream_t *)&at->pipe, handle_read_buffer, on_read); /* it succeeded before */
}

static void on_written(uv_stream_t *s, size_t, int status)
{
	struct agent_attach *at = s->data;
	at->writes--;
	if (at->over)
		return;
	if (at->lingers && !at->writes) {
		finish(at);
	} else if (at->full && (status || uv_stream_get_write_queue_size((uv_stream_t *)&at->pipe) < INPUT_FULL / 2)) {
		at->full = false;
		if (at->ops)
			at->ops->on_taken(at->arg);
	}
}

static void put(struct agent_attach *at, const void *p, size_t n)
{
	if (!handle_write(&at->pipe, p, n, on_written))
		at->writes++;
	at->full = uv_stream_get_write_queue_size((uv_stream_t *)&at->pipe) > INPUT_FULL;
}

static void on_shut(uv_shutdown_t *req, int)
{
	free(req);
}

static void half_close(struct agent_attach *at)
{
	uv_shutdown_t *req = XNEW(uv_shutdown_t);
	if (uv_shutdown(req, (uv_stream_t *)&at->pipe, on_shut))
		free(req);
}

static void connect_client(struct agent_attach *at, const char *dir)
{
	int fd = shim_dial(dir, "attach");
	if (fd < 0 || write(fd, &at->wants, 1) != 1) {
		if (fd >= 0)
			close(fd);
		finish(at);
		return;
	}
	uv_pipe_init(at->a->loop, &at->pipe, 0);
	at->pipe.data = at;
	at->on = true;
	if (uv_pipe_open(&at->pipe, fd)) {
		close(fd);
		finish(at);
		return;
	}
	uv_read_start((uv_stream_t *)&at->pipe, handle_read_buffer, on_read);
	if (at->early.len)
		put(at, at->early.data, at->early.len);
	bool waits = at->early.len > INPUT_FULL && !at->full;
	buf_fini(&at->early);
	if (at->half_closed)
		half_close(at);
	else if (waits && at->ops)
		at->ops->on_taken(at->arg);
}

void agent_attaches_connect(struct atask *t)
{
	struct agent *a = t->a;
	for (size_t i = a->attaches.len; i-- > 0;) {
		struct agent_attach *at = a->attaches.data[i];
		if (!at->on && !at->over && streq(at->container, t->rec.container_id))
			connect_client(at, t->dir);
	}
}

void agent_attaches_end(struct atask *t)
{
	struct agent *a = t->a;
	for (size_t i = a->attaches.len; i-- > 0;) {
		struct agent_attach *at = a->attaches.data[i];
		if (!at->on && !at->over && streq(at->container, t->rec.container_id))
			finish(at);
	}
}

void agent_attaches_drop(struct agent *a)
{
	for (size_t i = a->attaches.len; i-- > 0;)
		finish(a->attaches.data[i]);
}

int agent_attach_open(struct agent *a, const char *container, unsigned wants, const struct agent_attach_ops *ops,
                      void *arg, struct agent_attach **res, struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	err = err ? err : &local;
	struct atask *t = agent_task_of(a, container, err);
	if (!t)
		return err->code;
	if (t->sm.phase == TK_END && !md_task_standalone(&t->rec.task))
		return mesh_fail(err, MESH_E_CONFLICT, "Container %s is not running", t->rec.container_id);
	struct agent_attach *at = XNEW(struct agent_attach);
	at->a = a;
	at->ops = ops;
	at->arg = arg;
	at->wants = (uint8_t)wants;
	snprintf(at->container, sizeof(at->container), "%s", t->rec.container_id);
	a->pending++;
	vec_push(&a->attaches, at);
	*res = at;
	if (tk_has_shim(&t->sm) && t->sm.phase > TK_CREATE)
		connect_client(at, t->dir);
	return 0;
}

bool agent_attach_write(struct agent_attach *at, const void *p, size_t n)
{
	if (at->over || at->half_closed)
		return true;
	if (!n)
		at->half_closed = true;
	if (!at->on) {
		buf_put(&at->early, p, n);
		return at->early.len <= INPUT_FULL;
	}
	if (n)
		put(at, p, n);
	else
		half_close(at);
	return !at->full;
}

void agent_attach_close(struct agent_attach *at)
{
	at->ops = NULL;
	at->lingers = true;
	if (at->on && at->writes)
		agent_attach_resume(at); /* output that comes meanwhile is dropped */
	else
		finish(at);
}
