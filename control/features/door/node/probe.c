/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/spec/routes/route.h"
#include "control/features/door/haproxy/layout.h"

#define STREAM (SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK)
#define PROXY_LINE "PROXY TCP4 127.0.0.1 127.0.0.1 1 80\r\n"

/* No firewall, ban or setting of the ports applies to this socket. */
static void send_request(int fd, const char *dir, const char *request)
{
	struct sockaddr_un at = { AF_UNIX };
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/" DOOR_NEXT_SOCKET, dir);
	if (!connect(fd, (const struct sockaddr *)&at, sizeof(at)))
		(void)send(fd, request, strlen(request), MSG_NOSIGNAL); /* A failure shows as a missing answer. */
}

/* On the loopback device a handshake usually ends within connect(). Else shutdown() gives it up. */
static int connect_empty(uint16_t port)
{
	const struct sockaddr_in at = { AF_INET, htons(port), { htonl(INADDR_LOOPBACK) } };
	CLEAN_CLOSE int fd = socket(AF_INET, STREAM, 0);
	if (fd < 0)
		return -1;

	if (connect(fd, (const struct sockaddr *)&at, sizeof(at)) && errno != EINPROGRESS)
		return -1;
	if (shutdown(fd, SHUT_WR))
		return -1;
	return TAKE_FD(fd);
}

/* A connection that the machine's firewall has kept out does not wait. */
static bool waits_for_proxy(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t n = sizeof(info);
	if (fd < 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n))
		return false;
	return info.tcpi_state == TCP_FIN_WAIT2;
}

void door_probe_open(struct door_probe *p, const char *dir)
{
	int fd = socket(AF_UNIX, STREAM, 0);
	if (fd < 0)
		return;

	send_request(fd, dir, PROXY_LINE "GET " DOOR_PROBE_URI " HTTP/1.0\r\n\r\n");
	*p = (struct door_probe){ .open = true, .request = fd };
	p->ports[0] = connect_empty(DOOR_HTTP_PORT);
	p->ports[1] = connect_empty(DOOR_HTTPS_PORT);
}

/* Any status counts, because the process of an earlier release does not know the URI. */
bool door_probe_answered(const struct door_probe *p)
{
	if (!p->open)
		return false;

	char answer[sizeof("HTTP/")] = "";
	ssize_t n = recv(p->request, answer, sizeof(answer) - 1, MSG_PEEK);
	if (n <= 0 || !streq(answer, "HTTP/"))
		return false;

	for (size_t i = 0; i < DOOR_PROBE_PORTS; i++)
		if (waits_for_proxy(p->ports[i]))
			return false;
	return true;
}

void door_probe_close(struct door_probe *p)
{
	if (!p->open)
		return;

	close(p->request);
	for (size_t i = 0; i < DOOR_PROBE_PORTS; i++)
		if (p->ports[i] >= 0)
			close(p->ports[i]);
	p->open = false;
}

int door_probe_route(const char *dir, const char *route)
{
	CLEAN_FREE char *request = xasprintf(PROXY_LINE "GET /route HTTP/1.0\r\nHost: " DOOR_PROBE_HOST
	                                                "\r\n" DOOR_PROBE_HEADER ": %s\r\n\r\n",
	                                     route);
	int fd = socket(AF_UNIX, STREAM, 0);
	if (fd >= 0)
		send_request(fd, dir, request);
	return fd;
}

int door_probe_route_result(int fd)
{
	char line[sizeof("HTTP/1.1 204")] = "";
	ssize_t n = recv(fd, line, sizeof(line) - 1, 0);
	if (n < 0 && errno == EAGAIN)
		return -EAGAIN;
	if (n <= 0)
		return -ECONNRESET;

	const char *status = line + strlen("HTTP/1.1 ");
	if (streq(status, "204"))
		return 0;
	if (streq(status, "410"))
		return -ENOENT;
	return -ENOTSUP;
}
