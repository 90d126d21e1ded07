/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/webhooks.h"

#include <fcntl.h>

#include "base/os/io.h"
#include "base/core/mem.h"
#include "control/features/door/haproxy/webhook.h"
#include "control/loop/handle_uv.h"

#define BACKLOG 64

struct door_webhooks {
	uv_pipe_t listener;
	void (*serve)(void *arg, int fd);
	void *arg;
};

static void on_connection(uv_stream_t *listener, int status)
{
	const struct door_webhooks *w = listener->data;
	int fd;
	if (status)
		return;
	uv_pipe_t *conn = XNEW(uv_pipe_t);
	uv_pipe_init(listener->loop, conn, 0);
	if (!uv_accept(listener, (uv_stream_t *)conn) && !uv_fileno((uv_handle_t *)conn, &fd) &&
	    (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0)
		w->serve(w->arg, fd);
	handle_close_free(conn, conn);
}

struct door_webhooks *door_webhooks_open(uv_loop_t *loop, const char *dir, void (*serve)(void *arg, int fd), void *arg)
{
	/* The whole path may be too long for a socket's address. */
	CLEAN_CLOSE int at = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	CLEAN_FREE char *path = xasprintf("/proc/self/fd/%d/" DOOR_WEBHOOK_SOCKET, at);
	CLEAN_CLOSE int fd = listen_unix(path, BACKLOG);
	if (fd < 0 || chmod(path, 0660))
		return NULL;
	struct door_webhooks *w = XNEW(struct door_webhooks);
	*w = (struct door_webhooks){ .serve = serve, .arg = arg };
	uv_pipe_init(loop, &w->listener, 0);
	w->listener.data = w;
	if (uv_pipe_open(&w->listener, TAKE_FD(fd)) || uv_listen((uv_stream_t *)&w->listener, BACKLOG, on_connection))
		door_webhooks_close(TAKE(w));
	return w;
}

void door_webhooks_close(struct door_webhooks *w)
{
	if (w)
		handle_close_free(&w->listener, w);
}
