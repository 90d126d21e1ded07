/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/runtime_uv.h"

#include <fcntl.h>
#include <stdio.h>

#include "control/features/door/haproxy/layout.h"

#define ANSWER_MAX_BYTES (64u << 20)
#define TIMEOUT_MS 20000
#define READ_BYTES 65536
#define VERSION_ROOM 32 /* A map's version and the newline add fewer bytes to a command. */
#define PROMPT "\n> "   /* After the command "prompt", each answer ends with this. */

struct door_runtime {
	uv_pipe_t pipe;
	uv_timer_t timer;
	uv_connect_t connect;
	void *arg;
	int open_handles;
	bool closing, greeted;
	const struct door_plan *plan; /* The plan is NULL while no commands run. */
	struct door_runtime_calls calls;
	size_t sent, answered;
	unsigned long map_version; /* The last "prepare map" has answered with this. */
	struct buf in;
	size_t searched; /* No prompt begins in this many first bytes of the input. */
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
	struct mesh_err err = MESH_ERR(code, "%s", what);
	finish(r, &err, NULL);
}

static void on_timeout(uv_timer_t *t)
{
	fail(t->data, MESH_E_TIMEOUT, "HAProxy does not answer");
}

/* A write that fails shows as the end of the input, or as a timeout. */
static void on_written(uv_write_t *req, int)
{
	CLEAN_FREE struct write *w = CONTAINER_OF(req, struct write, req);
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

/* Appends a command, with the version of the prepared map in place of DOOR_VERSION. */
static void put_command(const struct door_runtime *r, const char *command, struct buf *out)
{
	/* The buffer grows first, so that no copy of a key stays behind. */
	buf_reserve(out, strlen(command) + VERSION_ROOM);

	const char *placeholder = memmem(command, strcspn(command, "\n"), DOOR_VERSION, strlen(DOOR_VERSION));
	if (placeholder) {
		buf_printf(out, "%.*s@%lu", (int)(placeholder - command), command, r->map_version);
		command = placeholder + strlen(DOOR_VERSION);
	}
	buf_puts(out, command);
	buf_put_u8(out, '\n');
}

/* Sends the next command, and those after it that need not wait. */
static void send_next(struct door_runtime *r)
{
	const struct door_command *commands = r->plan->commands.data;
	struct buf text = { 0 };
	do {
		put_command(r, commands[r->sent].text, &text);
		r->sent++;
	} while (r->sent < r->plan->commands.len && !commands[r->sent].waits);

	send_text(r, &text);
}

static void refuse(struct door_runtime *r, const struct door_command *c, const char *answer)
{
	struct mesh_err err = MESH_ERR(MESH_E_INVALID, "%.400s", answer);

	for (char *x = err.msg; *x; x++)
		if (*x < ' ' || *x > '~')
			*x = ' ';
	for (size_t n = strlen(err.msg); n && err.msg[n - 1] == ' '; n--)
		err.msg[n - 1] = '\0';

	finish(r, &err, c);
}

static bool is_expected(const struct door_command *c, const char *answer)
{
	if (c->expect == DOOR_EMPTY_ANSWER)
		return answer[0] == '\0';
	return strstr(answer, c->expect) != NULL;
}

static void take_answer(struct door_runtime *r, const char *text)
{
	static const char prepared[] = "New version created: ";
	const struct door_command *c = &r->plan->commands.data[r->answered];

	text += strspn(text, "+ \n"); /* HAProxy prompts for each line of a payload. */
	if (!is_expected(c, text)) {
		refuse(r, c, text);
		return;
	}

	if (starts_with(text, prepared))
		r->map_version = strtoul(text + strlen(prepared), NULL, 10);
	if (r->calls.answer)
		r->calls.answer(r->arg, r->answered, text, strlen(text));

	r->answered++;
	if (r->answered == r->plan->commands.len)
		finish(r, NULL, NULL);
	else if (r->answered == r->sent)
		send_next(r);
}

static void take_answers(struct door_runtime *r)
{
	size_t consumed = 0;
	size_t from = r->searched;

	while (!r->closing) {
		uint8_t *prompt = memmem(r->in.data + from, r->in.len - from, PROMPT, strlen(PROMPT));
		if (!prompt)
			break;
		*prompt = '\0';

		/* The first prompt answers the command "prompt" itself. */
		if (r->greeted && r->plan && r->answered < r->sent)
			take_answer(r, (const char *)r->in.data + consumed);
		r->greeted = true;

		consumed = (size_t)(prompt - r->in.data) + strlen(PROMPT);
		from = consumed;
	}

	buf_consume(&r->in, consumed);
	r->searched = r->in.len > strlen(PROMPT) ? r->in.len - strlen(PROMPT) : 0;
}

static void on_alloc(uv_handle_t *h, size_t, uv_buf_t *b)
{
	struct door_runtime *r = h->data;
	*b = uv_buf_init((char *)buf_reserve(&r->in, READ_BYTES), READ_BYTES);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *)
{
	struct door_runtime *r = s->data;

	if (n < 0 || r->in.len > ANSWER_MAX_BYTES) {
		uv_read_stop(s);
		fail(r, MESH_E_CLOSED,
		     n < 0 ? "HAProxy has closed the runtime socket" : "HAProxy's answer is too long");
		return;
	}

	r->in.len += (size_t)n;
	if (r->plan)
		uv_timer_start(&r->timer, on_timeout, TIMEOUT_MS, 0);
	take_answers(r);
}

static void on_connected(uv_connect_t *req, int status)
{
	struct door_runtime *r = CONTAINER_OF(req, struct door_runtime, connect);
	if (r->closing)
		return;

	if (status == 0)
		status = uv_read_start((uv_stream_t *)&r->pipe, on_alloc, on_read);
	if (status)
		fail(r, status, "connect to HAProxy");
}

struct door_runtime *door_runtime_open(uv_loop_t *loop, const char *dir, void *arg)
{
	struct door_runtime *r = XNEW(struct door_runtime);
	r->arg = arg;
	r->open_handles = 2;
	r->pipe.data = r;
	r->timer.data = r;
	uv_pipe_init(loop, &r->pipe, 0);
	uv_timer_init(loop, &r->timer);

	/* The path of dir may be too long for a socket's address. */
	CLEAN_CLOSE int fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	char path[64];
	snprintf(path, sizeof(path), "/proc/self/fd/%d/" DOOR_RUNTIME_SOCKET, fd);
	uv_pipe_connect(&r->connect, &r->pipe, path, on_connected);

	struct buf text = { 0 };
	buf_puts(&text, "prompt\n");
	send_text(r, &text);
	return r;
}

void door_runtime_run(struct door_runtime *r, const struct door_plan *plan, struct door_runtime_calls calls)
{
	r->plan = plan;
	r->calls = calls;
	r->sent = 0;
	r->answered = 0;

	uv_timer_start(&r->timer, on_timeout, TIMEOUT_MS, 0);
	send_next(r);
}

static void on_closed(uv_handle_t *h)
{
	struct door_runtime *r = h->data;
	r->open_handles--;
	if (r->open_handles)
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
