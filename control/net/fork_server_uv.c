/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/fork_server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/loop/handle_uv.h"

#define ANSWER_MS 10000
#define IDLE_MS 60000

struct request {
	int outside;
	fork_done_fn done; /* NULL: it was cancelled after it had been sent */
	void *arg;
};

/* The server has one request at a time, so a burst starts one process in each turn of the loop. */
static struct {
	struct confined process;
	uv_poll_t *poll;   /* it exists while the process runs */
	uv_timer_t *timer; /* it exists from the first request until fork_server_stop */
	struct VEC(struct request) queue;
	bool sent;           /* the server has the first request of the queue */
	int channel, inside; /* the daemon's ends for that request */
	bool stale;          /* the next request gets a new server */
} server = { .channel = -1, .inside = -1 };

/* ---- the end of a copy ---- */

struct dying {
	struct confined process;
	uv_poll_t poll;
	int pidfd;
	bool report;
};

static void reap(struct dying *d)
{
	if (d->report)
		(void)confined_lost(&d->process, NULL); /* the next connection gets another process without a pause */
	else
		confined_stop(&d->process);
	mesh_clean_close(&d->pidfd);
}

static void on_ended(uv_poll_t *h, int, int)
{
	struct dying *d = CONTAINER_OF(h, struct dying, poll);
	handle_close_free(h, d);
	reap(d);
}

static void kill_and_watch(uv_loop_t *loop, struct dying *d, struct confined *process)
{
	d->process = *process;
	process->pid = 0;
	(void)kill(d->process.pid, SIGKILL); /* it exists until it is reaped */

	d->pidfd = pidfd_open(d->process.pid, 0);
	if (d->pidfd < 0 || uv_poll_init(loop, &d->poll, d->pidfd)) {
		reap(d);
		free(d);
		return;
	}
	(void)uv_poll_start(&d->poll, UV_READABLE, on_ended); /* only this handle has the descriptor */
}

void fork_server_kill(uv_loop_t *loop, struct confined *process)
{
	if (process->pid)
		kill_and_watch(loop, XNEW(struct dying), process);
}

void fork_server_lost(uv_loop_t *loop, struct confined *process, const char *fault)
{
	/* Copies share their addresses and stack guard, which an attacker could find by one crash after the other. */
	server.stale = true;

	struct dying *d = XNEW(struct dying);
	d->report = !fault;
	kill_and_watch(loop, d, process);
	if (fault)
		(void)confined_lost(process, fault);
}

/* ---- the server ---- */

static void on_timer(uv_timer_t *t);

static void close_poll(void)
{
	if (server.poll)
		handle_close_free(server.poll, server.poll);
	server.poll = NULL;
}

static void stop_process(void)
{
	close_poll();
	fork_server_kill(server.timer->loop, &server.process);
}

/* An idle server does not keep the loop alive. */
static void schedule(void)
{
	if (server.queue.len)
		uv_ref((uv_handle_t *)server.timer);
	else
		uv_unref((uv_handle_t *)server.timer);
	(void)uv_timer_start(server.timer, on_timer, server.queue.len ? 0 : IDLE_MS, 0);
}

/* Ends the first request. result: a pid or -errno. */
static void complete(int result)
{
	struct request r = server.queue.data[0];
	vec_remove(&server.queue, 0);
	server.sent = false;
	schedule();

	struct confined copy = { .name = TLS_PROCESS_NAME };
	if (result > 0) {
		copy.pid = result;
		copy.channel = TAKE_FD(server.channel);
	}

	if (!r.done)
		fork_server_kill(server.timer->loop, &copy);
	else if (result > 0)
		r.done(r.arg, 0, &copy, TAKE_FD(server.inside));
	else
		r.done(r.arg, result, NULL, -1);
	mesh_clean_close(&server.channel);
	mesh_clean_close(&server.inside);
}

static void lose_process(const char *fault)
{
	close_poll();
	fork_server_lost(server.timer->loop, &server.process, fault);
	if (server.sent)
		complete(-ECHILD);
}

