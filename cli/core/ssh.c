/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/ssh.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "base/os/io.h"
#include "base/core/mem.h"
#include "base/os/thread.h"
#include "base/text/url.h"
#include "cli/commands.h"
#include "cli/core/dial.h"
#include "cli/core/program.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static bool only(const char *text, const char *of)
{
	return *text && strspn(text, of) == strlen(text);
}

/* Returns the part of url as a string in copy, which has the same bytes as url. NULL: the part is missing. */
static char *cut(char *copy, const char *url, struct url_part part)
{
	if (!part.p)
		return NULL;

	char *text = copy + (part.p - url);
	text[part.n] = 0;
	return text;
}

int ssh_parse(const char *url, struct ssh_call *out, struct mesh_err *err)
{
	const char **arg = out->args;
	struct url parts = url_parse(url, URL_ADDRESS);

	if (strlen(url) >= sizeof(out->text))
		return mesh_fail(err, MESH_E_INVALID, "unable to parse host: it is too long");
	snprintf(out->text, sizeof(out->text), "%s", url);
	snprintf(out->path, sizeof(out->path), "unix://%s", parts.path.p);
	const char *user = cut(out->text, url, parts.login), *host = cut(out->text, url, parts.name);
	const char *port = cut(out->text, url, parts.port);
	/* A shell on the other machine reads the path. */
	bool has_path = strlen(out->path) > strlen("unix:///");
	if (!only(host, LETTERS ".-_:%") || *host == '-' || (user && (!only(user, LETTERS ".-_+") || *user == '-')) ||
	    (port && !only(port, "0123456789")) || (has_path && !only(parts.path.p, LETTERS "/.-_")))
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

/* ---- one login for many connections ---- */

#define SSH_SHARED "MESH_SSH_SHARED" /* the path of ssh's control socket; child processes use it too */
static char shared_dir[] = "/tmp/meshctl-XXXXXX", shared_path[sizeof(shared_dir) + 4];

void ssh_share_begin(const char *url)
{
	if (!url_after(url, "ssh") || !mkdtemp(shared_dir))
		return;
	snprintf(shared_path, sizeof(shared_path), "%s/ssh", shared_dir);
	setenv(SSH_SHARED, shared_path, 1);
}

void ssh_share_end(void)
{
	if (!*shared_path)
		return;
	unlink(shared_path);
	rmdir(shared_dir);
}

/* ---- connecting ---- */

struct ssh_child {
	pid_t pid;
	int sock; /* ssh's end */
};

/* ssh does not notice that its reader has gone while the daemon is silent. A process that runs long would collect them. */
static void *end_child(void *arg)
{
	CLEAN_FREE struct ssh_child *c = arg;
	CLEAN_CLOSE int process = pidfd_open(c->pid, 0);
	struct pollfd p[] = { { .fd = c->sock }, { .fd = process, .events = POLLIN } };

	/* The second wait lets ssh send what it still has. */
	if (process >= 0 && poll(p, 2, -1) > 0 && !poll(&p[1], 1, 1000))
		kill(c->pid, SIGTERM);
	close(c->sock);
	(void)program_wait(c->pid);
	return NULL;
}

static char *special_url;
static struct str_list special_args;

void ssh_set_arguments(const char *url, const struct str_list *args)
{
	str_set(&special_url, url);
	strs_clear(&special_args);
	strs_add_all(&special_args, args);
}

/* The caller frees the array, which borrows its strings. */
static const char **arguments(const char *url, const struct ssh_call *call, const char *control)
{
	const char **args = xcalloc(ARRAY_SIZE(call->args) + 5 + special_args.n, sizeof(*args)), **next = args;

	*next++ = call->args[0];
	if (control) {
		*next++ = "-oControlMaster=auto";
		*next++ = "-oControlPersist=10";
		*next++ = control;
	}
	for (size_t i = 0; i < special_args.n && streq(url, special_url); i++)
		*next++ = special_args.v[i];
	/* As over TCP, a connection ends when the machine has not answered for 40 s. */
	*next++ = "-oServerAliveInterval=10";
	*next++ = "-oServerAliveCountMax=3";
	memcpy(next, call->args + 1, sizeof(call->args) - sizeof(*args));
	return args;
}

static bool outlasts_interrupt;

void ssh_outlast_interrupt(void)
{
	outlasts_interrupt = true;
}

static int run_ssh(const void *program)
{
	/* ssh keeps ignoring a signal that was ignored at its start. */
	if (outlasts_interrupt && !prctl(PR_SET_PDEATHSIG, SIGTERM))
		signal(SIGINT, SIG_IGN);

	int rc = program_exec(program, NULL);

	fprintf(stderr, "cannot run ssh: %s\n", mesh_code_text(rc));
	return 127;
}

int ssh_connect(const char *url, struct mesh_err *err)
{
	const char *shared = getenv(SSH_SHARED);
	CLEAN_FREE char *control = shared ? xasprintf("-oControlPath=%s", shared) : NULL;
	struct ssh_call call = { 0 };
	pthread_t thread;
	int pair[2], rc = ssh_parse(url, &call, err);

	if (rc)
		return rc;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return mesh_fail(err, -errno, "socket");
	CLEAN_FREE const char **args = arguments(url, &call, control);
	const struct program ssh = { .argv = args, PROGRAM_FDS(pair[1], pair[1]), .unblock_signals = true };
	struct ssh_child *c = XNEW(struct ssh_child);
	*c = (struct ssh_child){ program_fork(run_ssh, &ssh), pair[1] };
	rc = c->pid < 0 ? c->pid : thread_start(&thread, end_child, c);
	if (rc) {
		free(c);
		close(pair[0]);
		close(pair[1]);
		return mesh_fail(err, rc, "cannot start ssh");
	}
	pthread_detach(thread);
	return pair[0];
}

/* ---- the other machine's side ---- */

static void copy(int from, int to)
{
	char chunk[65536];
	struct pollfd p[] = { { .fd = from, .events = POLLIN }, { .fd = to } };

	/* The reader may leave while the writer is silent. */
	while (poll(p, 2, -1) < 0 || !p[1].revents) {
		ssize_t n = read(from, chunk, sizeof(chunk));
		if (n > 0 ? write_all(to, chunk, (size_t)n) : !n || errno != EINTR)
			return;
	}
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
