/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#include "control/agent/copy/copy_int.h"
#include "control/agent/core/work.h"
#include "control/agent/volume/volume.h"

enum { IN, OUT, SAYS, PIPES };

struct volume_job {
	struct agent *a;
	const struct volume_job_ops *ops; /* NULL: no callback follows */
	void *arg;
	uv_process_t proc;
	uv_pipe_t pipe[PIPES];
	bool open[PIPES], exited, killed, eof;
	unsigned handles, writes;
	int64_t status;
	char line[700], why[700];
	size_t line_len;
};
struct job_write {
	uv_write_t req;
	size_t n;
	char data[];
};

static void on_closed(uv_handle_t *h)
{
	struct volume_job *j = h->data;
	struct agent *a = j->a;
	if (--j->handles)
		return;
	if (j->killed) /* it may have written into a folder while that was deleted */
		volumes_sweep_soon(a);
	free(j);
	agent_unpend(a);
}

static void shut(struct volume_job *j, int i)
{
	if (j->open[i])
		uv_close((uv_handle_t *)&j->pipe[i], on_closed);
	j->open[i] = false;
}

static int code_of(int64_t status)
{
	switch (status) {
	case 0:
		return 0;
	case VOLUME_EXIT_CHANGED:
		return MESH_E_OUT_OF_SEQUENCE;
	case VOLUME_EXIT_FULL:
		return MESH_E_EXHAUSTED;
	case VOLUME_EXIT_INVALID:
		return MESH_E_INVALID;
	case VOLUME_EXIT_CUT:
		return MESH_E_CLOSED;
	case VOLUME_EXIT_LATE:
		return MESH_E_TIMEOUT;
	default:
		return MESH_E_RUNTIME;
	}
}

static void maybe_end(struct volume_job *j)
{
	struct mesh_err err = { 0 };
	if (!j->exited || j->open[OUT] || j->open[SAYS] || uv_is_closing((uv_handle_t *)&j->proc))
		return;
	const struct volume_job_ops *ops = TAKE(j->ops);
	int code = j->killed ? MESH_E_CLOSED : code_of(j->status);
	if (j->killed)
		(void)mesh_fail(&err, code, "the node's daemon stops");
	else if (code && *j->why)
		(void)mesh_fail(&err, code, "%s", j->why);
	else if (code)
		(void)mesh_fail(&err, code, VOLUME_PROGRAM " ended with status %" PRId64, j->status);
	vec_remove_item(&j->a->volume_jobs, j);
	shut(j, IN);
	uv_close((uv_handle_t *)&j->proc, on_closed);
	if (ops)
		ops->on_end(j->arg, code, &err);
}

static void on_exited(uv_process_t *p, int64_t status, int sig)
{
	struct volume_job *j = p->data;
	j->exited = true;
	j->status = sig ? 128 + sig : status;
	maybe_end(j);
}

/* ---- its output ---- */

static void take_line(struct volume_job *j)
{
	struct volume_progress p;
	j->line[j->line_len] = 0;
	j->line_len = 0;
	if (!strncmp(j->line, "error ", 6) && !*j->why)
		snprintf(j->why, sizeof(j->why), "%s", j->line + 6);
	else if (j->ops && j->ops->on_progress &&
	         sscanf(j->line, "progress %" SCNu64 " %" SCNu64 " %" SCNu64, &p.done_bytes, &p.total_bytes,
	                &p.sent_bytes) == 3)
		j->ops->on_progress(j->arg, &p);
}

static void on_alloc(uv_handle_t *h, size_t want, uv_buf_t *b)
{
	static char chunk[128 << 10]; /* handed out before the next read */
	(void)h;
	(void)want;
	*b = uv_buf_init(chunk, sizeof(chunk));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct volume_job *j = s->data;
	int i = (int)((uv_pipe_t *)s - j->pipe);
	if (n < 0) {
		shut(j, i);
		maybe_end(j);
	} else if (i == SAYS) {
		for (ssize_t k = 0; k < n; k++)
			if (b->base[k] == '\n')
				take_line(j);
			else if (j->line_len < sizeof(j->line) - 1)
				j->line[j->line_len++] = b->base[k];
	} else if (n && j->ops && j->ops->on_data && !j->ops->on_data(j->arg, (uint8_t *)b->base, (size_t)n) &&
	           j->open[OUT]) {
		(void)uv_read_stop(s);
	}
}

