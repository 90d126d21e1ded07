/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl port-forward: listens on local ports, and starts a client for each connection or sender of datagrams. */
#include <ctype.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/map.h"
#include "base/net/relay.h"
#include "cli/commands.h"
#include "cli/core/dial.h"
#include "cli/core/poller.h"
#include "cli/core/ssh.h"
#include "cli/forward/client.h"

#define SENDER_IDLE_NS (60 * NS_PER_SEC)
#define SWEEP_MS 5000
#define NO_FILES_NS (100 * NS_PER_MS)

union address {
	struct sockaddr any;
	struct sockaddr_in in;
	struct sockaddr_in6 in6;
};
struct listener {
	int fd;
	struct remote_port port;
};
/* A sender of datagrams. fd leads to the thread of its client. */
struct sender {
	int fd, listener;
	union address from;
	int64_t used_ns;
};
struct forwarder {
	struct target target;
	struct VEC(struct listener) listeners;
	struct VEC(struct sender) senders;
	struct buf lines; /* what is printed once all ports are open */
};

/* ---- listening ---- */

static bool number_parse(const char *text, const char *end, unsigned *out)
{
	char *stop;
	unsigned long n = strtoul(text, &stop, 10);

	*out = (unsigned)n;
	return isdigit((unsigned char)*text) && stop == end && n <= UINT16_MAX;
}

/* "[LOCAL:]REMOTE[/PROTOCOL]". *local 0: any free port. */
static bool ports_parse(const char *text, unsigned *local, struct remote_port *remote)
{
	const char *colon = strchr(text, ':'), *protocol = strchrnul(text, '/');

	remote->udp = streq(protocol, "/udp");
	if (!number_parse(colon ? colon + 1 : text, protocol, &remote->number) || !remote->number)
		return false;
	*local = colon ? 0 : remote->number;
	if (colon && colon != text && !number_parse(text, colon, local))
		return false;
	return !*protocol || remote->udp || streq(protocol, "/tcp");
}

static int set_option(int fd, int level, int name)
{
	const int on = 1;

	return setsockopt(fd, level, name, &on, sizeof(on));
}

/* Returns the socket or -errno. *local gets the port that the system has chosen. */
static int open_socket(const struct addrinfo *at, unsigned *local)
{
	CLEAN_CLOSE int fd = socket(at->ai_family, at->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	bool tcp = at->ai_socktype == SOCK_STREAM, six = at->ai_family == AF_INET6;
	union address bound = { .in6 = { 0 } };
	socklen_t len = sizeof(bound);

	if (fd < 0 || (six && set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY)))
		return -errno;
	if (tcp && (set_option(fd, SOL_SOCKET, SO_REUSEADDR) || set_option(fd, IPPROTO_TCP, TCP_NODELAY)))
		return -errno;
	if (bind(fd, at->ai_addr, at->ai_addrlen) || (tcp && listen(fd, SOMAXCONN)) ||
	    getsockname(fd, &bound.any, &len))
		return -errno;
	*local = ntohs(six ? bound.in6.sin6_port : bound.in.sin_port);
	return TAKE_FD(fd);
}

static int listen_at(struct forwarder *f, const char *address, unsigned *local, struct remote_port remote,
                     struct mesh_err *err)
{
	struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = remote.udp ? SOCK_DGRAM : SOCK_STREAM },
			*at;
	CLEAN_FREE char *port = xasprintf("%u", *local);
	CLEAN_FREE char *host = xasprintf(strchr(address, ':') ? "[%s]" : "%s", address);

	if (getaddrinfo(address, port, &hints, &at))
		return mesh_fail(err, MESH_E_USAGE, "--address '%s' is neither an IP address nor localhost", address);
	int fd = open_socket(at, local);
	freeaddrinfo(at);
	if (fd == -EADDRINUSE || fd == -EACCES)
		return mesh_fail(
			err, MESH_E_IN_USE,
			"cannot listen on %s:%s: %s. Name another local port as LOCAL:%u, or any free one as :%u", host,
			port, mesh_code_text(fd), remote.number, remote.number);
	if (fd < 0)
		return mesh_fail(err, fd, "cannot listen on %s:%s", host, port);
	vec_push(&f->listeners, ((struct listener){ fd, remote }));
	buf_printf(&f->lines, "Forwarding from %s:%u -> %u%s\n", host, *local, remote.number, remote.udp ? "/udp" : "");
	return 0;
}

/* A machine may lack ::1. But if another program has the port there, clients of "localhost" would reach that one. */
static int listen_on_loopback(struct forwarder *f, unsigned *local, struct remote_port remote, struct mesh_err *err)
{
	int rc = listen_at(f, "127.0.0.1", local, remote, err);

	if (rc)
		return rc;
	rc = listen_at(f, "::1", local, remote, err);
	return rc == -EADDRNOTAVAIL || rc == -EAFNOSUPPORT ? 0 : rc;
}

static int add_port(struct forwarder *f, const char *text, const struct str_list *addresses, struct mesh_err *err)
{
	struct remote_port remote = { 0 };
	unsigned local = 0;

	if (!ports_parse(text, &local, &remote))
		return mesh_fail(err, MESH_E_USAGE, "'%s' is no port, such as 5432, 15432:5432, :5432 or 5353:53/udp",
		                 text);
	if (!addresses->n)
		return listen_on_loopback(f, &local, remote, err);
	for (size_t i = 0; i < addresses->n; i++) {
		int rc = streq(addresses->v[i], "localhost") ? listen_on_loopback(f, &local, remote, err)
		                                             : listen_at(f, addresses->v[i], &local, remote, err);
		if (rc)
			return rc;
	}
	return 0;
}

