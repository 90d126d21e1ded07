/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/relay.h"

#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct head {
	uint8_t kind, zero[3];
	uint32_t length_be;
};
static_assert(sizeof(struct head) == 8, "the head of a frame");

void relay_frame(struct buf *out, enum relay_kind kind, const void *p, size_t n)
{
	const struct head h = { .kind = (uint8_t)kind, .length_be = htonl((uint32_t)n) };
	buf_put(out, &h, sizeof(h));
	buf_put(out, p, n);
}

static void write_data(struct relay *r, const uint8_t *p, size_t n)
{
	ssize_t sent = send(r->fd, p + r->written, n - r->written, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (sent < 0 && errno != EAGAIN && errno != EMSGSIZE && !r->write_error)
		r->write_error = -errno;
	r->written += sent > 0 ? (size_t)sent : 0;
	r->blocked = !r->datagrams && !r->write_error && r->written < n; /* a datagram that does not fit is lost */
	if (!r->blocked)
		r->written = 0;
}

static int write_frame(struct relay *r, uint8_t kind, const uint8_t *p, size_t n, struct mesh_err *err)
{
	if (kind == RELAY_END) {
		r->ended = !n;
		while (n && (p[n - 1] == '\n' || p[n - 1] == '\r'))
			n--;
		return r->ended ? 0 : mesh_fail(err, MESH_E_CLOSED, "%.*s", (int)n, p);
	}
	if (r->fin_in || (kind == RELAY_FIN && (n || r->datagrams)))
		return mesh_fail(err, MESH_E_PROTOCOL, "a frame of the forwarded connection is out of place");
	r->fin_in = kind == RELAY_FIN;
	if (r->fin_in)
		(void)shutdown(r->fd, SHUT_WR); /* reading reports a connection that has failed */
	else
		write_data(r, p, n);
	return 0;
}

int relay_write(struct relay *r, struct mesh_err *err)
{
	struct head h;
	size_t at = 0;
	while (!r->ended && r->in.len - at >= sizeof(h)) {
		memcpy(&h, r->in.data + at, sizeof(h));
		size_t n = ntohl(h.length_be);
		if (h.kind < RELAY_DATA || h.kind > RELAY_END || h.zero[0] || h.zero[1] || h.zero[2] ||
		    n > RELAY_PAYLOAD_MAX)
			return mesh_fail(err, MESH_E_PROTOCOL, "the forwarded connection has a malformed frame");
		if (r->in.len - at - sizeof(h) < n)
			break;
		int rc = write_frame(r, h.kind, r->in.data + at + sizeof(h), n, err);
		if (rc)
			return rc;
		if (r->blocked)
			break;
		at += sizeof(h) + n;
	}
	if (at)
		buf_consume(&r->in, at);
	return r->write_error && (r->fin_out || r->datagrams) ? mesh_fail(err, r->write_error, "writing") : 0;
}

int relay_read(struct relay *r, struct buf *out, struct mesh_err *err)
{
	uint8_t payload[RELAY_PAYLOAD_MAX];
	if (r->fin_out)
		return 0;
	ssize_t n = recv(r->fd, payload, sizeof(payload), MSG_DONTWAIT);
	if (n < 0)
		return errno == EAGAIN ? 0 : mesh_fail(err, -errno, "reading");
	if (!n && r->write_error)
		return mesh_fail(err, r->write_error, "writing");
	r->fin_out = !n && !r->datagrams;
	relay_frame(out, r->fin_out ? RELAY_FIN : RELAY_DATA, payload, (size_t)n);
	return 0;
}

void relay_reset(int fd)
{
	const struct linger at_once = { .l_onoff = 1 };
	(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)); /* else it ends with a FIN */
	close(fd);
}
