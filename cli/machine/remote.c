/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/remote.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/text/url.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/core/ssh.h"

#define OUTPUT_MAX (1u << 20)

extern char **environ;

/* ---- what ssh is started with -------------------------------------------------------------------- */

int remote_parse(const char *text, struct remote *out, struct mesh_err *err)
{
	struct ssh_call call = { 0 };
	const char *user = NULL, *port = NULL, *host = NULL;
	CLEAN_FREE char *url = xasprintf("ssh://%s", url_after(text, "ssh") ?: text);

	if (ssh_parse(url, &call, err) || strlen(call.path) > strlen("unix:///"))
		return mesh_fail(err, MESH_E_USAGE, "'%s' is no machine: use [user@]host, or [user@]host:port", text);
	for (const char **arg = call.args; *arg && !host; arg++) {
		if (!strcmp(*arg, "-l"))
			user = *++arg;
		else if (!strcmp(*arg, "-p"))
			port = *++arg;
		else if (!strcmp(*arg, "--"))
			host = arg[1];
	}
	out->target = user ? xasprintf("%s@%s", user, host) : xstrdup(host);
	if (port) {
		CLEAN_FREE char *option = xasprintf("Port=%s", port);
		strs_add(&out->options, option);
	}
	return 0;
}

char *remote_place(const struct remote *r)
{
	const char *at = strrchr(r->target, '@'), *host = at ? at + 1 : r->target;

	return strchr(host, ':') ? xasprintf("%.*s[%s]", (int)(host - r->target), r->target, host) : xstrdup(r->target);
}

bool remote_is_local(const struct remote *r)
{
	return url_after(r->target, "unix");
}

char *remote_url(const char *target)
{
	const struct remote r = { .target = (char *)target };
	CLEAN_FREE char *place = remote_place(&r);

	return remote_is_local(&r) ? xstrdup(target) : xasprintf("ssh://%s", place);
}

void shell_set(struct buf *b, const char *name, const char *value)
{
	buf_printf(b, "%s='", name);
	for (; *value; value++) {
		if (*value == '\'')
			buf_puts(b, "'\\''");
		else
			buf_put(b, value, 1);
	}
	buf_puts(b, "'\n");
}

void remote_options(const struct remote *r, struct str_list *out)
{
	for (size_t i = 0; i < r->options.n; i++) {
		strs_add(out, "-o");
		strs_add(out, r->options.v[i]);
	}
}

/* Becomes root there, if the user is not. command must not have single quotes. */
static void ssh_args(const struct remote *r, bool ask, const char *command, struct str_list *out)
{
	strs_add(out, "ssh");
	remote_options(r, out);
	strs_add(out, "-T");
	strs_add(out, "-oConnectTimeout=15");
	strs_add(out, "-oServerAliveInterval=15");
	strs_add(out, ask ? "-oBatchMode=no" : "-oBatchMode=yes");
	if (r->socket) {
		CLEAN_FREE char *path = xasprintf("-oControlPath=%s", r->socket);
		strs_add(out, "-oControlMaster=auto");
		strs_add(out, "-oControlPersist=60");
		strs_add(out, path);
	}
	strs_add(out, "--");
	strs_add(out, r->target);
	CLEAN_FREE char *whole = xasprintf("sh -c 'as=; test \"$(id -u)\" = 0 || as=\"sudo -n\"; "
	                                   "exec $as env login=\"$(id -un) $SSH_CONNECTION\" %s'",
	                                   command);
	strs_add(out, whole);
}

/* Starts args with these descriptors as 0, 1 and 2. */
static pid_t start(struct str_list *args, int input, int output, int errors)
{
	CLEAN_FREE const char **argv = xcalloc(args->n + 1, sizeof(*argv));

	memcpy(argv, args->v, args->n * sizeof(*argv));
	return program_start(&(struct program){ .argv = argv, PROGRAM_FDS(input, output, errors) }, NULL);
}

/* ---- running ------------------------------------------------------------------------------------- */