/* ---- clients ---- */

static void take_connection(struct forwarder *f, const struct listener *l)
{
	int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC);

	if (fd >= 0)
		client_start(&f->target, l->port, fd);
	else if (errno == EMFILE || errno == ENFILE) /* the connection waits until another one ends */
		poller_sleep(&(struct poller){ .interval_ns = NO_FILES_NS });
}

/* Starts a client for a new sender. NULL: no descriptor is left. */
static struct sender *sender_of(struct forwarder *f, const struct listener *l, const union address *from)
{
	int pair[2];

	VEC_EACH(&f->senders, struct sender, s)
		if (s->listener == l->fd && memcmp(&s->from, from, sizeof(*from)) == 0)
			return s;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair))
		return NULL;
	client_start(&f->target, l->port, pair[1]);
	vec_push(&f->senders, ((struct sender){ pair[0], l->fd, *from }));
	return &f->senders.data[f->senders.len - 1];
}

static void take_datagram(struct forwarder *f, const struct listener *l)
{
	uint8_t payload[RELAY_PAYLOAD_MAX];
	union address from = { .in6 = { 0 } };
	socklen_t len = sizeof(from);
	ssize_t n = recvfrom(l->fd, payload, sizeof(payload), 0, &from.any, &len);
	struct sender *s = n < 0 ? NULL : sender_of(f, l, &from);

	if (!s)
		return;
	s->used_ns = clock_mono_ns();
	(void)send(s->fd, payload, (size_t)n, MSG_NOSIGNAL); /* a datagram may be lost */
}

/* False: the sender's client has ended, or it is idle. */
static bool answer_sender(struct sender *s, short events)
{
	uint8_t payload[RELAY_PAYLOAD_MAX];
	ssize_t n = events ? recv(s->fd, payload, sizeof(payload), 0) : -1;

	if (n <= 0 && events & POLLHUP)
		return false;
	if (n < 0)
		return clock_mono_ns() - s->used_ns < SENDER_IDLE_NS;
	s->used_ns = clock_mono_ns();
	(void)sendto(s->listener, payload, (size_t)n, 0, &s->from.any, sizeof(s->from)); /* a datagram may be lost */
	return true;
}

static void serve_once(struct forwarder *f)
{
	size_t n = f->listeners.len + f->senders.len;
	CLEAN_FREE struct pollfd *listeners = xcalloc(n, sizeof(*listeners));
	struct pollfd *senders = listeners + f->listeners.len;

	for (size_t i = 0; i < f->listeners.len; i++)
		listeners[i] = (struct pollfd){ f->listeners.data[i].fd, POLLIN };
	for (size_t i = 0; i < f->senders.len; i++)
		senders[i] = (struct pollfd){ f->senders.data[i].fd, POLLIN };
	(void)poll(listeners, n, f->senders.len ? SWEEP_MS : -1); /* after an error no event is set */
	for (size_t i = f->senders.len; i-- > 0;) {
		if (answer_sender(&f->senders.data[i], senders[i].revents))
			continue;
		close(senders[i].fd);
		vec_remove(&f->senders, i);
	}
	for (size_t i = 0; i < f->listeners.len; i++) {
		const struct listener *l = &f->listeners.data[i];
		if (listeners[i].revents && l->port.udp)
			take_datagram(f, l);
		else if (listeners[i].revents)
			take_connection(f, l);
	}
}

/* ---- the command ---- */

static void on_signal(int)
{
	ssh_share_end();
	_exit(0);
}

static int run_port_forward(struct cli *c, struct mesh_err *err)
{
	static struct forwarder f; /* threads use it until the process ends */
	int rc = 0;

	for (int i = 1; i < c->nargs && !rc; i++)
		rc = add_port(&f, c->args[i], flag_list(c, "address"), err);
	if (rc)
		return rc;
	signal(SIGPIPE, SIG_IGN);
	signal(SIGINT, on_signal);
	signal(SIGTERM, on_signal);
	dial_allow_many();
	ssh_share_begin(c->host);
	rc = target_open(&f.target, c, c->args[0], err);
	if (rc) {
		ssh_share_end();
		return rc;
	}
	fputs(buf_str(&f.lines), stdout);
	fflush(stdout);
	for (;;)
		serve_once(&f);
}

static const struct flag flags[] = {
	{ "address", 0, F_LIST, NULL, NULL, "Local address to listen on (default: localhost)" },
};

const struct command cmd_port_forward = {
	.name = "port-forward",
	.usage = "SERVICE|CONTAINER [LOCAL:]PORT[/udp]...",
	.summary = "Reach ports of a service or container from this machine",
	.more = "The ports need not be published. Each connection goes through the API to the service's\n"
		"running task with the lowest number, or with mesh.ready to a ready one.\n"
		"With :PORT any free local port is taken.",
	FLAGS(flags),
	.run = run_port_forward,
	.min = 2,
	.max = -1,
	.comp = "container",
	.example = "  meshctl port-forward db 5432\n"
		   "  meshctl port-forward web.2 8080:80 :9090",
};
