/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A browser opens six connections to a site, so a few logs that follow would block the page. WebSockets do not count.
 * Each has a connection of its own to the daemon, and holds one piece in each direction: the slower side sets the pace.
 */
#include <errno.h>
#include <poll.h>

#include "base/os/io.h"
#include "base/net/websocket.h"
#include "cli/dashboard/dashboard.h"

#define LOOK_MS 1000              /* how soon the end of the session ends the stream */
#define PING_NS (20 * NS_PER_SEC) /* a write finds out that the browser's machine is gone */
#define WAIT_SECONDS 60           /* for the daemon's answer, and for a browser that reads nothing */
#define REFUSAL_BYTES (64u << 10)

enum { GOES_ON, ENDED = 1000, BROKEN = 1011 }; /* the last two are status codes of RFC 6455 */

struct stream {
	const struct dashboard *d;
	struct session who;
	int browser;
	struct ws_reader reader;
	struct http *daemon;
	bool terminal;
	struct buf typed; /* waits for the daemon */
	char target[];
};

static int send_frame(const struct stream *s, enum ws_op op, const void *p, size_t n)
{
	struct buf frame = { 0 };

	ws_frame(&frame, op, p, n);
	int rc = write_all(s->browser, frame.data, frame.len);
	buf_fini(&frame);
	return rc ? BROKEN : GOES_ON;
}

/* Takes head. */
static int send_head(const struct stream *s, json_t *head)
{
	CLEAN_FREE char *text = json_line(head);

	json_decref(head);
	return send_frame(s, WS_TEXT, text, strlen(text));
}

static int send_refusal(const struct stream *s, int status, const char *text)
{
	(void)send_head(s, json_pack("{s:i,s:o}", "Status", status, "message", json_of_text(text, strlen(text))));
	return ENDED;
}

static int pass_refusal(const struct stream *s)
{
	struct buf body = { 0 };

	while (body.len < REFUSAL_BYTES && http_read(s->daemon, &body, NULL) > 0)
		;
	JSON_CLEAN answer = json_loads(buf_str(&body), 0, NULL);
	int end = send_refusal(s, s->daemon->parser.status, answer ? js(answer, "message") : buf_str(&body));
	buf_fini(&body);
	return end;
}

static int ask_daemon(struct stream *s)
{
	static const char start[] = "{\"Detach\":false,\"Tty\":true}";
	CLEAN_FREE char *path = xasprintf("%s%s", s->d->prefix, s->target);
	CLEAN_FREE char *rights = relay_rights(&s->who);
	struct http_request req = {
		.method = "GET", .path = path, .headers = rights, .timeout_ms = WAIT_SECONDS * 1000
	};
	struct mesh_err err = { 0 };

	if (s->terminal) {
		req.method = "POST";
		req.body = start;
		req.body_len = strlen(start);
		req.upgrade = true;
	}
	if (http_begin(s->daemon, &req, &err))
		return send_refusal(s, 502, err.msg);
	const struct http_parser *p = &s->daemon->parser;
	if (p->status >= 400)
		return pass_refusal(s);
	s->terminal = p->state == HP_TAKEN;
	return send_head(s, json_pack("{s:i,s:o}", "Status", p->status, "Type",
	                              json_of_text(p->content_type, strlen(p->content_type))));
}

/* ---- both directions ---- */

static int feed(struct stream *s, const uint8_t *p, size_t n)
{
	struct buf reply = { 0 };
	int rc = ws_feed(&s->reader, p, n, &s->typed, &reply, NULL);

	if (rc <= 0 && reply.len && write_all(s->browser, reply.data, reply.len))
		rc = -EPIPE;
	buf_fini(&reply);
	if (!s->terminal)
		buf_clear(&s->typed);
	return rc < 0 ? BROKEN : rc ? ENDED : GOES_ON;
}

static int from_browser(struct stream *s)
{
	uint8_t piece[16384];
	ssize_t n = read(s->browser, piece, sizeof(piece));

	return n > 0 ? feed(s, piece, (size_t)n) : BROKEN;
}