static bool is_result(int32_t answer)
{
	siginfo_t info;
	if (answer <= 0)
		return answer == -EAGAIN || answer == -ENOMEM;
	return !waitid(P_PID, (id_t)answer, &info, WEXITED | WNOHANG | WNOWAIT);
}

/* Returns false if nothing has come. */
static bool take_answer(void)
{
	int32_t answer;
	ssize_t n = channel_receive(server.process.channel, &answer, sizeof(answer), NULL);
	if (n == -EAGAIN)
		return false;

	if (n <= 0)
		lose_process(NULL);
	else if (n != sizeof(answer) || !server.sent || !is_result(answer))
		lose_process("it has not made a process");
	else
		complete(answer);
	return true;
}

static void on_readable(uv_poll_t *, int status, int)
{
	if (!take_answer() && status)
		lose_process(NULL);
}

static int start_process(void)
{
	server.stale = false;
	int rc = confined_start(&server.process, CONFINED_SELF, TLS_PROCESS_NAME, NULL, 0);
	if (rc)
		return rc;
	server.process.name = FORK_SERVER_NAME;

	CLEAN_FREE uv_poll_t *poll = XNEW(uv_poll_t);
	rc = uv_poll_init(server.timer->loop, poll, server.process.channel);
	if (rc) {
		stop_process();
		return rc;
	}

	server.poll = TAKE(poll);
	uv_unref((uv_handle_t *)server.poll);
	return uv_poll_start(server.poll, UV_READABLE, on_readable);
}

/* Returns the copy's end, or -errno. The daemon's end does not block. */
static int make_pair(int type, int *ours)
{
	int pair[2];
	if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, pair))
		return -errno;

	(void)fcntl(pair[0], F_SETFL, O_NONBLOCK); /* it fails only for a bad descriptor */
	*ours = pair[0];
	return pair[1];
}

static int send_request(const struct request *r)
{
	if (server.stale)
		stop_process();
	int rc = server.process.pid ? 0 : start_process();
	if (rc)
		return rc;

	CLEAN_CLOSE int channel = make_pair(SOCK_SEQPACKET, &server.channel);
	if (channel < 0)
		return channel;
	CLEAN_CLOSE int inside = make_pair(SOCK_STREAM, &server.inside);
	if (inside < 0)
		return inside;

	const int fds[] = { [FORK_FD_CHANNEL] = channel, [FORK_FD_OUTSIDE] = r->outside, [FORK_FD_INSIDE] = inside };
	return channel_send(server.process.channel, "", 1, fds, FORK_FDS);
}

static void on_timer(uv_timer_t *t)
{
	if (server.sent) {
		if (!take_answer())
			lose_process("it does not answer");
		return;
	}
	if (!server.queue.len) {
		fork_server_stop();
		return;
	}

	int rc = send_request(&server.queue.data[0]);
	if (rc) {
		complete(rc);
		return;
	}
	server.sent = true;
	(void)uv_timer_start(t, on_timer, ANSWER_MS, 0);
}

void fork_server_request(uv_loop_t *loop, int outside, fork_done_fn done, void *arg)
{
	if (!server.timer) {
		server.timer = XNEW(uv_timer_t);
		(void)uv_timer_init(loop, server.timer); /* cannot fail */
	}

	vec_push(&server.queue, ((struct request){ outside, done, arg }));
	if (!server.sent)
		schedule();
}

void fork_server_cancel(const void *arg)
{
	for (size_t i = 0; i < server.queue.len; i++) {
		if (server.queue.data[i].arg != arg)
			continue;

		if (i == 0 && server.sent)
			server.queue.data[i] = (struct request){ .outside = -1 };
		else
			vec_remove(&server.queue, i);
		if (!server.sent)
			schedule();
		return;
	}
}

void fork_server_stop(void)
{
	if (!server.timer || server.queue.len)
		return;

	stop_process();
	vec_fini(&server.queue);
	handle_close_free(server.timer, server.timer);
	server.timer = NULL;
}
