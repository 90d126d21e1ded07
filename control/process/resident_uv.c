/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/process/resident_uv.h"

#include <errno.h>

#include "base/core/mem.h"
#include "base/os/confined.h"
#include "control/loop/handle_uv.h"

struct resident {
	const struct resident_ops *ops;
	void *arg;
	int fd;
	struct confined process;
	uv_poll_t *poll; /* of the channel; NULL: no process runs */
	uv_timer_t pause;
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
	(void)uv_timer_start(&r->pause, on_pause, confined_lost(&r->process, fault), 0); /* it is not closing */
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

static void on_ready(uv_poll_t *poll, int status, int events)
{
	struct resident *r = poll->data;
	(void)events;
	if (status)
		lose(r, NULL);
	else if ((r->answer.len || receive(r)) && send_answer(r))
		(void)uv_poll_start(poll, r->answer.len ? UV_WRITABLE : UV_READABLE,
		                    on_ready); /* it has the fd already */
}

static void start(struct resident *r)
{
	CLEAN_FREE uv_poll_t *poll = XNEW(uv_poll_t);
	if (confined_start(&r->process, CONFINED_SHIM, r->ops->name, &r->fd, 1) ||
	    uv_poll_init(r->pause.loop, poll, r->process.channel)) {
		lose(r, NULL);
		return;
	}
	poll->data = r;
	r->poll = TAKE(poll);
	(void)uv_poll_start(r->poll, UV_READABLE, on_ready); /* no other handle has the fd */
}

struct resident *resident_start(uv_loop_t *loop, const struct resident_ops *ops, void *arg, int fd)
{
	struct resident *r = XNEW(struct resident);
	*r = (struct resident){ .ops = ops, .arg = arg, .fd = fd };
	(void)uv_timer_init(loop, &r->pause); /* cannot fail */
	r->pause.data = r;
	start(r);
	return r;
}

void resident_close(struct resident *r)
{
	forget_channel(r);
	confined_stop(&r->process);
	close(r->fd);
	handle_close_free(&r->pause, r);
}
