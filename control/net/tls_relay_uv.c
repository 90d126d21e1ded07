/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/tls_relay.h"

#include "base/core/mem.h"
#include "control/loop/handle_uv.h"

#define FULL_BYTES (256u << 10)
#define RECORD_BYTES (16u << 10)

struct tls_relay {
	struct tls_relay_spec spec;
	uv_tcp_t outside;
	uv_pipe_t inside;
	uv_timer_t timer;
	uv_shutdown_t no_more_in, no_more_out;
	unsigned handles;
	int code;       /* why the outside has gone, while the inside still gets its bytes */
	bool no_input;  /* the outside sends no more */
	bool delivered; /* the kernel has all of that for the inside */
	bool ending;    /* all that the outside gets is written or queued */
	bool sent;      /* the kernel has all of it */
	bool closing;
};

static void on_handle_closed(uv_handle_t *h)
{
	struct tls_relay *r = h->data;
	if (!--r->handles)
		free(r);
}

void tls_relay_close(struct tls_relay *r)
{
	if (!r || r->closing)
		return;
	r->closing = true;
	uv_close((uv_handle_t *)&r->outside, on_handle_closed);
	uv_close((uv_handle_t *)&r->inside, on_handle_closed);
	uv_close((uv_handle_t *)&r->timer, on_handle_closed);
}

static void finish(struct tls_relay *r, int code)
{
	if (r->closing)
		return;
	r->spec.on_end(r->spec.arg, code);
	tls_relay_close(r);
}

static void on_timer(uv_timer_t *t)
{
	struct tls_relay *r = t->data;
	finish(r, r->code);
}

static void on_outside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b);
static void on_inside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b);

static uv_stream_t *outside(struct tls_relay *r)
{
	return (uv_stream_t *)&r->outside;
}

static uv_stream_t *inside(struct tls_relay *r)
{
	return (uv_stream_t *)&r->inside;
}

/* Without TLS, a client that has ended its input may still read. With TLS, it says so before it closes. */
static bool input_is_over(const struct tls_relay *r)
{
	return r->code || (!r->spec.tls && r->no_input);
}

/* Reads from one side only while the other takes what was read. When all is sent, reading shows that the outside closes. */
static void read_on(struct tls_relay *r)
{
	if (r->closing)
		return;
	if (!r->ending && !r->code && uv_stream_get_write_queue_size(outside(r)) <= FULL_BYTES)
		(void)uv_read_start(inside(r), handle_read_buffer, on_inside_read); /* or it reads already */
	else
		(void)uv_read_stop(inside(r));
	if (!input_is_over(r) && (r->ending || uv_stream_get_write_queue_size(inside(r)) <= FULL_BYTES))
		(void)uv_read_start(outside(r), handle_read_buffer, on_outside_read);
	else
		(void)uv_read_stop(outside(r));
}

static void end(struct tls_relay *r);

static void on_no_more_in(uv_shutdown_t *req, int status)
{
	struct tls_relay *r = CONTAINER_OF(req, struct tls_relay, no_more_in);
	(void)status; /* the inside has closed already */
	r->delivered = true;
	if (r->code)
		finish(r, r->code);
}

static void input_ended(struct tls_relay *r)
{
	if (r->no_input)
		return;
	r->no_input = true;
	r->delivered = uv_shutdown(&r->no_more_in, inside(r), on_no_more_in) != 0;
	if (r->delivered)
		end(r);
}

static void outside_gone(struct tls_relay *r, int code)
{
	if (!r->spec.delivers_all || r->ending || !uv_stream_get_write_queue_size(inside(r))) {
		finish(r, code);
		return;
	}
	r->code = code;
	input_ended(r);
	if (r->delivered)
		finish(r, code);
	read_on(r);
}

static void on_written(uv_stream_t *s, size_t, int status)
{
	struct tls_relay *r = s->data;
	if (r->closing)
		return;
	/* When the inside reads no more, its answer may still be on the way. */
	if (status && s == outside(r))
		outside_gone(r, status);
	else
		read_on(r);
}

