/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/acme/replay.h"

#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "control/features/door/helpers/acme/process.h"

#define HEAD(status) "HTTP/1.0 " status "\r\nContent-Type: application/json\r\nReplay-Nonce: %s\r\n"
#define ORDER "/order"
#define AUTHORIZATION "/authz"
#define BACKLOG 8

static void answer(int fd, const struct trace *t, const char *host, const char *type, const char *url)
{
	char start[sizeof("POST " ORDER)] = "";
	if (recv(fd, start, sizeof(start) - 1, MSG_WAITALL) <= 0)
		return;

	if (!strcmp(start, "POST " ORDER))
		dprintf(fd,
		        HEAD("201 Created") "Location: %s\r\n\r\n"
		                            "{\"status\":\"pending\",\"authorizations\":[\"%s" AUTHORIZATION "\"]}",
		        t->nonce, t->order, url);
	else if (!strcmp(start, "POST " AUTHORIZATION))
		dprintf(fd,
		        HEAD("200 OK") "\r\n{\"status\":\"pending\","
		                       "\"identifier\":{\"type\":\"dns\",\"value\":\"%s\"},"
		                       "\"challenges\":[{\"status\":\"pending\","
		                       "\"type\":\"%s\",\"url\":\"%s\",\"token\":\"%s\"}]}",
		        t->nonce, host, type, t->challenge, t->token);
	else /* The directory has no nonce, so that uacme keeps the unused one for the challenge. */
		dprintf(fd,
		        "HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n"
		        "{\"newNonce\":\"%s\",\"newAccount\":\"%s\",\"newOrder\":\"%s" ORDER "\"}",
		        t->new_nonce, t->new_account, url);
}

/* Closing a socket with unread bytes would reset the connection. */
static void finish(int fd)
{
	char rest[16384];
	if (!shutdown(fd, SHUT_WR))
		(void)recv(fd, rest, sizeof(rest), MSG_WAITALL); /* The call returns when the client closes. */
	close(fd);
}

/* Returns a socket that listens on a free port, and gives its URL. */
static int listen_on_loopback(char url[REPLAY_URL_MAX])
{
	static const char what[] = "listen on " REPLAY_HOST;
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t size = sizeof(at);

	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	acme_must(fd >= 0, what);
	acme_must(!bind(fd, (struct sockaddr *)&at, size), what);
	acme_must(!listen(fd, BACKLOG), what);
	acme_must(!getsockname(fd, (struct sockaddr *)&at, &size), what);

	snprintf(url, REPLAY_URL_MAX, "http://" REPLAY_HOST ":%u", ntohs(at.sin_port));
	return fd;
}

pid_t replay_start(const struct trace *t, const char *host, const char *type, uid_t user, char url[REPLAY_URL_MAX])
{
	static const struct timeval timeout = { .tv_sec = 10 };
	int listener = listen_on_loopback(url);

	pid_t parent = getpid();
	pid_t pid = fork();
	acme_must(pid >= 0, "start a process");
	if (pid) {
		close(listener);
		return pid;
	}

	acme_become(user, parent);
	signal(SIGPIPE, SIG_IGN);
	for (;;) {
		int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
		acme_must(fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)),
		          "accept a connection");
		answer(fd, t, host, type, url);
		finish(fd);
	}
}
