/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Raw connections after a 101. Each direction ends by itself: a client that has ended its input still gets output, and
 * a client that reads no more can still send. When both have ended, the connection closes.
 * Memory: HIJACK_FULL and one write of the producer, which then has to wait; one read of the client's input.
 */
#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/api/http/http.h"
#include "control/loop/handle_uv.h"

#define HIJACK_FULL (256u << 10)

struct hijack {
	uv_pipe_t pipe;
	struct hijack *next, *prev;
	struct api *api;
	struct req *r; /* NULL once opened */
	struct MHD_UpgradeResponseHandle *urh;
	uv_shutdown_t shutdown;
	bool opened, ending, closing;
	bool full; /* the producer waits for room */
	bool held; /* the client's input is not read for now */
	bool eof;  /* the client has ended its input */
	bool deaf; /* the client reads no more */
	struct gone *gone;
	struct hijack_ops ops;
	void *arg;
};
static void on_closed(uv_handle_t *handle)
{
	struct hijack *h = CONTAINER_OF((uv_pipe_t *)handle, struct hijack, pipe);
	struct api *a = h->api;
	dlist_remove(a->hijacks, h);
	h->ops.closed(h->arg);
	if (h->urh)
		(void)MHD_upgrade_action(h->urh, MHD_UPGRADE_ACTION_CLOSE);
	api_pump_soon(a); /* the library closes its own descriptor only when it runs */
	free(h);
	api_handle_closed(a);
}

static void hijack_close(struct hijack *h)
{
	if (h->closing)
		return;
	h->closing = true;
	gone_forget(TAKE(h->gone));
	uv_close((uv_handle_t *)&h->pipe, on_closed);
}

/* ---- to the client ---- */

static void room_again(struct hijack *h)
{
	h->full = false;
	if (h->ops.drained && !h->ending && !h->closing)
		h->ops.drained(h->arg);
}

static void go_deaf(struct hijack *h)
{
	h->deaf = true;
	if (h->eof || h->ending)
		hijack_close(h);
	else if (h->full)
		room_again(h);
}

static void on_gone(void *arg)
{
	go_deaf(arg);
}

/* The client's input has ended, so no read would notice that it hangs up. */
static void watch_end(struct hijack *h)
{
	uv_os_fd_t fd;
	if (!uv_fileno((uv_handle_t *)&h->pipe, &fd))
		h->gone = gone_watch(h->api, fd, on_gone, h);
}

static void on_written(uv_stream_t *s, size_t, int status)
{
	struct hijack *h = CONTAINER_OF(s, struct hijack, pipe);
	if (h->closing || h->deaf)
		return;
	if (status)
		go_deaf(h);
	else if (h->full && uv_stream_get_write_queue_size((uv_stream_t *)&h->pipe) < HIJACK_FULL / 2)
		room_again(h);
}

bool hijack_write(struct hijack *h, const void *p, size_t n)
{
	if (h->closing || h->ending || h->deaf || !n)
		return true;
	if (handle_write_rest(&h->pipe, p, n, on_written)) {
		hijack_close(h);
		return true;
	}
	h->full = h->full || uv_stream_get_write_queue_size((uv_stream_t *)&h->pipe) > HIJACK_FULL;
	return !h->full;
}

static void on_shutdown(uv_shutdown_t *req, int)
{
	hijack_close(req->data);
}

void hijack_end(struct hijack *h)
{
	if (h->closing || h->ending)
		return;
	h->ending = true;
	h->shutdown.data = h;
	if (h->deaf || uv_shutdown(&h->shutdown, (uv_stream_t *)&h->pipe, on_shutdown))
		hijack_close(h);
}

int hijack_unread(struct hijack *h)
{
	uv_os_fd_t fd;
	struct sockaddr_storage at;
	socklen_t len = sizeof(at);
	int n = 0;
	if (uv_fileno((uv_handle_t *)&h->pipe, &fd) || getsockname(fd, (struct sockaddr *)&at, &len) ||
	    at.ss_family != AF_UNIX || ioctl(fd, SIOCOUTQ, &n))
		return -1;
	return n > 0;
}

