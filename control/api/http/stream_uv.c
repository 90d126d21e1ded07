/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Chunked answers of any length. One holds at most STREAM_FULL and one write of its producer. The producer then has to
 * wait until half of it is sent.
 */
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/api/http/http.h"

#define STREAM_FULL (256u << 10)
#define BLOCK_BYTES (32u << 10) /* size of the HTTP library's reads */

struct stream {
	struct stream *next, *prev;
	struct api *api;
	struct MHD_Connection *conn;
	struct buf out;
	size_t sent; /* bytes of out that are sent already */
	bool ended, failed, full, suspended;
	struct stream_ops ops;
	void *arg;
	struct gone *gone;
};

static void stream_wake(struct stream *s)
{
	if (!s->suspended)
		return;
	s->suspended = false;
	MHD_resume_connection(s->conn);
	api_pump_soon(s->api);
}

void stream_fail(struct stream *s)
{
	s->failed = true;
	stream_wake(s);
}

static void on_client_gone(void *arg)
{
	stream_fail(arg);
}

/*
 * The library frees such a connection only in its search for timeouts. Among connections without a timeout of their own,
 * that search ends at the oldest open one.
 */
static ssize_t end_with_error(const struct stream *s)
{
	(void)MHD_set_connection_option(s->conn, MHD_CONNECTION_OPTION_TIMEOUT, 1u); /* cannot fail */
	return MHD_CONTENT_READER_END_WITH_ERROR;
}

static ssize_t stream_read(void *cls, uint64_t, char *to, size_t max)
{
	struct stream *s = cls;
	if (s->failed)
		return end_with_error(s);
	size_t left = s->out.len - s->sent, n = left < max ? left : max;
	if (n) {
		memcpy(to, s->out.data + s->sent, n);
		s->sent += n;
		if (s->sent == s->out.len) {
			buf_clear(&s->out);
			s->sent = 0;
		}
		if (s->full && s->out.len - s->sent < STREAM_FULL / 2) {
			s->full = false;
			if (s->ops.drained)
				s->ops.drained(s->arg);
		}
		return (ssize_t)n;
	}
	if (s->ended)
		return MHD_CONTENT_READER_END_OF_STREAM;
	s->suspended = true;
	MHD_suspend_connection(s->conn);
	return 0;
}

static void stream_free(void *cls)
{
	struct stream *s = cls;
	dlist_remove(s->api->streams, s);
	gone_forget(s->gone);
	s->ops.closed(s->arg);
	buf_fini(&s->out);
	free(s);
}

struct stream *req_stream(struct req *r, unsigned status, const char *type, const struct stream_ops *ops, void *arg)
{
	struct api *a = r->api;
	struct stream *s = XNEW(struct stream);
	*s = (struct stream){ .api = a, .conn = r->conn, .ops = *ops, .arg = arg };
	dlist_push(a->streams, s);
	struct MHD_Response *response =
		MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, BLOCK_BYTES, stream_read, s, stream_free);
	api_response_headers(response, type);
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(s->conn, MHD_CONNECTION_INFO_CONNECTION_FD);
	if (info)
		s->gone = gone_watch(a, info->connect_fd, on_client_gone, s);
	req_answer(r, status, response);
	return s;
}

bool stream_write(struct stream *s, const void *p, size_t n)
{
	if (s->sent > STREAM_FULL) {
		buf_consume(&s->out, s->sent);
		s->sent = 0;
	}
	buf_put(&s->out, p, n);
	s->full = s->full || s->out.len - s->sent > STREAM_FULL;
	stream_wake(s);
	return !s->full;
}

void stream_end(struct stream *s)
{
	s->ended = true;
	stream_wake(s);
}

void streams_fail(struct api *a)
{
	for (struct stream *s = a->streams; s; s = s->next)
		stream_fail(s);
}
