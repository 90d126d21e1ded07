/* SPDX-License-Identifier: GPL-2.0-or-later */
/* attach and start. */
#include "cli/container/attach.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "cli/commands.h"
#include "cli/container/exec.h"
#include "cli/container/names.h"
#include "cli/container/options.h"
#include "cli/core/api.h"
#include "cli/core/docker_config.h"
#include "cli/core/show.h"

#define ENDING_SIGNALS_MAX 3 /* after so many, meshctl ends although the container does not */

/* ---- signals ---- */

static struct {
	char *host, *id;
	sigset_t set;
	atomic_bool runs; /* before that, a signal ends meshctl */
} proxy;

static void *pass_signals(void *unused)
{
	int sig, ending = 0;

	while (sigwait(&proxy.set, &sig) == 0) {
		struct cli side = { .host = proxy.host };
		if (!proxy.runs)
			_exit(128 + sig);
		/* The container may have ended meanwhile. */
		(void)(api_post(&side, NULL, NULL, NULL, "/containers/%s/kill?signal=%s", proxy.id, sigabbrev_np(sig)) <
		       0);
		http_free(side.http);
		if ((sig == SIGINT || sig == SIGTERM) && ++ending == ENDING_SIGNALS_MAX) {
			fprintf(stderr, "\nThe container has not ended. To kill it: meshctl kill %.12s\n", proxy.id);
			exit(1);
		}
	}
	return unused;
}

