/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/forward/client.h"

#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/net/relay.h"
#include "base/os/thread.h"

#define CLIENTS_MAX 1000 /* a daemon serves 4096 connections */
#define FLUSH_MS 5000
#define FLUSH_STEP_MS 10
#define LOST "the connection to the daemon was lost"

struct client {
	struct target *target;
	struct remote_port port;
	struct relay relay;
	struct buf out; /* frames for the daemon */
};

static int receive(struct client *c, int daemon, struct mesh_err *err)
{
	ssize_t n = recv(daemon, buf_reserve(&c->relay.in, RELAY_PAYLOAD_MAX), RELAY_PAYLOAD_MAX, MSG_DONTWAIT);

	if (n > 0)
		c->relay.in.len += (size_t)n;
	return n > 0 || (n < 0 && errno == EAGAIN) ? 0 : mesh_fail(err, MESH_E_CLOSED, LOST);
}

/* After a failed write the frames are dropped, and reading finds out why. */
static void send_frames(struct client *c, int daemon)
{
	ssize_t n = send(daemon, c->out.data, c->out.len, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (n >= 0 || errno != EAGAIN)
		buf_consume(&c->out, n < 0 ? c->out.len : (size_t)n);
}

/* A socket without wanted events is left out, or it would report its hang-up again and again. */
static struct pollfd wanted(int fd, bool reads, bool writes)
{
	return (struct pollfd){ reads || writes ? fd : -1, (short)((reads ? POLLIN : 0) | (writes ? POLLOUT : 0)) };
}

/* Each side is read only when the other has taken all that came before. */
static int carry(struct client *c, int daemon, struct mesh_err *err)
{
	struct relay *r = &c->relay;

	for (;;) {
		int rc = relay_write(r, err);
		if (rc || r->ended)
			return rc;
		struct pollfd p[] = { wanted(r->fd, !c->out.len && !r->fin_out, r->blocked),
			              wanted(daemon, !r->blocked, c->out.len) };
		if (poll(p, ARRAY_SIZE(p), -1) < 0 && errno != EINTR)
			return mesh_fail(err, -errno, "poll");
		if (r->datagrams && p[0].revents & POLLHUP)
			return 0;
		if (p[0].revents && !c->out.len)
			rc = relay_read(r, &c->out, err);
		if (!rc && p[1].revents && !r->blocked)
			rc = receive(c, daemon, err);
		if (rc)
			return rc;
		if (c->out.len)
			send_frames(c, daemon);
	}
}

/* A reset drops what the socket has not sent, which may be the program's last answer. */
static void await_sent(int fd)
{
	struct pollfd hangup = { fd };
	int unsent = 0;

	for (int ms = 0; ms < FLUSH_MS && !ioctl(fd, SIOCOUTQNSD, &unsent) && unsent; ms += FLUSH_STEP_MS)
		if (poll(&hangup, 1, FLUSH_STEP_MS))
			return;
}

static void report(const struct client *c, const char *text)
{
	fprintf(stderr, "%s:%u%s: %s\n", c->target->name, c->port.number, c->port.udp ? "/udp" : "", text);
}

static void client_free(struct client *c, bool failed)
{
	if (failed) {
		await_sent(c->relay.fd);
		relay_reset(c->relay.fd);
	} else {
		close(c->relay.fd);
	}
	c->target->clients--;
	buf_fini(&c->relay.in);
	buf_fini(&c->out);
	free(c);
}

static void *serve(void *arg)
{
	struct client *c = arg;
	struct mesh_err err = { 0 };
	CLEAN_CLOSE int daemon = target_connect(c->target, c->port, &c->relay.in, &err);
	int rc = daemon < 0 ? daemon : carry(c, daemon, &err);
	bool client_left = daemon >= 0 && (rc == -ECONNRESET || rc == -EPIPE);

	if (rc && !client_left)
		report(c, mesh_err_text(&err, rc));
	client_free(c, rc);
	return NULL;
}

void client_start(struct target *t, struct remote_port port, int fd)
{
	struct client *c = XNEW(struct client);
	pthread_t thread;

	*c = (struct client){ t, port, { .fd = fd, .datagrams = port.udp } };
	if (++t->clients <= CLIENTS_MAX && !thread_start(&thread, serve, c)) {
		pthread_detach(thread);
		return;
	}
	report(c, "too many connections at once");
	client_free(c, true);
}