static int to_daemon(struct stream *s)
{
	ssize_t n = send(s->daemon->fd, s->typed.data, s->typed.len, MSG_DONTWAIT | MSG_NOSIGNAL);

	/* After an error the process may have last words: reading finds the end. */
	buf_consume(&s->typed, n >= 0 ? (size_t)n : errno == EAGAIN ? 0 : s->typed.len);
	return GOES_ON;
}

/* As http_read, after the upgrade. */
static int read_raw(struct http *h, struct buf *out)
{
	if (h->in.len) {
		buf_put(out, h->in.data, h->in.len);
		buf_clear(&h->in);
		return 1;
	}
	ssize_t n = read(h->fd, buf_reserve(out, 65536), 65536);
	out->len += n > 0 ? (size_t)n : 0;
	return n < 0 ? -errno : n > 0;
}

static int from_daemon(struct stream *s)
{
	struct buf piece = { 0 };
	int rc = s->terminal ? read_raw(s->daemon, &piece) : http_read(s->daemon, &piece, NULL);
	int end = piece.len ? send_frame(s, WS_BINARY, piece.data, piece.len) : GOES_ON;

	buf_fini(&piece);
	return end ? end : rc < 0 ? BROKEN : rc ? GOES_ON : ENDED;
}

static int step(struct stream *s)
{
	const struct http *h = s->daemon;
	bool received = h->in.len || h->ready.len || h->parser.state == HP_DONE;
	struct pollfd p[] = { { .fd = s->browser, .events = s->typed.len ? POLLRDHUP : POLLIN },
		              { .fd = h->fd, .events = s->typed.len ? POLLIN | POLLOUT : POLLIN } };
	int end = GOES_ON;

	if (poll(p, ARRAY_SIZE(p), received ? 0 : LOOK_MS) < 0 && errno != EINTR)
		return BROKEN;
	if (!sessions_alive(s->d->sessions, &s->who))
		return BROKEN;
	if (p[0].revents)
		end = from_browser(s);
	if (!end && s->typed.len)
		end = to_daemon(s);
	if (!end && (received || p[1].revents & ~POLLOUT))
		end = from_daemon(s);
	return end;
}

static int carry(struct stream *s, const struct buf *early)
{
	int64_t pinged = clock_mono_ns();
	int end = ask_daemon(s);

	if (!end)
		end = feed(s, early->data, early->len);
	while (!end) {
		end = step(s);
		if (!end && clock_mono_ns() - pinged > PING_NS) {
			pinged = clock_mono_ns();
			end = send_frame(s, WS_PING, "", 0);
		}
	}
	return end;
}

static void run_stream(void *arg, int fd, const struct buf *early)
{
	const struct timeval patience = { .tv_sec = WAIT_SECONDS };
	struct stream *s = arg;
	int end;

	s->browser = fd;
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience)); /* cannot fail on a socket */
	if (sessions_stream_begin(s->d->sessions, &s->who)) {
		s->daemon = http_new(s->d->host);
		end = carry(s, early);
		http_free(s->daemon);
		sessions_stream_end(s->d->sessions, &s->who);
	} else {
		end = send_refusal(s, 429, "this browser has too many streams open: close some of its tabs");
	}
	(void)send_frame(s, WS_CLOSE, (uint8_t[]){ (uint8_t)(end >> 8), (uint8_t)end }, 2); /* it may be gone */
	buf_fini(&s->typed);
	free(s);
}

void stream_request(const struct dashboard *d, const struct session *who, struct request *r, const char *target)
{
	struct mesh_err err = { 0 };
	bool terminal = guard_is_terminal(target);
	int rc = guard_route(terminal ? "POST" : "GET", target, who->read_only, &err);

	if (rc) {
		request_fail(r, rc, &err);
		return;
	}
	struct stream *s = xcalloc(1, sizeof(*s) + strlen(target) + 1);
	s->d = d;
	s->who = *who;
	s->terminal = terminal;
	strcpy(s->target, target);
	request_websocket(r, run_stream, s);
}
