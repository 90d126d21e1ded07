/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/process/resident_uv.h"

#include <errno.h>
#include <poll.h>
#include <time.h>

#include "base/core/mem.h"
#include "base/os/confined.h"
#include "control/loop/handle_uv.h"

#define LOOK_MS 2500
#define STALLED_LOOKS_MAX 2

struct resident {
	const struct resident_ops *ops;
	void *arg;
	int fd;
	struct confined process;
	uv_poll_t *poll;  /* of the channel; NULL: no process runs */
	uv_timer_t timer; /* ends the pause, or looks at the process */
	struct timespec cpu;
	unsigned stalled_looks;
	struct buf answer;
	size_t sent;
};

static void start(struct resident *r);

static void forget_channel(struct resident *r)
{
	uv_poll_t *poll = TAKE(r->poll);
	if (poll)
		handle_close_free(poll, poll);
	buf_fini(&r->answer);
	r->sent = 0;
}

static void on_pause(uv_timer_t *t)
{
	start(t->data);
}

static void lose(struct resident *r, const char *fault)
{
	forget_channel(r);
	(void)uv_timer_start(&r->timer, on_pause, confined_lost(&r->process, fault), 0); /* it is not closing */
	if (r->ops->lost)
		r->ops->lost(r->arg);
}

/* This and the next function return false when the process is lost. */
static bool receive(struct resident *r)
{
	uint8_t message[RESIDENT_MESSAGE_MAX];
	const char *fault = NULL;
	ssize_t n = channel_receive(r->process.channel, message, sizeof(message), NULL);
	if (n == -EMSGSIZE)
		fault = "it sent a message that is too long";
	else if (n > 0)
		fault = r->ops->take(r->arg, message, (size_t)n, &r->answer);
	if (n == -EAGAIN || (n > 0 && !fault))
		return true;
	lose(r, fault);
	return false;
}

static bool send_answer(struct resident *r)
{
	while (r->sent < r->answer.len) {
		size_t left = r->answer.len - r->sent, n = left < RESIDENT_MESSAGE_MAX ? left : RESIDENT_MESSAGE_MAX;
		int rc = channel_send(r->process.channel, r->answer.data + r->sent, n, NULL, 0);
		if (rc == -EAGAIN)
			return true;
		if (rc) {
			lose(r, NULL);
			return false;
		}
		r->sent += n;
	}
	buf_fini(&r->answer);
	r->sent = 0;
	return true;
}

static void on_ready(uv_poll_t *poll, int status, int)
{
	struct resident *r = poll->data;
	if (status)
		lose(r, NULL);
	else if ((r->answer.len || receive(r)) && send_answer(r))
		(void)uv_poll_start(poll, r->answer.len ? UV_WRITABLE : UV_READABLE,
		                    on_ready); /* it has the fd already */
}

/* A client waits at the listener, and the process has not run since the last look. */
static void on_look(uv_timer_t *t)
{
	struct resident *r = t->data;
	struct timespec before = r->cpu;
	clockid_t clock;
	bool stalled = poll(&(struct pollfd){ r->fd, POLLIN, 0 }, 1, 0) > 0 &&
	               !clock_getcpuclockid(r->process.pid, &clock) && !clock_gettime(clock, &r->cpu) &&
	               r->cpu.tv_sec == before.tv_sec && r->cpu.tv_nsec == before.tv_nsec;
	r->stalled_looks = stalled ? r->stalled_looks + 1 : 0;
	if (r->stalled_looks >= STALLED_LOOKS_MAX)
		lose(r, "it did not answer for 5 seconds");
}

static void start(struct resident *r)
{
	CLEAN_FREE uv_poll_t *poll = XNEW(uv_poll_t);
	if (confined_start(&r->process, CONFINED_SHIM, r->ops->name, &r->fd, 1) ||
	    uv_poll_init(r->timer.loop, poll, r->process.channel)) {
		lose(r, NULL);
		return;
	}
	poll->data = r;
	r->poll = TAKE(poll);
	r->stalled_looks = 0;
	(void)uv_timer_start(&r->timer, on_look, LOOK_MS, LOOK_MS); /* it is not closing */
	(void)uv_poll_start(r->poll, UV_READABLE, on_ready);        /* no other handle has the fd */
}

struct resident *resident_start(uv_loop_t *loop, const struct resident_ops *ops, void *arg, int fd)
{
	struct resident *r = XNEW(struct resident);
	*r = (struct resident){ .ops = ops, .arg = arg, .fd = fd };
	(void)uv_timer_init(loop, &r->timer); /* cannot fail */
	r->timer.data = r;
	start(r);
	return r;
}

void resident_close(struct resident *r)
{
	forget_channel(r);
	confined_stop(&r->process);
	close(r->fd);
	handle_close_free(&r->timer, r);
}
