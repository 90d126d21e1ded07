/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/process/child_uv.h"

#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/loop/handle_uv.h"

#define DRAIN_MS 1000 /* after the exit: wait for the end of output that another process holds open */
#define KILL_MS 2000  /* from SIGKILL until the owner no longer waits */
#define DRAIN_MORE_MS 50
#define INPUT_FULL (256u << 10)
#define CHUNK_BYTES (128 << 10)

enum { IN, OUT, ERR, STREAMS };

struct child {
	struct child_spec spec;
	pid_t pid; /* it is reaped last, so that no other group can get this id */
	int pidfd;
	uv_poll_t exit;
	uv_timer_t timer;           /* the deadline, the grace period, or the drain */
	uv_pipe_t *stream[STREAMS]; /* NULL: closed */
	unsigned handles, writes;
	int status, error; /* error: why it was killed or has not started */
	bool exited, closing, paused, full, eof, terminal;
	int64_t unread; /* bytes that were in the pipes at the exit */
	int64_t cpu_ns; /* its CPU time at the last check; -1: we have given it work since */
	struct buf out, tail, line;
};

static thread_local struct VEC(struct child *) owned;

/* ---- the end ---- */

static void on_closed(uv_handle_t *h)
{
	struct child *c = h->data;
	if (h->type == UV_NAMED_PIPE)
		free(h);
	if (--c->handles)
		return;
	if (c->spec.owner)
		vec_remove_item(&owned, c);
	if (!owned.len)
		vec_fini(&owned);
	if (c->spec.on_done)
		c->spec.on_done(c->spec.arg, c->error ? c->error : c->status, &c->out, &c->tail);
	buf_fini(&c->out);
	buf_fini(&c->tail);
	buf_fini(&c->line);
	free(c);
}

static void stream_close(struct child *c, int i)
{
	if (c->stream[i])
		uv_close((uv_handle_t *)TAKE(c->stream[i]), on_closed);
}

static void signal_group(const struct child *c, int sig)
{
	(void)kill(-c->pid, sig); /* all its processes may have ended */
}

static void finish(struct child *c)
{
	if (c->closing)
		return;
	c->closing = true;
	if (c->exited && c->error)
		signal_group(c, SIGKILL);
	if (c->exited)
		c->status = spawn_reap(c->pid);
	for (int i = 0; i < STREAMS; i++)
		stream_close(c, i);
	uv_close((uv_handle_t *)&c->timer, on_closed);
	if (c->exit.data)
		uv_close((uv_handle_t *)&c->exit, on_closed);
	if (c->pidfd >= 0)
		close(c->pidfd);
}

static void maybe_finish(struct child *c)
{
	if (c->exited && (c->error || (!c->stream[OUT] && !c->stream[ERR])))
		finish(c);
}

static void read_rest(struct child *c);

/* A slow reader gets all that the child wrote. */
static void on_drain(uv_timer_t *t)
{
	struct child *c = t->data;
	if (c->paused || c->unread > 0)
		return;
	read_rest(c);
	finish(c);
}

static void on_exited(uv_poll_t *p, int, int)
{
	struct child *c = p->data;
	uv_poll_stop(p);
	if (c->spec.on_exit && !c->error)
		c->spec.on_exit(c->spec.arg);
	c->exited = true;
	c->unread = 0;
	for (int i = OUT; i < STREAMS; i++) {
		int fd = -1, n = 0;
		if (c->stream[i] && !uv_fileno((uv_handle_t *)c->stream[i], &fd) && !ioctl(fd, FIONREAD, &n))
			c->unread += n;
	}
	stream_close(c, IN);
	uv_timer_start(&c->timer, on_drain, DRAIN_MS, DRAIN_MORE_MS);
	maybe_finish(c);
}