static void flush(struct tls_relay *r)
{
	struct buf *out = &r->spec.tls->out;
	handle_write_rest(outside(r), out->data, out->len, on_written);
	if (out->cap > RECORD_BYTES)
		buf_fini(out);
	else
		buf_clear(out);
}

static void on_no_more_out(uv_shutdown_t *req, int status)
{
	struct tls_relay *r = CONTAINER_OF(req, struct tls_relay, no_more_out);
	if (r->closing)
		return;
	r->sent = true;
	if (status || input_is_over(r))
		finish(r, status);
	else
		(void)uv_timer_start(&r->timer, on_timer, TLS_RELAY_LINGER_MS, 0);
}

/* Sends what is queued, then waits until the outside closes. */
static void end(struct tls_relay *r)
{
	if (r->ending || r->closing)
		return;
	r->ending = true;
	if (r->spec.tls)
		flush(r);
	int rc = uv_shutdown(&r->no_more_out, outside(r), on_no_more_out);
	if (rc)
		finish(r, rc);
	read_on(r);
}

static void on_inside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct tls_relay *r = s->data;
	if (n < 0) {
		if (r->spec.tls)
			tls_shutdown(r->spec.tls);
		end(r);
	} else if (n && !r->spec.tls) {
		handle_write_rest(outside(r), b->base, (size_t)n, on_written);
		read_on(r);
	} else if (n && tls_write(r->spec.tls, (const uint8_t *)b->base, (size_t)n, NULL)) {
		finish(r, UV_EPROTO);
	} else if (n) {
		flush(r);
		read_on(r);
	}
}

static void decrypt(struct tls_relay *r)
{
	static uint8_t text[RECORD_BYTES];
	int n;
	while ((n = tls_read(r->spec.tls, text, sizeof(text), NULL)) > 0)
		handle_write_rest(inside(r), text, (size_t)n, on_written);
	if (n == MESH_E_CLOSED)
		input_ended(r);
	else if (n < 0)
		finish(r, UV_EPROTO);
	if (!r->closing)
		flush(r);
}

static void on_outside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct tls_relay *r = s->data;
	if (n == UV_EOF && !r->spec.tls && !r->sent) {
		input_ended(r);
	} else if (n < 0) {
		outside_gone(r, (int)n);
	} else if (!n || r->ending || r->no_input) {
		return; /* nothing more is expected: this read only waits for the end */
	} else if (!r->spec.tls) {
		handle_write_rest(inside(r), b->base, (size_t)n, on_written);
	} else {
		buf_put(&r->spec.tls->in, b->base, (size_t)n);
		decrypt(r);
	}
	read_on(r);
}

/* The handshake may have left bytes in both directions. */
static void on_start(uv_timer_t *t)
{
	struct tls_relay *r = t->data;
	if (r->spec.tls)
		decrypt(r);
	read_on(r);
}

struct tls_relay *tls_relay_start(uv_loop_t *loop, const struct tls_relay_spec *spec)
{
	struct tls_relay *r = XNEW(struct tls_relay);
	*r = (struct tls_relay){ .spec = *spec, .handles = 3 };
	(void)uv_tcp_init(loop, &r->outside); /* cannot fail, nor can the next two */
	(void)uv_pipe_init(loop, &r->inside, 0);
	(void)uv_timer_init(loop, &r->timer);
	r->outside.data = r->inside.data = r->timer.data = r;
	int outer = uv_tcp_open(&r->outside, spec->outside), inner = uv_pipe_open(&r->inside, spec->inside);
	if (outer)
		close(spec->outside);
	if (inner)
		close(spec->inside);
	r->code = outer ? outer : inner;
	(void)uv_timer_start(&r->timer, r->code ? on_timer : on_start, 0, 0);
	return r;
}
