/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/runtime_uv.h"

#include <fcntl.h>
#include <stdio.h>

#include "control/features/door/haproxy/layout.h"

#define ANSWER_MAX (64u << 20) /* bytes */
#define SILENCE_MS 20000
#define READ_BYTES 65536
#define PROMPT "\n> " /* ends each answer, after the command "prompt" */

struct door_runtime {
	uv_pipe_t pipe;
	uv_timer_t timer;
	uv_connect_t connect;
	void *arg;
	int handles;
	bool closing, greeted;
	const struct door_plan *plan; /* NULL: nothing runs */
	struct door_runtime_calls calls;
	size_t sent, answered;
	unsigned long version; /* of the map that was prepared last */
	struct buf in;
	size_t searched; /* bytes of in that have no prompt */
};

struct write {
	uv_write_t req;
	struct buf text;
};

static void finish(struct door_runtime *r, const struct mesh_err *err, const struct door_command *refused)
{
	if (r->closing || !r->plan)
		return;
	r->plan = NULL;
	uv_timer_stop(&r->timer);
	r->calls.done(r->arg, err, refused);
}

static void fail(struct door_runtime *r, int code, const char *what)
{
	struct mesh_err err = MESH_ERR(code, "%s", what); /* err has the code */
	finish(r, &err, NULL);
}

static void on_silence(uv_timer_t *t)
{
	fail(t->data, MESH_E_TIMEOUT, "HAProxy does not answer");
}

/* A write that fails shows as the end of the input, or as silence. */
static void on_written(uv_write_t *req, int status)
{
	CLEAN_FREE struct write *w = CONTAINER_OF(req, struct write, req);
	(void)status;
	buf_fini_secret(&w->text);
}

/* Takes text. */
static void send_text(struct door_runtime *r, struct buf *text)
{
	struct write *w = XNEW(struct write);
	w->text = *text;
	uv_buf_t b = uv_buf_init((char *)w->text.data, (unsigned)w->text.len);
	int rc = uv_write(&w->req, (uv_stream_t *)&r->pipe, &b, 1, on_written);
	if (rc)
		on_written(&w->req, rc);
}

static void send_next(struct door_runtime *r)
{
	struct buf text = { 0 };
	do {
		const char *c = r->plan->commands.data[r->sent++].text;
		const char *version = memmem(c, strcspn(c, "\n"), DOOR_VERSION, strlen(DOOR_VERSION));
		buf_reserve(&text, strlen(c) + 32); /* no copy of a key stays behind when the buffer grows */
		if (version) {
			buf_printf(&text, "%.*s@%lu", (int)(version - c), c, r->version);
			c = version + strlen(DOOR_VERSION);
		}
		buf_puts(&text, c);
		buf_put_u8(&text, '\n');
	} while (r->sent < r->plan->commands.len && !r->plan->commands.data[r->sent].waits);
	send_text(r, &text);
}

static void refuse(struct door_runtime *r, const struct door_command *c, const char *answer)
{
	struct mesh_err err = MESH_ERR(MESH_E_INVALID, "%.400s", answer); /* err has the code */
	for (char *x = err.msg; *x; x++)
		if (*x < ' ' || *x > '~')
			*x = ' ';
	for (size_t n = strlen(err.msg); n && err.msg[n - 1] == ' '; n--)
		err.msg[n - 1] = '\0';
	finish(r, &err, c);
}

static void take_answer(struct door_runtime *r, const char *text)
{
	static const char prepared[] = "New version created: ";
	const struct door_command *c = &r->plan->commands.data[r->answered];
	text += strspn(text, "+ \n"); /* HAProxy prompts for each line of a payload */
	if (c->expect ? !strstr(text, c->expect) : text[0] != '\0') {
		refuse(r, c, text);
		return;
	}
	if (starts_with(text, prepared))
		r->version = strtoul(text + strlen(prepared), NULL, 10);
	if (r->calls.answer)
		r->calls.answer(r->arg, r->answered, text, strlen(text));
	if (++r->answered == r->plan->commands.len)
		finish(r, NULL, NULL);
	else if (r->answered == r->sent)
		send_next(r);
}

static void take_answers(struct door_runtime *r)
{
	size_t at = 0, from = r->searched;
	for (uint8_t *end;
	     !r->closing && (end = memmem(r->in.data + from, r->in.len - from, PROMPT, strlen(PROMPT)));) {
		*end = '\0';
		if (r->greeted && r->plan && r->answered < r->sent)
			take_answer(r, (const char *)r->in.data + at);
		r->greeted = true;
		from = at = (size_t)(end - r->in.data) + strlen(PROMPT);
	}
	buf_consume(&r->in, at);
	r->searched = r->in.len > strlen(PROMPT) ? r->in.len - strlen(PROMPT) : 0;
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *b)
{
	struct door_runtime *r = h->data;
	(void)suggested;
	*b = uv_buf_init((char *)buf_reserve(&r->in, READ_BYTES), READ_BYTES);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct door_runtime *r = s->data;
	(void)b;
	if (n < 0 || r->in.len > ANSWER_MAX) {
		uv_read_stop(s);
		fail(r, MESH_E_CLOSED,
		     n < 0 ? "HAProxy has closed the runtime socket" : "HAProxy's answer is too long");
		return;
	}
	r->in.len += (size_t)n;
	if (r->plan)
		uv_timer_start(&r->timer, on_silence, SILENCE_MS, 0);
	take_answers(r);
}

static void on_connected(uv_connect_t *req, int status)
{
	struct door_runtime *r = CONTAINER_OF(req, struct door_runtime, connect);
	if (r->closing)
		return;
	if (status || (status = uv_read_start((uv_stream_t *)&r->pipe, on_alloc, on_read)))
		fail(r, status, "connect to HAProxy");
}

struct door_runtime *door_runtime_open(uv_loop_t *loop, const char *dir, void *arg)
{
	struct door_runtime *r = XNEW(struct door_runtime);
	struct buf text = { 0 };
	char path[64];
	r->arg = arg;
	r->handles = 2;
	r->pipe.data = r->timer.data = r;
	uv_pipe_init(loop, &r->pipe, 0);
	uv_timer_init(loop, &r->timer);
	/* The path of dir may be too long for a socket's address. */
	CLEAN_CLOSE int fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	snprintf(path, sizeof(path), "/proc/self/fd/%d/" DOOR_RUNTIME_SOCKET, fd);
	uv_pipe_connect(&r->connect, &r->pipe, path, on_connected);
	buf_puts(&text, "prompt\n");
	send_text(r, &text);
	return r;
}

void door_runtime_run(struct door_runtime *r, const struct door_plan *plan, struct door_runtime_calls calls)
{
	r->plan = plan;
	r->calls = calls;
	r->sent = r->answered = 0;
	uv_timer_start(&r->timer, on_silence, SILENCE_MS, 0);
	send_next(r);
}

static void on_closed(uv_handle_t *h)
{
	struct door_runtime *r = h->data;
	if (--r->handles)
		return;
	buf_fini(&r->in);
	free(r);
}

void door_runtime_close(struct door_runtime *r)
{
	if (!r)
		return;
	r->closing = true;
	uv_close((uv_handle_t *)&r->pipe, on_closed);
	uv_close((uv_handle_t *)&r->timer, on_closed);
}