/* A process that waits for a file server may outlast SIGKILL. A struct without callbacks takes over, to reap it. */
static void on_kill_over(uv_timer_t *t)
{
	struct child *c = t->data, *heir = XNEW(struct child);
	*heir = (struct child){ .pid = c->pid, .pidfd = fcntl(c->pidfd, F_DUPFD_CLOEXEC, STREAMS), .handles = 1 };
	finish(c);
	uv_timer_init(t->loop, &heir->timer);
	heir->timer.data = heir;
	if (heir->pidfd < 0 || uv_poll_init(t->loop, &heir->exit, heir->pidfd)) {
		finish(heir);
		return;
	}
	heir->exit.data = heir;
	heir->handles++;
	uv_poll_start(&heir->exit, UV_READABLE, on_exited);
	uv_unref((uv_handle_t *)&heir->exit);
}

static void on_grace_over(uv_timer_t *t)
{
	signal_group(t->data, SIGKILL);
	uv_timer_start(t, on_kill_over, KILL_MS, 0);
}

static void stop(struct child *c, int why)
{
	if (c->error)
		return;
	c->error = why;
	if (c->closing)
		return;
	signal_group(c, c->spec.grace_ms ? SIGTERM : SIGKILL);
	uv_timer_start(&c->timer, on_grace_over, c->spec.grace_ms, 0);
	child_resume(c);
	maybe_finish(c);
}

static void on_deadline(uv_timer_t *t)
{
	stop(t->data, UV_ETIMEDOUT);
}

static void on_stall_check(uv_timer_t *t)
{
	struct child *c = t->data;
	int64_t before = c->cpu_ns;
	c->cpu_ns = clock_process_ns(c->pid);
	if (c->cpu_ns == before && !c->paused && (!c->stream[IN] || c->writes))
		stop(c, UV_ETIMEDOUT);
}

void child_cancel(struct child *c)
{
	stop(c, UV_ECANCELED);
}

void child_cancel_owned(const void *owner)
{
	for (size_t i = 0; i < owned.len; i++)
		if (owned.data[i]->spec.owner == owner)
			child_cancel(owned.data[i]);
}

void child_release(struct child *c)
{
	c->spec = (struct child_spec){ .owner = c->spec.owner };
	finish(c);
}

/* ---- output ---- */

static void take_errout(struct child *c, const char *p, size_t n)
{
	buf_put(&c->tail, p, n);
	if (c->tail.len > CHILD_TAIL_BYTES)
		buf_consume(&c->tail, c->tail.len - CHILD_TAIL_BYTES);
	for (size_t i = 0; i < n && c->spec.on_line && !c->error; i++) {
		if (p[i] == '\n' || c->line.len == CHILD_TAIL_BYTES) {
			c->spec.on_line(c->spec.arg, buf_str(&c->line));
			buf_clear(&c->line);
		}
		if (p[i] != '\n')
			buf_put(&c->line, p + i, 1);
	}
}

static void pass_on(struct child *c, child_data fn, const char *p, size_t n)
{
	if (fn(c->spec.arg, (const uint8_t *)p, n) || c->error)
		return;
	c->paused = true;
	for (int i = OUT; i < STREAMS; i++)
		if (c->stream[i])
			uv_read_stop((uv_stream_t *)c->stream[i]);
}

static void on_alloc(uv_handle_t *, size_t, uv_buf_t *b)
{
	static char chunk[CHUNK_BYTES]; /* consumed before the next read */
	*b = uv_buf_init(chunk, sizeof(chunk));
}

static void take_output(struct child *c, int i, const uv_buf_t *b, ssize_t n)
{
	child_data fn = i == OUT ? c->spec.on_out : c->spec.on_err;
	if (!n || c->error)
		return;
	c->unread -= n;
	if (fn)
		pass_on(c, fn, b->base, (size_t)n);
	else if (i == ERR)
		take_errout(c, b->base, (size_t)n);
	else if (c->out.len + (size_t)n > (c->spec.out_bytes ? c->spec.out_bytes : CHILD_OUT_BYTES))
		stop(c, UV_EFBIG);
	else
		buf_put(&c->out, b->base, (size_t)n);
}

/*
 * A terminal holds more output than the 4 KB that one read returns and FIONREAD counts. After a hangup, libuv takes
 * such a short read for the end.
 */