/* Only pass_signals gets the signals: they are blocked in threads and ssh processes that start later. */
static void take_signals(struct cli *c, const char *id)
{
	static const int signals[] = { SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2 };
	struct sigaction now;
	pthread_t thread;

	proxy.host = xstrdup(c->host);
	proxy.id = xstrdup(id);
	sigemptyset(&proxy.set);
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++)
		if (sigaction(signals[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN) /* nohup ignores SIGHUP */
			sigaddset(&proxy.set, signals[i]);
	pthread_sigmask(SIG_BLOCK, &proxy.set, NULL);
	if (pthread_create(&thread, NULL, pass_signals, NULL) == 0)
		pthread_detach(thread);
	else
		pthread_sigmask(SIG_UNBLOCK, &proxy.set, NULL);
}

/* ---- streams ---- */

static char *detach_keys(struct cli *c)
{
	JSON_CLEAN config = flag_given(c, "detach-keys") ? NULL : docker_config_read();

	return xstrdup(config ? js(config, "detachKeys") : flag_str(c, "detach-keys"));
}

/* Returns the socket. */
static int open_streams(struct cli *c, const struct attachment *a, const char *keys, struct buf *early,
                        struct mesh_err *err)
{
	CLEAN_FREE char *escaped = url_dup(keys);
	CLEAN_FREE char *path = xasprintf("/containers/%s/attach?stream=1&stdin=%d&stdout=%d&stderr=%d%s%s", a->id,
	                                  a->in, a->out, a->err, *keys ? "&detachKeys=" : "", escaped);
	struct http_request req = { .method = "POST", .path = path, .upgrade = true };
	struct cli raw = { .host = c->host, .debug = c->debug };
	int rc = api_stream(&raw, &req, err);

	if (!rc) {
		buf_put(early, raw.http->ready.data, raw.http->ready.len);
		rc = http_take(raw.http, early);
	}
	http_free(raw.http);
	return rc;
}

static int begin_wait(struct cli *waiter, const struct attachment *a, struct mesh_err *err)
{
	const char *condition = !a->start ? "not-running" : a->removed ? "removed" : "next-exit";
	CLEAN_FREE char *path = xasprintf("/containers/%s/wait?condition=%s", a->id, condition);
	struct http_request req = { .method = "POST", .path = path };

	return api_stream(waiter, &req, err);
}

static int exit_status(struct cli *waiter, struct mesh_err *err)
{
	struct buf answer = { 0 };
	int rc;

	while ((rc = http_read(waiter->http, &answer, err)) > 0)
		;
	JSON_CLEAN over = rc ? NULL : json_loads(buf_str(&answer), JSON_DISABLE_EOF_CHECK, NULL);
	buf_fini(&answer);
	if (!rc && !jo(over, "StatusCode"))
		rc = mesh_fail(err, MESH_E_CLOSED, "the daemon has not said how the container ended");
	return rc < 0 ? rc : (int)ji(over, "StatusCode");
}

int attach_container(struct cli *c, const struct attachment *a, struct mesh_err *err)
{
	struct terminal_use use = { .kind = "containers", .id = a->id, .tty = a->tty, .input = a->in };
	struct cli waiter = { .host = c->host, .debug = c->debug };
	CLEAN_FREE char *keys = detach_keys(c);
	struct buf early = { 0 };
	int rc = detach_parse(&use.keys, keys, "detach", err);

	if (rc < 0)
		return rc;
	if (a->signals)
		take_signals(c, a->id);
	CLEAN_CLOSE int sock = open_streams(c, a, keys, &early, err);
	rc = sock < 0 ? sock : begin_wait(&waiter, a, err);
	if (!rc && a->starter)
		rc = a->starter(a->starter_arg, err);
	else if (!rc && a->start)
		rc = api_post(c, NULL, NULL, err, "/containers/%s/start", a->id);
	proxy.runs = !rc;
	if (!rc)
		rc = attach_terminal(c, &use, sock, &early, err);
	if (!rc && !use.detached)
		rc = exit_status(&waiter, err);
	http_free(waiter.http);
	buf_fini(&early);
	return rc;
}

/* ---- the commands ---- */

static int attach_to(struct cli *c, const json_t *info, bool input, bool start, struct mesh_err *err)
{
	bool tty = jb(info, "Config.Tty");
	struct attachment a = { .id = js(info, "Id"),
		                .tty = tty,
		                .in = input && jb(info, "Config.OpenStdin"),
		                .out = true,
		                .err = true,
		                .start = start,
		                .removed = jb(info, "HostConfig.AutoRemove"),
		                .signals = !tty && (!flag_known(c, "sig-proxy") || flag_bool(c, "sig-proxy")) };

	if (jb(info, "State.Paused"))
		return mesh_fail(err, MESH_E_CONFLICT, "container %s is paused: unpause it first", c->args[0]);
	if (a.tty && a.in && !isatty(0))
		return mesh_fail(err, MESH_E_INVALID, "the input device is not a TTY");
	return attach_container(c, &a, err);
}

static int run_attach(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	int rc = container_inspect(c, c->args[0], &info, err);

	if (rc < 0)
		return rc;
	if (jb(info, "State.Restarting"))
		return mesh_fail(err, MESH_E_CONFLICT, "container %s is restarting: wait until it runs", c->args[0]);
	if (!jb(info, "State.Running"))
		return mesh_fail(err, MESH_E_CONFLICT, "container %s does not run. To start it: meshctl start -ai %s",
		                 c->args[0], c->args[0]);
	return attach_to(c, info, !flag_bool(c, "no-stdin"), false, err);
}

static int start_one(struct cli *c, const char *name, struct mesh_err *err)
{
	return container_post(c, name, "start", "", err);
}

static int run_start(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;

	if (!flag_bool(c, "attach") && !flag_bool(c, "interactive"))
		return each_arg(c, start_one, err);
	if (c->nargs > 1)
		return mesh_fail(err, MESH_E_INVALID, "--attach and --interactive take one container");
	int rc = container_inspect(c, c->args[0], &info, err);
	return rc < 0 ? rc : attach_to(c, info, flag_bool(c, "interactive"), true, err);
}

static const struct flag attach_flags[] = {
	DETACH_KEYS_FLAG,
	{ "no-stdin", 0, F_BOOL, NULL, NULL, "Do not attach standard input" },
	SIG_PROXY_FLAG,
};
static const struct flag start_flags[] = {
	{ "attach", 'a', F_BOOL, NULL, NULL, "Show the output, pass signals on, and end with the container's status" },
	DETACH_KEYS_FLAG,
	{ "interactive", 'i', F_BOOL, NULL, NULL, "The same, with standard input" },
};

const struct command cmd_attach = {
	.name = "attach",
	.usage = "CONTAINER",
	.summary = "Connect to the input and output of a running container",
	.more = "Ctrl-C goes to the container. If it has a terminal, Ctrl-P Ctrl-Q leaves it running.",
	FLAGS(attach_flags),
	.run = run_attach,
	.min = 1,
	.max = 1,
	.comp = "container",
	.example = "  meshctl attach 0ae439a8ed7d",
};
const struct command cmd_start = {
	.name = "start",
	.usage = "CONTAINER [CONTAINER...]",
	.summary = "Start one or more stopped containers",
	FLAGS(start_flags),
	.run = run_start,
	.min = 1,
	.max = -1,
	.comp = "container",
	.example = "  meshctl start 0ae439a8ed7d",
};