/* ---- from the client ---- */

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *b)
{
	struct hijack *h = CONTAINER_OF((uv_pipe_t *)stream, struct hijack, pipe);
	if (n > 0) {
		h->ops.data(h->arg, (const uint8_t *)b->base, (size_t)n);
		return;
	}
	if (!n)
		return;
	(void)uv_read_stop(stream);
	h->eof = true;
	h->ops.data(h->arg, NULL, 0);
	/* n is UV_ECONNRESET when the client hung up with unread output. */
	if (h->closing)
		return;
	if (h->deaf || n != UV_EOF)
		hijack_close(h);
	else
		watch_end(h);
}

static void read_on(struct hijack *h)
{
	if (!h->closing && !h->held && !h->eof && uv_read_start((uv_stream_t *)&h->pipe, handle_read_buffer, on_read))
		hijack_close(h);
}

void hijack_hold(struct hijack *h, bool hold)
{
	if (h->held == hold)
		return;
	h->held = hold;
	if (h->closing || h->eof)
		return;
	if (hold)
		(void)uv_read_stop((uv_stream_t *)&h->pipe);
	else
		read_on(h);
}

/* ---- taking the connection over ---- */

static void on_upgrade(void *cls, struct MHD_Connection *, void *, const char *extra, size_t extra_n, MHD_socket sock,
                       struct MHD_UpgradeResponseHandle *urh)
{
	struct hijack *h = cls;
	h->urh = urh;
	h->opened = true;
	h->r->hijack = NULL;
	int fd = fcntl(sock, F_DUPFD_CLOEXEC, 3);
	if (fd < 0 || uv_pipe_open(&h->pipe, fd)) {
		if (fd >= 0)
			close(fd);
		hijack_close(h);
		return;
	}
	h->ops.open(h->arg, h);
	if (extra_n && !h->closing)
		h->ops.data(h->arg, (const uint8_t *)extra, extra_n);
	read_on(h);
}

bool req_hijack(struct req *r, const struct str_map *headers, const struct hijack_ops *ops, void *arg)
{
	const char *upgrade = req_header(r, "Upgrade");
	if (!upgrade || !*upgrade) {
		req_error(r, 400, "this needs the headers \"Connection: Upgrade\" and \"Upgrade: tcp\"");
		return false;
	}
	struct api *a = r->api;
	struct hijack *h = XNEW(struct hijack);
	*h = (struct hijack){ .api = a, .r = r, .ops = *ops, .arg = arg };
	if (uv_pipe_init(a->loop, &h->pipe, 0)) {
		free(h);
		req_error(r, 500, "cannot take over the connection");
		return false;
	}
	api_handle_opened(a);
	dlist_push(a->hijacks, h);
	struct MHD_Response *response = MHD_create_response_for_upgrade(on_upgrade, h);
	api_response_headers(response, NULL);
	for (size_t i = 0; i < headers->n; i++)
		(void)MHD_add_response_header(response, headers->v[i].key, headers->v[i].value);
	r->hijack = h;
	req_answer(r, MHD_HTTP_SWITCHING_PROTOCOLS, response);
	return true;
}

/* The client left or speaks HTTP/1.0: the connection was never taken over. */
void hijack_abandon(struct hijack *h)
{
	if (!h->opened)
		hijack_close(h);
}

/*
 * The HTTP library waits until each raw connection is given back. Our pipes close on the loop afterwards, when the
 * library has stopped.
 */
void hijacks_close(struct api *a)
{
	for (struct hijack *h = a->hijacks; h; h = h->next) {
		if (h->urh)
			(void)MHD_upgrade_action(h->urh, MHD_UPGRADE_ACTION_CLOSE);
		h->urh = NULL;
		hijack_close(h);
	}
}
