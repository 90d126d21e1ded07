/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/websocket.h"

#include <nettle/sha1.h>
#include <stdio.h>
#include <string.h>

#include "base/text/base64.h"

/* ---- the handshake's key: base64(SHA-1(key + a constant)) ---- */

void ws_accept(const char *key, char out[29])
{
	static const char constant[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
	struct sha1_ctx sha;
	uint8_t sum[SHA1_DIGEST_SIZE];
	struct buf b = { 0 };
	sha1_init(&sha);
	sha1_update(&sha, strnlen(key, 64), (const uint8_t *)key);
	sha1_update(&sha, strlen(constant), (const uint8_t *)constant);
	sha1_digest(&sha, sizeof(sum), sum);
	base64_encode(&b, sum, sizeof(sum));
	snprintf(out, 29, "%s", buf_str(&b));
	buf_fini(&b);
}

/* ---- frames ---- */

void ws_frame(struct buf *out, enum ws_op op, const void *p, size_t n)
{
	buf_put_u8(out, (uint8_t)(0x80 | op));
	if (n < 126) {
		buf_put_u8(out, (uint8_t)n);
	} else {
		int bytes = n <= UINT16_MAX ? 2 : 8;
		buf_put_u8(out, bytes == 2 ? 126 : 127);
		while (bytes--)
			buf_put_u8(out, (uint8_t)((uint64_t)n >> (8 * bytes)));
	}
	buf_put(out, p, n);
}

static size_t head_length(const struct ws_reader *w)
{
	static const uint8_t more[] = { [126 - 126] = 2, [127 - 126] = 8 };
	uint8_t n = w->head[1] & 0x7f;
	return w->have < 2 ? 2 : 2 + (size_t)(n < 126 ? 0 : more[n - 126]) + 4;
}

static int begin_payload(struct ws_reader *w, struct mesh_err *err)
{
	uint8_t n = w->head[1] & 0x7f, op = w->head[0] & 15;
	if (!(w->head[1] & 0x80))
		return mesh_fail(err, MESH_E_PROTOCOL, "a frame of the WebSocket is not masked");
	if ((w->head[0] & 0x70) || (op > WS_BINARY && op < WS_CLOSE) || op > WS_PONG ||
	    (op >= WS_CLOSE && n > WS_CONTROL_MAX))
		return mesh_fail(err, MESH_E_PROTOCOL, "a frame of the WebSocket has a head of no known kind");
	w->left = n < 126 ? n : 0;
	for (size_t i = 2; n >= 126 && i < w->need - 4; i++)
		w->left = w->left << 8 | w->head[i];
	if (w->left >> 63)
		return mesh_fail(err, MESH_E_PROTOCOL, "a frame of the WebSocket has an impossible length");
	w->in_payload = true;
	w->masked = 0;
	w->have = 0;
	return 0;
}

/* The payload is complete. Returns 1 when the client closes. */
static int end_payload(struct ws_reader *w, struct buf *reply)
{
	uint8_t op = w->head[0] & 15;
	if (op == WS_PING)
		ws_frame(reply, WS_PONG, w->control, w->have);
	if (op == WS_CLOSE)
		ws_frame(reply, WS_CLOSE, w->control, w->have < 2 ? 0 : 2);
	w->in_payload = false;
	w->have = 0;
	return op == WS_CLOSE;
}

static size_t take_payload(struct ws_reader *w, const uint8_t *p, size_t n, struct buf *in)
{
	const uint8_t *mask = w->head + w->need - 4;
	bool control = (w->head[0] & 15) >= WS_CLOSE;
	n = w->left < n ? (size_t)w->left : n;
	uint8_t *to = control ? w->control + w->have : buf_reserve(in, n);
	for (size_t i = 0; i < n; i++)
		to[i] = p[i] ^ mask[(w->masked + i) & 3];
	if (control)
		w->have += n;
	else
		in->len += n;
	w->masked = (unsigned)((w->masked + n) & 3);
	w->left -= n;
	return n;
}

int ws_feed(struct ws_reader *w, const uint8_t *p, size_t n, struct buf *in, struct buf *reply, struct mesh_err *err)
{
	for (size_t i = 0; i < n || (w->in_payload && !w->left);) {
		if (w->in_payload) {
			i += take_payload(w, p + i, n - i, in);
			if (!w->left && end_payload(w, reply))
				return 1;
			continue;
		}
		w->head[w->have++] = p[i++];
		w->need = head_length(w);
		int rc = w->have == w->need ? begin_payload(w, err) : 0;
		if (rc)
			return rc;
	}
	return 0;
}