/* The script, and after it the file, as a file in memory. */
static int input_of(const struct remote_run *run, struct mesh_err *err)
{
	CLEAN_CLOSE int in = memfd_create("input", MFD_CLOEXEC);
	CLEAN_CLOSE int file = run->file ? open(run->file, O_RDONLY | O_CLOEXEC) : -1;
	ssize_t n = in < 0 || (run->file && file < 0) ? -1 : 1;

	if (n > 0 && (dprintf(in, "%s%s", run->settings, run->script) < 0))
		n = -1;
	while (n > 0 && file >= 0)
		n = sendfile(in, file, NULL, 1 << 30);
	if (n < 0 || lseek(in, 0, SEEK_SET) < 0)
		return mesh_fail(err, -errno, "cannot read %s", run->file ? run->file : "the script");
	return TAKE_FD(in);
}

static void read_all(int fd, size_t max, struct buf *out)
{
	ssize_t n;

	if (fd < 0 || lseek(fd, 0, SEEK_SET) < 0)
		return;
	while (out->len < max && (n = read(fd, buf_reserve(out, 65536), 65536)) > 0)
		out->len += (size_t)n;
}

/* The last line that says something, without control characters. */
static void last_line(struct buf *text, char *out, size_t cap)
{
	char *line = (char *)(uintptr_t)buf_str(text), *end = line + strlen(line);

	while (end > line && (end[-1] == '\n' || end[-1] == '\r' || end[-1] == ' '))
		*--end = 0;
	char *last = strrchr(line, '\n');
	snprintf(out, cap, "%s", last ? last + 1 : line);
	for (char *p = out; *p; p++)
		if ((unsigned char)*p < ' ')
			*p = ' ';
}

static int failed(const struct remote *r, int status, struct buf *errors, struct mesh_err *err)
{
	char why[500];

	last_line(errors, why, sizeof(why));
	if (!strncmp(why, "sudo:", 5))
		return mesh_fail(
			err, MESH_E_FORBIDDEN,
			"this user cannot become root (%s). Use root@, or let sudo ask for no password: a file in "
			"/etc/sudoers.d with USER ALL=(ALL) NOPASSWD: ALL",
			why);
	if (status != 255)
		return mesh_fail(err, MESH_E_RUNTIME, "%s", *why ? why : "ended without a reason");

	bool stranger = strstr(why, "Host key verification failed");
	const char *advice = stranger ? " Log in there once with ssh, to see and accept its key" : "";
	if (!stranger && strstr(why, "Permission denied"))
		advice = " Give it your key with ssh-copy-id, or name another user or key (-i)";
	if (r->created && *advice && why[strlen(why) - 1] == '.')
		why[strlen(why) - 1] = '\0';
	return mesh_fail_as(err, stranger ? CAUSE_HOST_KEY : CAUSE_NONE, MESH_E_CLOSED, "%s%s",
	                    *why ? why : "no connection by ssh", r->created ? "" : advice);
}

/* With ask, ssh may ask its questions on the terminal. *refused: it has one that it may not ask. */
static int run_once(struct remote *r, struct remote_run *run, bool ask, bool *refused, struct mesh_err *err)
{
	struct str_list args = { 0 };
	struct buf errors = { 0 };

	CLEAN_CLOSE int input = input_of(run, err);
	CLEAN_CLOSE int output = memfd_create("output", MFD_CLOEXEC);
	CLEAN_CLOSE int said = ask ? PROGRAM_INHERIT : memfd_create("errors", MFD_CLOEXEC);
	if (input < 0)
		return input;
	if (output < 0)
		return mesh_fail(err, -errno, "cannot run ssh");
	CLEAN_FREE char *command =
		xasprintf("sh -c \"eval \\\"\\$(head -c %zu)\\\"\"", strlen(run->settings) + strlen(run->script));
	ssh_args(r, ask, command, &args);
	pid_t pid = start(&args, input, output, said);
	strs_clear(&args);
	if (pid < 0)
		return mesh_fail(err, pid, "cannot run ssh");
	int status = program_wait_or(pid, 255);
	read_all(output, run->out_max ?: OUTPUT_MAX, &run->out);
	read_all(said, OUTPUT_MAX, &errors);
	*refused = status == 255 && (strstr(buf_str(&errors), "Permission denied") ||
	                             strstr(buf_str(&errors), "Host key verification failed"));
	int rc = status ? failed(r, status, &errors, err) : 0;
	buf_fini(&errors);
	return rc;
}

