/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/ssh.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/io.h"
#include "base/mem.h"
#include "cli/commands.h"
#include "cli/core/dial.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static bool only(const char *text, const char *of)
{
	return *text && strspn(text, of) == strlen(text);
}

/* Cuts text at the last c and returns what follows; NULL without one. */
static char *cut(char *text, char c)
{
	char *at = strrchr(text, c);

	if (at)
		*at++ = 0;
	return at;
}

int ssh_parse(const char *url, struct ssh_call *out, struct mesh_err *err)
{
	const char **arg = out->args;
	size_t n = strcspn(url + 6, "/");

	if (strlen(url) >= sizeof(out->text))
		return mesh_fail(err, MESH_E_INVALID, "unable to parse host: it is too long");
	snprintf(out->text, sizeof(out->text), "%.*s", (int)n, url + 6);
	snprintf(out->path, sizeof(out->path), "unix://%s", url + 6 + n);
	char *host = cut(out->text, '@'), *user = host ? out->text : NULL;
	host = host ? host : out->text;
	char *port = *host == '[' && host[strlen(host) - 1] == ']' ? NULL : cut(host, ':');
	if (*host == '[' && host[strlen(host) - 1] == ']') {
		host[strlen(host) - 1] = 0;
		host++;
	}
	/* A shell on the other machine reads the path. */
	bool has_path = strlen(out->path) > strlen("unix:///");
	if (!only(host, LETTERS ".-_:%") || *host == '-' || (user && (!only(user, LETTERS ".-_+") || *user == '-')) ||
	    (port && !only(port, "0123456789")) || (has_path && !only(out->path + 7, LETTERS "/.-_")))
		return mesh_fail(err, MESH_E_INVALID, "unable to parse host '%s': use ssh://[user@]host[:port]", url);
	*arg++ = "ssh";
	*arg++ = "-oConnectTimeout=30";
	*arg++ = "-T";
	if (user) {
		*arg++ = "-l";
		*arg++ = user;
	}
	if (port) {
		*arg++ = "-p";
		*arg++ = port;
	}
	*arg++ = "--";
	*arg++ = host;
	*arg++ = "meshctl";
	if (has_path) {
		*arg++ = "-H";
		*arg++ = out->path;
	}
	*arg++ = "system";
	*arg++ = "dial-stdio";
	*arg = NULL;
	return 0;
}

int ssh_connect(const char *url, struct mesh_err *err)
{
	struct ssh_call call = { 0 };
	int pair[2], rc = ssh_parse(url, &call, err);

	if (rc)
		return rc;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return mesh_fail(err, -errno, "socket");
	pid_t pid = fork();
	if (!pid) {
		dup2(pair[1], 0);
		dup2(pair[1], 1);
		execvp(call.args[0], (char **)(uintptr_t)call.args);
		fprintf(stderr, "cannot run ssh: %s\n", strerror(errno));
		_exit(127);
	}
	close(pair[1]);
	if (pid > 0)
		return pair[0];
	close(pair[0]);
	return mesh_fail(err, -errno, "fork");
}

/* ---- the other machine's side ---- */

static void copy(int from, int to)
{
	char chunk[65536];
	ssize_t n;

	while ((n = read(from, chunk, sizeof(chunk))) > 0 || (n < 0 && errno == EINTR))
		if (n > 0 && write_all(to, chunk, (size_t)n))
			return;
}

static void *copy_input(void *arg)
{
	int sock = *(int *)arg;

	copy(0, sock);
	(void)shutdown(sock, SHUT_WR); /* answers may still come */
	return NULL;
}

static int run_dial_stdio(struct cli *c, struct mesh_err *err)
{
	static int sock;
	pthread_t input;

	sock = dial(c->host, err);
	if (sock < 0)
		return sock;
	int rc = pthread_create(&input, NULL, copy_input, &sock);
	if (rc)
		return mesh_fail(err, -rc, "thread");
	copy(sock, 1);
	return 0;
}

const struct command cmd_dial_stdio = {
	.name = "dial-stdio",
	.summary = "Pass standard input and output on to the daemon",
	.more = "What -H ssh://HOST, of meshctl and of docker, runs on the other machine.",
	.run = run_dial_stdio,
	.local = true,
	.hidden = true,
};
