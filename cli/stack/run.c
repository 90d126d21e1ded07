/* SPDX-License-Identifier: GPL-2.0-or-later */
/* stack run: runs a command once, as a task of one of the stack's services would. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/os/io.h"
#include "cli/container/attach.h"
#include "cli/container/options.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/core/spec.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/stack.h"

#define POLL_NS (50 * NS_PER_MS)
#define RENEW_MS 10000 /* The leader removes a run after a minute without a renewal. */
#define EXIT_OWN_FAILURE 125

struct run {
	struct cli *c;
	char *path;     /* of its routes */
	json_t *status; /* This is the last answer about it. */
	char *task;     /* The client is attached to this task. */
	bool tty;
	bool started; /* The managers may have been told to start the task. */
};

/* ---- the guardian: a process that renews the run, and removes it however meshctl ends ---- */

struct guardian {
	const struct run *run;
	int pipe_fds[2]; /* Only meshctl holds the writing end. */
};

static int remove_run(struct cli *c, const char *path)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(5 * NS_PER_SEC) };

	for (;; poller_sleep(&poller)) {
		int rc = api_delete(c, NULL, NULL, "%s", path);
		if (!poller_retries(&poller, rc, NULL))
			return rc == MESH_E_NOT_FOUND ? 0 : rc;
	}
}

static int guard(const void *arg)
{
	const struct guardian *g = arg;
	struct cli own = { .host = g->run->c->host };
	struct pollfd parent = { .fd = g->pipe_fds[0], .events = POLLIN };

	close(g->pipe_fds[1]);
	(void)setpgid(0, 0); /* If this fails, a signal to the whole group leaves the run to its lease. */
	signal(SIGINT, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	signal(SIGTERM, SIG_IGN);
	signal(SIGPIPE, SIG_IGN);

	while (poll(&parent, 1, RENEW_MS) <= 0)
		if (api_post(&own, NULL, NULL, NULL, "%s", g->run->path))
			http_free(TAKE(own.http));
	return remove_run(&own, g->run->path) ? 1 : 0;
}

/* ---- the task ---- */

/* Fetches the status, and waits out an election. Each query may be repeated. */
static int ask(struct run *run, const char *query, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };

	for (;; poller_sleep(&poller)) {
		json_decref(TAKE(run->status));
		int rc = api_post(run->c, NULL, &run->status, err, "%s%s", run->path, query);
		if (rc == MESH_E_NOT_FOUND)
			return mesh_fail(err, rc, "the run was removed before its command had ended");
		if (!poller_retries(&poller, rc, err))
			return rc;
	}
}

static bool is_in_state(const struct run *run, const char *state)
{
	return streq(js(run->status, "State"), state);
}

static int await_container(struct run *run, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS,
		                 .deadline_ns = poller_deadline(flag_int(run->c, "wait-timeout")) };
	CLEAN_FREE char *said = xstrdup("");

	for (;; poller_sleep(&poller)) {
		int rc = ask(run, "", err);
		if (rc)
			return rc;

		const char *why = js(run->status, "Message");
		if (jb(run->status, "Ended") || poller_expired(&poller))
			return mesh_fail(err, MESH_E_RUNTIME, "the command has not started: its task is %s%s%.600s",
			                 js(run->status, "State"), *why ? ": " : "", why);
		if (is_in_state(run, "ready") && *js(run->status, "ContainerID"))
			return 0;

		if (*why && !streq(why, said))
			fprintf(stderr, "Waiting: %s\n", why);
		str_set(&said, why);
	}
}

static bool is_lost(const struct run *run)
{
	return !jo(run->status, "TaskID") || jb(run->status, "NodeDown");
}

static int start_task(void *arg, struct mesh_err *err)
{
	struct run *run = arg;
	CLEAN_FREE char *query = xasprintf("?start=%s", run->task);

	run->started = true;
	return ask(run, query, err);
}

/* Returns the command's exit status. */
static int await_end(struct run *run, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };

	for (;; poller_sleep(&poller)) {
		int rc = ask(run, "", err);
		if (rc)
			return rc;
		if (jb(run->status, "Ended"))
			break;
		if (is_lost(run))
			return mesh_fail(
				err, MESH_E_RUNTIME,
				"its node is lost, so it is unknown how far the command has come. It is not run again");
		poller.interval_ns = MIN(poller.interval_ns * 2, NS_PER_SEC);
	}

	const char *why = js(run->status, "Message");
	if (!jo(run->status, "ExitCode"))
		return mesh_fail(err, MESH_E_RUNTIME, "the command has no exit status: %.600s",
		                 *why ? why
		                      : "the cluster has stopped it, as it does when its node is drained or shut down");
	if (*why)
		fprintf(stderr, "%s\n", why);
	return (int)ji(run->status, "ExitCode");
}

static int attend(struct run *run, struct mesh_err *err)
{
	int rc = await_container(run, err);
	if (rc)
		return rc;

	CLEAN_FREE char *container = xstrdup(js(run->status, "ContainerID"));
	run->task = xstrdup(js(run->status, "TaskID"));
	const struct attachment streams = { .id = container,
		                            .tty = run->tty,
		                            .in = flag_bool(run->c, "interactive"),
		                            .out = true,
		                            .err = true,
		                            .start = true,
		                            .starter = start_task,
		                            .starter_arg = run };
	int attached = attach_container(run->c, &streams, err);
	if (attached < 0 && !run->started)
		return attached;

	/* A broken connection is no reason to interrupt a migration. */
	if (attached < 0)
		fprintf(stderr, "%s\nWaiting for the command's end, without its output.\n",
		        mesh_err_text(err, attached));
	*err = (struct mesh_err){ 0 };
	int status = await_end(run, err);
	if (attached < 0 && status >= 0)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "the command has ended with %d, but some of its input or output may be lost", status);
	return status;
}