static void read_rest(struct child *c)
{
	uv_buf_t b;
	size_t have = 0;
	int fd = -1;
	if (!c->terminal || !c->stream[OUT] || uv_fileno((uv_handle_t *)c->stream[OUT], &fd))
		return;
	on_alloc(NULL, 0, &b);
	for (ssize_t n; have < b.len && (n = read(fd, b.base + have, b.len - have)) > 0;)
		have += (size_t)n;
	take_output(c, OUT, &b, (ssize_t)have);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct child *c = s->data;
	int i = s == (uv_stream_t *)c->stream[OUT] ? OUT : ERR;
	if (n >= 0) {
		take_output(c, i, b, n);
		return;
	}
	read_rest(c);
	stream_close(c, i);
	maybe_finish(c);
}

void child_resume(struct child *c)
{
	c->paused = false;
	c->cpu_ns = -1;
	for (int i = OUT; i < STREAMS; i++)
		if (c->stream[i])
			(void)uv_read_start((uv_stream_t *)c->stream[i], on_alloc, on_read); /* or it reads already */
}

/* ---- input ---- */

static size_t queued_bytes(const struct child *c)
{
	return c->stream[IN] ? uv_stream_get_write_queue_size((uv_stream_t *)c->stream[IN]) : 0;
}

static void on_written(uv_stream_t *s, size_t n, int status)
{
	struct child *c = s->data;
	if ((!--c->writes && c->eof) || status)
		stream_close(c, IN);
	if (c->spec.on_written && !c->error)
		c->spec.on_written(c->spec.arg, n);
	if (!c->full || queued_bytes(c) > INPUT_FULL / 2)
		return;
	c->full = false;
	if (c->spec.on_room && !c->error)
		c->spec.on_room(c->spec.arg);
}

bool child_write(struct child *c, const void *p, size_t n)
{
	c->eof |= !n;
	c->cpu_ns = -1;
	if (c->eof && !c->writes)
		stream_close(c, IN);
	if (c->eof || !c->stream[IN])
		return true;
	if (handle_write(c->stream[IN], p, n, on_written))
		return true;
	c->writes++;
	c->full |= queued_bytes(c) > INPUT_FULL;
	return !c->full;
}

/* ---- the start ---- */

static void stream_open(struct child *c, int i, int fd)
{
	if (fd < 0)
		return;
	c->stream[i] = XNEW(uv_pipe_t);
	uv_pipe_init(c->timer.loop, c->stream[i], 0);
	c->stream[i]->data = c;
	c->handles++;
	if (uv_pipe_open(c->stream[i], fd)) {
		close(fd);
		stream_close(c, i);
	}
}

void child_set_terminal(struct child *c, int fd)
{
	c->terminal = true;
	stream_open(c, IN, fcntl(fd, F_DUPFD_CLOEXEC, STREAMS));
	stream_open(c, OUT, fd);
	child_resume(c);
}

void child_resize_terminal(struct child *c, uint16_t rows, uint16_t cols)
{
	int fd = -1;
	if (c->stream[OUT] && !uv_fileno((uv_handle_t *)c->stream[OUT], &fd))
		(void)ioctl(fd, TIOCSWINSZ,
		            &(struct winsize){ .ws_row = rows, .ws_col = cols }); /* a pipe has no size */
}

/*
 * The environment without the home directory of the user who runs meshd: buildah would use the credentials
 * there. If HOME were unset, it would look the directory up.
 */
static const char **tool_env(void)
{
	static const char *const drop[] = { "HOME=", "DOCKER_CONFIG=", "REGISTRY_AUTH_FILE=", "XDG_CONFIG_HOME=",
		                            "XDG_RUNTIME_DIR=" };
	size_t n = 0, kept = 0;
	while (environ[n])
		n++;
	const char **env = xcalloc(n + 2, sizeof(*env));
	for (size_t i = 0; i < n; i++) {
		bool keep = true;
		for (size_t k = 0; k < ARRAY_SIZE(drop); k++)
			keep = keep && !starts_with(environ[i], drop[k]);
		if (keep)
			env[kept++] = environ[i];
	}
	env[kept] = "HOME=/nonexistent";
	return env;
}