void volume_job_resume(struct volume_job *j)
{
	if (j->open[OUT])
		(void)uv_read_start((uv_stream_t *)&j->pipe[OUT], on_alloc, on_read); /* or it reads already */
}

/* ---- its input ---- */

static void on_written(uv_write_t *req, int status)
{
	CLEAN_FREE struct job_write *w = CONTAINER_OF(req, struct job_write, req);
	struct volume_job *j = req->handle->data;
	(void)status; /* the program has ended, and says why */
	if (!--j->writes && j->eof)
		shut(j, IN);
	if (j->ops && j->ops->on_written)
		j->ops->on_written(j->arg, w->n);
}

void volume_job_write(struct volume_job *j, const void *p, size_t n)
{
	if (!j->open[IN] || j->eof)
		return;
	if (!n) {
		j->eof = true;
		if (!j->writes)
			shut(j, IN);
		return;
	}
	struct job_write *w = xrealloc(NULL, sizeof(*w) + n);
	w->n = n;
	memcpy(w->data, p, n);
	uv_buf_t b = uv_buf_init(w->data, (unsigned)n);
	if (uv_write(&w->req, (uv_stream_t *)&j->pipe[IN], &b, 1, on_written))
		free(w);
	else
		j->writes++;
}

/* ---- life ---- */

static void kill_job(struct volume_job *j)
{
	j->killed = true;
	if (!j->exited)
		(void)uv_process_kill(&j->proc, SIGKILL);
	for (int i = 0; i < PIPES; i++)
		shut(j, i);
	maybe_end(j);
}

void volume_job_cancel(struct volume_job *j)
{
	j->ops = NULL;
	kill_job(j);
}

void volume_job_dismiss(struct volume_job *j, const char *last)
{
	j->ops = NULL;
	volume_job_write(j, last, strlen(last));
	volume_job_write(j, NULL, 0);
}

void volume_jobs_kill(struct agent *a)
{
	while (a->volume_jobs.len)
		kill_job(a->volume_jobs.data[--a->volume_jobs.len]);
}

int volume_job_start(struct agent *a, const char *const *args, const struct volume_job_ops *ops, void *arg,
                     struct volume_job **out, struct mesh_err *err)
{
	uv_stdio_container_t io[PIPES];
	size_t n = 0;
	if (a->closing)
		return mesh_fail(err, MESH_E_CLOSED, "the node's daemon stops");
	while (args[n])
		n++;
	CLEAN_FREE const char **argv = xcalloc(n + 2, sizeof(*argv));
	argv[0] = VOLUME_PROGRAM;
	memcpy(argv + 1, args, n * sizeof(*argv));
	struct volume_job *j = XNEW(struct volume_job);
	*j = (struct volume_job){ .a = a, .arg = arg, .handles = PIPES + 1 };
	for (int i = 0; i < PIPES; i++) {
		(void)uv_pipe_init(a->loop, &j->pipe[i], 0); /* cannot fail */
		j->pipe[i].data = j;
		j->open[i] = true;
		io[i].flags = UV_CREATE_PIPE | (i == IN ? UV_READABLE_PIPE : UV_WRITABLE_PIPE);
		io[i].data.stream = (uv_stream_t *)&j->pipe[i];
	}
	uv_process_options_t o = { .file = a->shim,
		                   .args = (char **)(uintptr_t)argv,
		                   .stdio_count = PIPES,
		                   .stdio = io,
		                   .exit_cb = on_exited };
	a->pending++;
	int rc = uv_spawn(a->loop, &j->proc, &o);
	j->proc.data = j;
	j->exited = rc != 0;
	for (int i = OUT; i < PIPES && !rc; i++)
		rc = uv_read_start((uv_stream_t *)&j->pipe[i], on_alloc, on_read);
	if (rc) {
		kill_job(j);
		return mesh_fail(err, rc, "%s", a->shim);
	}
	j->ops = ops;
	vec_push(&a->volume_jobs, j);
	*out = j;
	return 0;
}
