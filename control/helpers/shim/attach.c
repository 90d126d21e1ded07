/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shim/shim.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/helpers/shim/monitor.h"

enum { WANT_IN = 1, WANT_OUT = 2, WANT_ERR = 4, WANT_LOG = 8 };

struct client {
	int fd;
	unsigned wants; /* WANT_* bits */
	bool eof;       /* has ended its input */
	char *out;      /* unsent output; nothing more is read from the container until it is sent */
	size_t off, len;
};
static struct {
	int listen_fd, in;
	bool tty, once;
	struct client c[N_ATTACH];
	char buf[16384]; /* input that the container has not read */
	size_t off, len;
	bool in_ends; /* close the input once buf is written */
} a = { .listen_fd = -1, .in = -1 };

int attach_open(bool tty)
{
	static char out[N_ATTACH][8 + LOGW_LINE]; /* apart from the clients, so that its pages stay untouched */
	a.tty = tty;
	for (int i = 0; i < N_ATTACH; i++)
		a.c[i] = (struct client){ .fd = -1, .out = out[i] };
	a.listen_fd = listen_unix("attach", N_ATTACH);
	return a.listen_fd < 0;
}

void attach_input(int in, bool once)
{
	a.in = in;
	a.once = once;
	if (in >= 0)
		fcntl(in, F_SETFL, O_NONBLOCK);
}

static void drop(struct client *c)
{
	close(c->fd);
	c->fd = -1;
	c->wants = 0;
	c->off = c->len = 0;
}

/* The client reads no more output. Its socket may still have input from it. */
static void go_deaf(struct client *c)
{
	c->wants &= WANT_IN;
	c->off = c->len = 0;
	if (c->eof)
		drop(c);
}

static void end_input(void)
{
	if (a.in >= 0)
		close(a.in);
	a.in = -1;
	a.len = a.off = 0;
}

/* recv() does not block here: clients send their first byte together with the connection. */
static void accept_all(void)
{
	struct timeval patience = { .tv_sec = ATTACH_PATIENCE };
	int fd;
	while ((fd = accept4(a.listen_fd, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
		struct client *c = NULL;
		unsigned char wants = 0;
		for (int i = 0; i < N_ATTACH && !c; i++)
			c = a.c[i].fd < 0 ? &a.c[i] : NULL;
		setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
		if (!c || recv(fd, &wants, 1, 0) != 1) {
			close(fd);
			continue;
		}
		c->fd = fd;
		c->wants = wants;
		c->eof = !(wants & WANT_IN);
	}
}

int attach_poll(struct pollfd *f)
{
	f[0] = (struct pollfd){ a.listen_fd, POLLIN, 0 };
	f[1] = (struct pollfd){ a.len ? a.in : -1, POLLOUT, 0 };
	for (int i = 0; i < N_ATTACH; i++) {
		const struct client *c = &a.c[i];
		bool gives = c->fd >= 0 && !c->eof && a.in >= 0, read = gives && !a.len;
		/*
		 * poll() reports a hang-up even if no events are asked for: leave out a client whose input has to wait.
		 */
		f[2 + i] = (struct pollfd){ gives && !read && !c->len ? -1 : c->fd, 0, 0 };
		f[2 + i].events = (short)((read ? POLLIN : 0) | (c->len ? POLLOUT : 0));
	}
	return 2 + N_ATTACH;
}

static void give_input(void)
{
	while (a.len && a.in >= 0) {
		ssize_t n = write(a.in, a.buf + a.off, a.len);
		if (n < 0 && errno == EAGAIN)
			return;
		if (n < 0) {
			end_input(); /* the container reads no more */
			return;
		}
		a.off += (size_t)n;
		a.len -= (size_t)n;
	}
	if (a.in_ends)
		end_input();
}

static void take_input(struct client *c)
{
	ssize_t n = recv(c->fd, a.buf, sizeof(a.buf), MSG_DONTWAIT);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n < 0) {
		drop(c);
		return;
	}
	a.off = 0;
	a.len = (size_t)n;
	if (n == 0) {
		c->eof = true;
		a.in_ends = a.once;
	}
	give_input();
}

/* Sends queued output. */
static void give_output(struct client *c)
{
	while (c->len) {
		ssize_t n = send(c->fd, c->out + c->off, c->len, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno == EAGAIN)
			return;
		if (n < 0) {
			go_deaf(c);
			return;
		}
		c->off += (size_t)n;
		c->len -= (size_t)n;
	}
}

bool attach_follows_log(void)
{
	for (int i = 0; i < N_ATTACH; i++)
		if (a.c[i].wants & WANT_LOG)
			return true;
	return false;
}

bool attach_waits(void)
{
	for (int i = 0; i < N_ATTACH; i++)
		if (a.c[i].len)
			return true;
	return false;
}

void attach_polled(const struct pollfd *f)
{
	if (f[1].revents)
		give_input();
	for (int i = 0; i < N_ATTACH; i++) {
		if (a.c[i].fd < 0 || f[2 + i].fd != a.c[i].fd)
			continue;
		if (a.c[i].len && f[2 + i].revents)
			give_output(&a.c[i]);
		if (f[2 + i].revents & POLLIN && !a.len)
			take_input(&a.c[i]);
		else if (a.len && !a.c[i].eof)
			continue;
		else if (f[2 + i].revents & (POLLHUP | POLLERR)) {
			bool gave = a.once && !a.c[i].eof;
			drop(&a.c[i]);
			a.in_ends |= gave;
			if (gave && !a.len)
				end_input();
		}
	}
	if (f[0].revents)
		accept_all();
}

void attach_put(int stream, const char *p, size_t n)
{
	unsigned char h[8] = { (unsigned char)(stream + 1),
		               0,
		               0,
		               0,
		               (unsigned char)(n >> 24),
		               (unsigned char)(n >> 16),
		               (unsigned char)(n >> 8),
		               (unsigned char)n };
	accept_all();
	for (int i = 0; i < N_ATTACH; i++) {
		struct client *c = &a.c[i];
		if (c->fd < 0 || !(c->wants & (stream ? WANT_ERR : WANT_OUT)))
			continue;
		c->off = 0;
		c->len = a.tty ? 0 : sizeof(h);
		memcpy(c->out, h, c->len);
		memcpy(c->out + c->len, p, n);
		c->len += n;
		give_output(c);
	}
}

/*
 * The rest of the output is in the container's pipes, at most 1 MB each. With these buffers the kernel holds all of it
 * for slow clients.
 */
void attach_last(void)
{
	for (int i = 0; i < N_ATTACH; i++)
		if (a.c[i].fd >= 0) {
			monitor_ask(MONITOR_WIDEN, a.c[i].fd, NULL);
			give_output(&a.c[i]);
		}
}

void attach_close(void)
{
	for (int i = 0; i < N_ATTACH; i++)
		if (a.c[i].fd >= 0)
			drop(&a.c[i]);
	close(a.listen_fd);
	a.listen_fd = -1;
	end_input();
}