int remote_run(struct remote *r, struct remote_run *run, struct mesh_err *err)
{
	static pthread_mutex_t terminal = PTHREAD_MUTEX_INITIALIZER;
	struct remote_run greet = { .settings = "", .script = ":" };
	bool refused = false;

	if (remote_is_local(r))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "it is a node of a lab, and runs this computer's programs");
	int rc = run_once(r, run, false, &refused, err);
	if (!refused || !r->socket || !isatty(0) || !isatty(2))
		return rc;
	pthread_mutex_lock(&terminal);
	rc = run_once(r, &greet, true, &refused, err);
	pthread_mutex_unlock(&terminal);
	buf_fini(&greet.out);
	buf_clear(&run->out);
	return rc ? rc : run_once(r, run, false, &refused, err);
}

void remote_fini(struct remote *r)
{
	if (r->socket && !r->borrowed && !access(r->socket, F_OK)) {
		struct str_list end = { 0 };
		CLEAN_FREE char *path = xasprintf("-oControlPath=%s", r->socket);
		strs_add(&end, "ssh");
		strs_add(&end, path);
		strs_add(&end, "-Oexit");
		strs_add(&end, "--");
		strs_add(&end, r->target);
		pid_t pid = start(&end, PROGRAM_DEV_NULL, PROGRAM_DEV_NULL, PROGRAM_DEV_NULL);
		if (pid > 0)
			(void)program_wait(pid);
		strs_clear(&end);
	}
	free(r->target);
	free(r->socket);
	strs_clear(&r->options);
	*r = (struct remote){ 0 };
}

/* ---- the daemon there ---------------------------------------------------------------------------- */

int remote_dial(const struct remote *r, const char *command, struct mesh_err *err)
{
	struct str_list args = { 0 };
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return mesh_fail(err, -errno, "socket");
	ssh_args(r, false, command, &args);
	pid_t pid = start(&args, pair[1], pair[1], PROGRAM_DEV_NULL);
	strs_clear(&args);
	close(pair[1]);
	if (pid > 0)
		return pair[0];
	close(pair[0]);
	return mesh_fail(err, pid, "cannot run ssh");
}

static int dial_daemon(void *arg, struct mesh_err *err)
{
	return remote_dial(arg, "meshctl system dial-stdio", err);
}

int remote_greet(struct remote *r, struct mesh_err *err)
{
	struct remote_run greet = { .settings = "", .script = ":" };
	int rc = r->socket && access(r->socket, F_OK) ? remote_run(r, &greet, err) : 0;

	buf_fini(&greet.out);
	return rc;
}

int remote_api(struct remote *r, struct cli *c, struct mesh_err *err)
{
	int rc = remote_greet(r, err);

	if (rc)
		return rc;
	if (remote_is_local(r)) {
		c->host = xstrdup(r->target);
		return api_ping(c, err);
	}
	c->host = xasprintf("ssh://%s", r->target);
	c->http = http_new(c->host);
	c->http->dial = dial_daemon;
	c->http->dial_arg = r;
	for (int tries = 0; (rc = api_ping(c, err)) == MESH_E_TIMEOUT && tries < 3; tries++)
		; /* a busy machine may take long to start the other end */
	return rc;
}

void remote_api_fini(struct cli *c)
{
	http_free(TAKE(c->http));
	free(TAKE(c->host));
}

#define DEMOTION_NS (30 * NS_PER_SEC)

/* A node hears of its demotion after the leader shows it, and refuses to leave until then. */
static int await_worker_role(struct cli *there, json_t **info, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 300 * NS_PER_MS,
		                 .deadline_ns = poller_deadline(DEMOTION_NS),
		                 .needs_first_answer = true };

	for (;; poller_sleep(&poller)) {
		int rc = api_get(there, info, err, "/info");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc || !jb(*info, "Swarm.ControlAvailable") || poller_expired(&poller))
			return rc;
		json_decref(TAKE(*info));
	}
}

int remote_leave(struct remote *r, bool forced, bool is_worker, struct mesh_err *err)
{
	struct cli there = { 0 };
	JSON_CLEAN info = NULL;
	int rc = remote_api(r, &there, err);

	if (!rc && is_worker && !forced)
		rc = await_worker_role(&there, &info, err);
	else if (!rc)
		rc = api_get(&there, &info, err, "/info");
	if (!rc && strcmp(js(info, "Swarm.LocalNodeState"), "inactive"))
		rc = api_post(&there, NULL, NULL, err, "/swarm/leave%s", forced ? "?force=1" : "");
	remote_api_fini(&there);
	return rc;
}
