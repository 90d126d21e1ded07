/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Notices that a client has hung up. The HTTP library does not look at a suspended connection, and we do not read one
 * whose input has ended. So a duplicate of the descriptor is polled: the kernel always reports a hang-up, which is when
 * both directions are closed. A client that has only ended its input is still there.
 */
#include <fcntl.h>
#include <poll.h>

#include "base/core/mem.h"
#include "control/api/http/http.h"

struct gone {
	uv_poll_t poll;
	int fd;
	struct api *api;
	void (*fn)(void *arg); /* NULL once called, or after gone_forget */
	void *arg;
};

static void on_closed(uv_handle_t *h)
{
	struct gone *g = CONTAINER_OF((uv_poll_t *)h, struct gone, poll);
	struct api *a = g->api;
	close(g->fd);
	free(g);
	api_handle_closed(a);
}

static void on_event(uv_poll_t *h, int, int)
{
	struct gone *g = CONTAINER_OF(h, struct gone, poll);
	struct pollfd p = { .fd = g->fd };
	(void)uv_poll_stop(h);
	void (*fn)(void *) = TAKE(g->fn);
	if (fn && poll(&p, 1, 0) == 1)
		fn(g->arg);
}

struct gone *gone_watch(struct api *a, int fd, void (*fn)(void *arg), void *arg)
{
	int mine = fcntl(fd, F_DUPFD_CLOEXEC, 3);
	if (mine < 0)
		return NULL;
	struct gone *g = XNEW(struct gone);
	*g = (struct gone){ .fd = mine, .api = a, .fn = fn, .arg = arg };
	if (uv_poll_init(a->loop, &g->poll, mine)) {
		close(mine);
		free(g);
		return NULL;
	}
	api_handle_opened(a);
	/* libuv needs an event to poll for. Clients never send urgent data. */
	(void)uv_poll_start(&g->poll, UV_PRIORITIZED, on_event);
	return g;
}

void gone_forget(struct gone *g)
{
	if (!g)
		return;
	g->fn = NULL;
	uv_close((uv_handle_t *)&g->poll, on_closed);
}

void req_watch(struct req *r, void (*fn)(void *arg), void *arg)
{
	const union MHD_ConnectionInfo *info =
		req_live(r) ? MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_CONNECTION_FD) : NULL;
	if (info && !r->gone)
		r->gone = gone_watch(r->api, info->connect_fd, fn, arg);
}