/* Returns the child's end of the pipe, or -errno. */
static int pipe_open(struct child *c, int i)
{
	int ends[2];
	if (c->spec.bulk && i != ERR) {
		if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
			return -errno;
	} else {
		if (pipe2(ends, O_CLOEXEC))
			return -errno;
		(void)fcntl(ends[0], F_SETPIPE_SZ, CHUNK_BYTES); /* a smaller pipe is only slower */
	}
	stream_open(c, i, ends[i == IN]);
	return ends[i != IN];
}

/* The input is a pipe also if there is none: crun gives the streams to a container's user, and /dev/null is the host's. */
static int spawn_with_pipes(struct child *c, struct spawn program)
{
	CLEAN_CLOSE int in = pipe_open(c, IN), out = pipe_open(c, OUT), err = pipe_open(c, ERR);
	CLEAN_FREE const char **env = tool_env();
	const int fds[STREAMS] = { in, out, err };
	for (int i = 0; i < STREAMS; i++)
		if (fds[i] < 0)
			return fds[i];
	if (!c->spec.input)
		stream_close(c, IN);
	program.fds = fds;
	program.n_fds = STREAMS;
	if (!program.env)
		program.env = env;
	return spawn_start(&program, &c->pid);
}

struct child *child_run(uv_loop_t *loop, const struct child_spec *spec)
{
	const struct spawn *p = &spec->program;
	struct child *c = XNEW(struct child);
	*c = (struct child){ .spec = *spec, .handles = 1 };
	uv_timer_init(loop, &c->timer);
	c->timer.data = c;
	if (spec->owner)
		vec_push(&owned, c);
	c->pidfd = p->fds ? spawn_start(p, &c->pid) : spawn_with_pipes(c, *p);
	c->error = c->pidfd < 0 ? c->pidfd : uv_poll_init(loop, &c->exit, c->pidfd);
	if (c->error) {
		buf_printf(&c->tail, "%s: %s", p->file ? p->file : p->argv[0],
		           c->error == UV_ENOENT ? "not found; install it" : uv_strerror(c->error));
		c->exited = c->pidfd >= 0; /* finish kills and reaps a process that cannot be watched */
		finish(c);
		return c;
	}
	c->exit.data = c;
	c->handles++;
	uv_poll_start(&c->exit, UV_READABLE, on_exited);
	if (spec->timeout_ms)
		uv_timer_start(&c->timer, on_deadline, spec->timeout_ms, 0);
	else if (spec->stall_ms)
		uv_timer_start(&c->timer, on_stall_check, spec->stall_ms, spec->stall_ms);
	child_resume(c);
	return c;
}

int child_start(uv_loop_t *loop, const struct child_spec *spec, struct child **out)
{
	struct child *c = child_run(loop, spec);
	if (c->error)
		child_release(c);
	else
		*out = c;
	return c->error;
}

int child_start_detached(uv_loop_t *loop, const struct spawn *program)
{
	struct child *c = child_run(loop, &(struct child_spec){ .program = *program });
	if (!c->error)
		uv_unref((uv_handle_t *)&c->exit);
	return c->error;
}

pid_t child_pid(const struct child *c)
{
	return c->pid;
}

const char *child_complaint(struct buf *errout)
{
	while (errout->len && (errout->data[errout->len - 1] == '\n' || errout->data[errout->len - 1] == ' '))
		errout->len--;
	char *text = (char *)(uintptr_t)buf_str(errout), *last = strrchr(text, '\n');
	last = last ? last + 1 : text;
	char *msg = strstr(text, "level=fatal msg=\"");
	if (!msg)
		msg = strstr(text, "level=error msg=\"");
	if (!msg)
		return last;
	msg = strchr(msg, '"') + 1;
	char *w = msg;
	for (char *r = msg; *r && *r != '"'; r++) {
		char c = *r;
		if (c == '\\' && r[1]) {
			c = *++r;
			if (c == 'n' || c == 't')
				c = ' ';
		}
		*w++ = c;
	}
	*w = '\0';
	return msg;
}
