/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An action of the page is a command of meshctl, which runs as a child process. So the command that the page shows is
 * the one that runs, and a stack is checked, compared and deployed by the code of the command line.
 */
#include <errno.h>
#include <signal.h>
#include <sys/mman.h>

#include "base/os/io.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/dashboard/allowed.h"
#include "cli/dashboard/dashboard.h"
#include "cli/stack/files.h"

#define WORDS_MAX 1000
#define POLL_MAX_NS (50 * NS_PER_MS)
#define RUN_NS (15 * 60 * NS_PER_SEC)
#define OUTPUT_BYTES (16u << 20)

struct run {
	struct str_list argv, env;
	int fd[3]; /* files in memory: standard input, output and error */
};

static void run_fini(struct run *x)
{
	strs_clear(&x->argv);
	strs_clear(&x->env);
	for (size_t i = 0; i < ARRAY_SIZE(x->fd); i++)
		mesh_clean_close(&x->fd[i]);
}

static int read_args(struct run *x, const json_t *args, struct mesh_err *err)
{
	json_t *word;
	size_t i;

	strs_add(&x->argv, "meshctl");
	json_array_foreach(args, i, word) {
		if (!json_is_string(word) || i == WORDS_MAX)
			return mesh_fail(err, MESH_E_INVALID, "Args must be a list of at most %d texts", WORDS_MAX);
		strs_add(&x->argv, json_string_value(word));
	}
	return 0;
}

static void add_variable(struct run *x, const char *prefix, const char *name, const char *value)
{
	CLEAN_FREE char *text = xasprintf("%s%s=%s", prefix, name, value);

	strs_add(&x->env, text);
}

/* The command needs this process's variables to reach the daemon. A stack's text sees only those of the request. */
static int read_env(struct run *x, const struct dashboard *d, json_t *given, struct mesh_err *err)
{
	const char *name;
	json_t *value;

	/* Of two variables with one name, getenv finds the first. */
	add_variable(x, "", "MESH_HOST", d->context ? "" : d->host);
	add_variable(x, "", "DOCKER_HOST", "");
	add_variable(x, "", "DOCKER_CONTEXT", d->context ? d->context : "");
	add_variable(x, "", STACK_ISOLATED, "1");
	for (char **e = environ; *e; e++)
		if (strncmp(*e, STACK_VARIABLE, strlen(STACK_VARIABLE)))
			strs_add(&x->env, *e);
	json_object_foreach(given, name, value) {
		if (!json_is_string(value) || strchr(name, '=') || json_object_size(given) > WORDS_MAX)
			return mesh_fail(err, MESH_E_INVALID, "Env must give at most %d names a text each", WORDS_MAX);
		add_variable(x, STACK_VARIABLE, name, json_string_value(value));
	}
	return 0;
}

static int open_files(struct run *x, const char *input, struct mesh_err *err)
{
	for (size_t i = 0; i < ARRAY_SIZE(x->fd); i++)
		if ((x->fd[i] = memfd_create("meshctl", MFD_CLOEXEC)) < 0)
			return mesh_fail(err, -errno, "a file in memory");
	if (write_all(x->fd[0], input, strlen(input)) || lseek(x->fd[0], 0, SEEK_SET))
		return mesh_fail(err, -errno, "a file in memory");
	return 0;
}

/* The strings are borrowed. */
static const char **terminated(const struct str_list *l)
{
	return memcpy(xcalloc(l->n + 1, sizeof(char *)), l->v, l->n * sizeof(char *));
}

static int spawn(const struct run *x, pid_t *pid, struct mesh_err *err)
{
	CLEAN_FREE const char **argv = terminated(&x->argv);
	CLEAN_FREE const char **env = terminated(&x->env);
	const struct program meshctl = {
		.argv = argv,
		.file = "/proc/self/exe",
		.env = env,
		PROGRAM_FDS(x->fd[0], x->fd[1], x->fd[2]),
		.unblock_signals = true,
	};

	*pid = program_start(&meshctl, NULL);
	return *pid < 0 ? mesh_fail(err, *pid, "cannot run meshctl") : 0;
}

/* Returns the exit status. The end of the session ends the command. */
static int wait_for(const struct dashboard *d, const struct session *who, pid_t pid)
{
	struct poller poller = { .interval_ns = NS_PER_MS, .deadline_ns = poller_deadline(RUN_NS) };

	while (!program_has_ended(pid)) {
		if (poller_expired(&poller) || !sessions_alive(d->sessions, who))
			kill(pid, SIGKILL);
		poller_sleep(&poller);
		if (poller.interval_ns < POLL_MAX_NS)
			poller.interval_ns += NS_PER_MS;
	}
	return program_wait(pid);
}

static json_t *output_of(int fd)
{
	off_t size = lseek(fd, 0, SEEK_END);
	size_t want = size < 0 ? 0 : size > OUTPUT_BYTES ? OUTPUT_BYTES : (size_t)size;
	CLEAN_FREE char *text = xcalloc(want + 1, 1);
	ssize_t n = pread(fd, text, want, 0);

	return json_of_text(text, n > 0 ? (size_t)n : 0);
}

static int prepare(struct run *x, const struct dashboard *d, const struct session *who, struct request *r,
                   struct mesh_err *err)
{
	JSON_CLEAN body = json_loadb(buf_str(&r->body), r->body.len, 0, NULL);
	int rc = body ? read_args(x, jo(body, "Args"), err) : mesh_fail(err, MESH_E_INVALID, "the request is no JSON");

	if (!rc)
		rc = allowed_command(d->root, (int)x->argv.n, x->argv.v, !d->site.tls, err);
	if (*who->user) /* a release takes its author from this variable */
		add_variable(x, "", "SUDO_USER", who->user);
	if (!rc)
		rc = read_env(x, d, jo(body, "Env"), err);
	return rc ? rc : open_files(x, js(body, "Input"), err);
}

void run_request(const struct dashboard *d, const struct session *who, struct request *r)
{
	struct run x = { .fd = { -1, -1, -1 } };
	struct mesh_err err = { 0 };
	pid_t pid = 0;
	int rc = who->read_only ? mesh_fail(&err, MESH_E_FORBIDDEN, "this user may only look")
	                        : prepare(&x, d, who, r, &err);

	if (!rc)
		rc = spawn(&x, &pid, &err);
	if (rc) {
		request_fail(r, rc, &err);
	} else {
		int status = wait_for(d, who, pid);
		request_reply_json(r, 200,
		                   json_pack("{s:i,s:o,s:o}", "ExitCode", status, "Output", output_of(x.fd[1]),
		                             "Errors", output_of(x.fd[2])));
	}
	run_fini(&x);
}
