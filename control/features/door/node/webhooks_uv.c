/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/webhooks.h"

#include <fcntl.h>

#include "base/os/io.h"
#include "base/core/mem.h"
#include "control/api/common/push.h"
#include "control/features/door/haproxy/webhook.h"
#include "control/process/resident_uv.h"

#define BACKLOG 64
#define IS_TEXT(field) memchr(field, 0, sizeof(field))

struct door_webhooks {
	struct api *const *api;
	struct resident *process;
	struct door_push push;
};

static bool begin(struct door_push *push, const void *p, size_t n)
{
	struct webhook_question *q = &push->question;
	if (n != sizeof(*q))
		return false;

	memcpy(q, p, n);
	bool terminated = IS_TEXT(q->stack) && IS_TEXT(q->github) && IS_TEXT(q->gitea) && IS_TEXT(q->gitlab);
	push->begun = terminated && q->body_bytes <= WEBHOOK_BODY_MAX;
	return push->begun;
}

static void put_answer(const struct door_push *push, struct api *api, struct buf *answer)
{
	const struct webhook_question *q = &push->question;
	const struct push_proof proof = { q->github, q->gitea, q->gitlab };
	const char *why = "the daemon is starting or shutting down; the next poll finds the push";
	unsigned status = 503;
	if (api)
		status = push_report(api, q->stack, &proof, &push->body, &why);

	CLEAN_BUF struct buf body = { 0 };
	if (why)
		buf_printf(&body, "{\"message\":\"%s\"}\n", why);
	httpd_answer_put(answer, status, &body);
}

const char *door_push_take(struct door_push *push, struct api *api, const void *p, size_t n, struct buf *answer)
{
	if (!push->begun) {
		if (!begin(push, p, n))
			return "it sent a malformed question";
	} else if (n > push->question.body_bytes - push->body.len) {
		return "it sent more of a body than it had announced";
	} else {
		buf_put(&push->body, p, n);
	}

	if (push->body.len == push->question.body_bytes) {
		put_answer(push, api, answer);
		door_push_fini(push);
	}
	return NULL;
}

void door_push_fini(struct door_push *push)
{
	buf_fini(&push->body);
	*push = (struct door_push){ 0 };
}

static const char *on_message(void *arg, const void *p, size_t n, struct buf *answer)
{
	struct door_webhooks *w = arg;
	return door_push_take(&w->push, *w->api, p, n, answer);
}

static void on_lost(void *arg)
{
	struct door_webhooks *w = arg;
	door_push_fini(&w->push);
}

struct door_webhooks *door_webhooks_open(uv_loop_t *loop, const char *dir, struct api *const *api)
{
	static const struct resident_ops process = { WEBHOOKS_PROGRAM, on_message, on_lost };

	/* The whole path may be too long for a socket's address. */
	CLEAN_CLOSE int at = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	CLEAN_FREE char *path = xasprintf("/proc/self/fd/%d/" DOOR_WEBHOOK_SOCKET, at);
	CLEAN_CLOSE int fd = listen_unix(path, BACKLOG);
	if (fd < 0 || chmod(path, 0660))
		return NULL;

	struct door_webhooks *w = XNEW(struct door_webhooks);
	w->api = api;
	w->process = resident_start(loop, &process, w, TAKE_FD(fd));
	return w;
}

void door_webhooks_close(struct door_webhooks *w)
{
	if (!w)
		return;

	resident_close(w->process);
	door_push_fini(&w->push);
	free(w);
}