static int attend_guarded(struct run *run, struct mesh_err *err)
{
	struct guardian g = { .run = run };
	if (pipe2(g.pipe_fds, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");

	pid_t pid = program_fork(guard, &g);
	close(g.pipe_fds[0]);
	int rc = pid < 0 ? mesh_fail(err, pid, "fork") : attend(run, err);
	close(g.pipe_fds[1]);

	if (pid < 0 || program_wait_or(pid, 1))
		fprintf(stderr, "warning: the run could not be removed. The leader does that after a minute\n");
	return rc;
}

/* ---- the command ---- */

static int make_body(struct cli *c, bool tty, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN env = NULL;
	JSON_CLEAN args = json_array();
	int rc = spec_env(&(struct str_list){ 0 }, flag_list(c, "env"), &env, err);
	if (rc)
		return rc;

	int first = c->nargs > 2 && streq(c->args[2], "--") ? 3 : 2;
	if (first == 2 && c->nargs > 2 && *c->args[2] == '-')
		return mesh_fail(err, MESH_E_USAGE,
		                 "put options before the stack's name, and -- before a command that begins with -");
	for (int i = first; i < c->nargs; i++)
		if (json_array_append_new(args, json_string(c->args[i])))
			return mesh_fail(err, MESH_E_INVALID, "the command is not UTF-8");

	const char *entrypoint = flag_str(c, "entrypoint");
	if (flag_given(c, "entrypoint") && (!*entrypoint || !json_text_ok(entrypoint)))
		return mesh_fail(err, MESH_E_USAGE, "--entrypoint needs a program, such as env or sh");

	*out = json_pack("{s:O,s:O,s:s,s:s,s:b,s:b}", "Args", args, "Env", env, "User", flag_str(c, "user"), "Dir",
	                 flag_str(c, "workdir"), "TTY", tty, "OpenStdin", flag_bool(c, "interactive"));
	if (!*out)
		return mesh_fail(err, MESH_E_INVALID, "--user or --workdir is not UTF-8");
	if (*entrypoint)
		json_object_set_new(*out, "Command", json_pack("[s]", entrypoint));
	return 0;
}

static int create(struct run *run, struct mesh_err *err)
{
	struct cli *c = run->c;
	CLEAN_FREE char *stack = url_dup(c->args[0]);
	CLEAN_FREE char *service = url_dup(c->args[1]);
	JSON_CLEAN body = NULL;
	JSON_CLEAN created = NULL;

	int rc = stack_name_check(c->args[0], err);
	if (!rc)
		rc = make_body(c, run->tty, &body, err);
	if (!rc)
		rc = api_post(c, body, &created, err, "/_mesh/stacks/%s/services/%s/run", stack, service);
	if (!rc)
		run->path = xasprintf("/_mesh/stacks/%s/runs/%s", stack, js(created, "ID"));
	return rc;
}

static int run_run(struct cli *c, struct mesh_err *err)
{
	struct run run = { .c = c };
	run.tty = flag_bool(c, "interactive") && !flag_bool(c, "no-tty") && isatty(0) && isatty(1);

	int rc = create(&run, err);
	if (!rc)
		rc = attend_guarded(&run, err);
	free(run.path);
	free(run.task);
	json_decref(run.status);
	if (rc >= 0)
		return rc;

	fprintf(stderr, "%s\n", mesh_err_text(err, rc));
	return EXIT_OWN_FAILURE;
}

static const struct flag run_flags[] = {
	DETACH_KEYS_FLAG,
	{ "entrypoint", 0, F_STR, NULL, NULL, "Run this program in place of the entrypoint" },
	{ "env", 'e', F_LIST, NULL, NULL, "Set environment variables" },
	{ "interactive", 'i', F_BOOL, NULL, "true", "Pass standard input on" },
	{ "no-tty", 'T', F_BOOL, NULL, NULL, "Allocate no terminal, even if input and output are one" },
	{ "rm", 0, F_BOOL, NULL, NULL, "Accepted without effect: the container is always removed" },
	{ "user", 'u', F_STR, NULL, NULL, "Username or UID (format: \"<name|uid>[:<group|gid>]\")" },
	{ "wait-timeout", 0, F_DURATION, NULL, "5m", "How long to wait for a node and the image" },
	{ "workdir", 'w', F_STR, NULL, NULL, "Working directory inside the container" },
};

const struct command stack_run_command = {
	.name = "run",
	.usage = "STACK SERVICE [--] [COMMAND] [ARG...]",
	.summary = "Run a command once, with the image, settings and data of a service",
	.more = "The command gets the service's image, variables, secrets, mounts, networks and policy, but none of\n"
		"its names, ports or clients. It is stopped and removed when meshctl ends.\n"
		"\n"
		"The exit status is the command's, or 125 if meshctl or the cluster has failed.",
	FLAGS(run_flags),
	.run = run_run,
	.min = 2,
	.max = -1,
	.verbatim = true,
	.comp = "stack",
	.example = "  meshctl stack run shop api -- ./manage.py migrate\n"
		   "  meshctl stack run shop db -- pg_dump -h db -U postgres shop >shop.sql",
};
