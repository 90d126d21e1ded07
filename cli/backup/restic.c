/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/backup/restic.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/os/sandbox_root.h"
#include "base/text/credentials.h"
#include "cli/core/program.h"
#include "cli/core/show.h"
#include "cli/stack/checkout/sandbox.h"

#define ENV_MAX (64u << 10)
#define OUR_END 3 /* the descriptor under which restic inherits our end of its input */
#define INTERRUPT_S 5
#define OUTPUT_MAX (256u << 20)
#define ERRORS_MAX 8192    /* the end of standard error that is read */
#define MOUNT_POINT "/sys" /* every machine has it, and the sandbox needs nothing below it */
/* restic takes a lock of its own host name for stale if it sees no such process, and the sandbox sees none. */
#define HOSTNAME "meshd"
#define PASSWORD "RESTIC_PASSWORD"
#define CUT_PASSWORD "MESH_CUT_PASSWORD" /* what version 0.3.0 has read from the same file, if that differs */
#define PASSWORD_MIN 10

/* ---- variables ---- */

/* Returns NULL if the variable is not set. */
static const char *variable_get(const json_t *env, const char *name)
{
	const char *value = NULL;

	EACH(one, env) {
		const char *text = json_string_value(one);
		if (starts_with(text, name) && text[strlen(name)] == '=')
			value = text + strlen(name) + 1;
	}
	return value;
}

static void add_cut_password(const struct bytes *file, struct str_map *variables)
{
	CLEAN_CREDENTIALS struct credentials former = { 0 };

	if (credentials_parse(file->p, file->n, CREDENTIALS_ENV_CUT, &former, NULL))
		return;
	const char *cut = smap_get(&former.variables, PASSWORD);
	if (!streq(cut, "") && !streq(cut, smap_get(variables, PASSWORD)))
		smap_set(variables, CUT_PASSWORD, cut);
}

int restic_read_env(const char *path, json_t **out, struct mesh_err *err)
{
	CLEAN_CREDENTIALS struct credentials c = { 0 };
	struct bytes file = { 0 };

	if (read_input(path, ENV_MAX, &file, err))
		return err->code;
	int rc = credentials_parse(file.p, file.n, CREDENTIALS_ENV, &c, err);
	add_cut_password(&file, &c.variables);
	free(file.p);
	if (rc)
		return mesh_wrap(err, rc, "%s must have lines NAME=VALUE, one of them for " PASSWORD, path);

	for (size_t i = 0; i < c.warnings.n; i++)
		fprintf(stderr, "WARNING: %s: %s.\n", path, c.warnings.v[i]);
	if (streq(smap_get(&c.variables, PASSWORD), ""))
		return mesh_fail(err, MESH_E_INVALID, "%s must have lines NAME=VALUE, one of them for " PASSWORD, path);

	*out = json_array();
	LIST_EACH(&c.variables, const struct str_pair, v)
		if (json_array_append_new(*out, json_sprintf("%s=%s", v->key, v->value)))
			return mesh_fail(err, MESH_E_INVALID, "%s is not UTF-8: save it in that encoding", path);
	return 0;
}

bool restic_has_cut_password(const json_t *env)
{
	return variable_get(env, CUT_PASSWORD);
}

/* All users of the cluster see this text, and a URL may have a login. A key that root writes is readable only by root. */
static char *passwd_command(const char *repository)
{
	if (*repository != '/')
		return xstrdup("restic -r REPOSITORY key passwd");
	return xasprintf("cd '%.300s' && restic -r . key passwd && chown -R --reference=config keys",
	                 strchr(repository, '\'') ? "REPOSITORY" : repository);
}

char *restic_password_warning(const struct restic *r)
{
	if (!r->cut && strlen(variable_get(r->env, PASSWORD) ?: "") >= PASSWORD_MIN)
		return NULL;

	CLEAN_FREE char *command = passwd_command(r->repository);
	return xasprintf(
		"the repository's password is short%s without each $ and the name after it (ab$Cd_1-e became "
		"ab-e). Change it with `%s`. Then put the new one into the file between single quotes, and run "
		"`meshctl backup configure --env-file FILE`.",
		r->cut ? ": meshd 0.3.0 has read " PASSWORD
		       : ". If " PASSWORD " in your file is longer, meshd 0.3.0 has read it",
		command);
}

void restic_print_warning(const struct restic *r)
{
	CLEAN_FREE char *text = restic_password_warning(r);

	if (text)
		fprintf(stderr, "WARNING: %s\n", text);
}

/* ---- in the child processes ---- */

struct call {
	const struct restic *r;
	const char *const *args;
	const char *repository; /* as restic sees it */
	bool feeds;
};

/* Arguments are public, so the repository is a variable too. */
static bool set_variables(const struct call *call)
{
	EACH(one, call->r->env)
		if (putenv(xstrdup(json_string_value(one))))
			return false;
	if (call->r->cut && setenv(PASSWORD, call->r->cut, 1))
		return false;
	return !unsetenv("RESTIC_REPOSITORY_FILE") && !unsetenv("RESTIC_PASSWORD_FILE") &&
	       !unsetenv("RESTIC_PASSWORD_COMMAND") && !setenv("RESTIC_REPOSITORY", call->repository, 1);
}

static int run_restic(const void *arg)
{
	const struct call *call = arg;
	CLEAN_VEC struct VEC(const char *) argv = { 0 };
	char byte;

	vec_push(&argv, "restic");
	vec_push(&argv, "--no-cache");
	if (!call->r->writes)
		vec_push(&argv, "--no-lock");
	for (const char *const *word = call->args; *word; word++)
		vec_push(&argv, *word);
	vec_push(&argv, NULL);

	const struct program restic = { .argv = argv.data, .reset_signal = SIGINT };
	pid_t pid = set_variables(call) ? program_start(&restic, NULL) : -1;
	if (pid < 0) {
		dprintf(STDERR_FILENO, "it is not installed: apt install restic, on every manager\n");
		return 1;
	}
	int status = program_wait(pid);
	return status ?: !call->feeds && recv(STDOUT_FILENO, &byte, 1, MSG_DONTWAIT) != 1;
}

/* The home directory is in memory. */
static int run_inside(const void *arg)
{
	if (setenv("TMPDIR", "/" SANDBOX_HOME, 1) ||
	    (!access(SANDBOX_ROOTS, F_OK) && setenv("SSL_CERT_FILE", SANDBOX_ROOTS, 1)))
		return 1;
	return run_restic(arg);
}

/* restic runs as the owner of a repository that is a folder, unless that is root. */
static int run_confined(struct call call, struct mesh_err *err)
{
	const char *folder = *call.repository == '/' ? call.repository : NULL;
	struct stat owner = { 0 };
	struct sandbox s;

	int rc = folder && stat(folder, &owner) ? -errno : 0;
	if (rc == -ENOENT && call.r->writes)
		return mesh_fail(
			err, MESH_E_NOT_FOUND,
			"the repository's folder is missing. Mount it, or on every manager: " RESTIC_MAKE_FOLDER,
			SANDBOX_USER, folder);
	if (rc)
		return mesh_fail(err, rc, "%.300s", folder);
	if (unshare(CLONE_NEWUTS) || sethostname(HOSTNAME, strlen(HOSTNAME)))
		return mesh_fail(err, -errno, "cannot make a sandbox");
	if (sandbox_open(&s, MOUNT_POINT, owner.st_uid ? folder : NULL, err))
		return err->code;
	s.shared = folder;
	s.writes = call.r->writes;
	if (folder)
		call.repository = SANDBOX_SHARED;
	return sandbox_run(&s, run_inside, &call, 0, err);
}

struct child {
	struct call call;
	const int *pair;
	int errors;
	pid_t parent;
};

/* A restic that is fed has a process group of its own, in which only it heeds SIGINT. */
static int run_child(const void *arg)
{
	const struct child *child = arg;
	const struct call *call = &child->call;
	const int *pair = child->pair;
	struct mesh_err err = { 0 };
	int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (dup2(call->feeds ? pair[1] : nothing, STDIN_FILENO) < 0 ||
	    dup2(call->feeds ? nothing : pair[1], STDOUT_FILENO) < 0 || dup2(child->errors, STDERR_FILENO) < 0 ||
	    dup2(call->feeds ? pair[0] : nothing, OUR_END) < 0 || fcntl(OUR_END, F_SETFD, 0) ||
	    prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != child->parent)
		return 1;
	closefrom(OUR_END + 1);
	if (call->feeds && (signal(SIGINT, SIG_IGN) == SIG_ERR || setpgid(0, 0)))
		return 1;
	int status = geteuid() ? run_restic(call) : run_confined(*call, &err);
	if (status < 0)
		dprintf(STDERR_FILENO, "%s\n", err.msg);
	return status < 0 ? 1 : status;
}

/* ---- in this process ---- */

int restic_begin(const struct restic *r, const char *const *args, bool feeds, struct restic_stream *out,
                 struct mesh_err *err)
{
	CLEAN_CLOSE int errors = memfd_create("errors", MFD_CLOEXEC);
	int pair[2];

	if (errors < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return mesh_fail(err, -errno, "cannot start restic");
	CLEAN_CLOSE int ours = pair[0], theirs = pair[1];
	(void)signal(SIGPIPE, SIG_IGN);
	if (!feeds && write(ours, "", 1) != 1)
		return mesh_fail(err, -errno, "cannot start restic");

	const struct child child = { { r, args, r->repository, feeds }, pair, errors, getpid() };
	pid_t pid = program_fork(run_child, &child);
	if (pid < 0)
		return mesh_fail(err, pid, "cannot start restic");
	*out = (struct restic_stream){ pid, TAKE_FD(ours), TAKE_FD(errors), feeds, r->repository };
	return 0;
}

void restic_commit(struct restic_stream *s)
{
	s->open = shutdown(s->fd, SHUT_WR) != 0;
}

/* After SIGINT restic removes its lock. Version 0.18 then still waits for its input. */
static void interrupt(const struct restic_stream *s)
{
	struct pollfd closed = { s->fd, POLLRDHUP };

	for (int i = 0; i < INTERRUPT_S; i++) {
		(void)kill(-s->pid, SIGINT); /* it may have ended */
		if (poll(&closed, 1, 1000))
			return;
	}
	(void)kill(s->pid, SIGKILL);
}

static int explain(char *text, int status, const char *repository, struct mesh_err *err)
{
	bool locked = strstr(text, "already locked"),
	     denied = strstr(text, SANDBOX_SHARED) && strstr(text, "permission denied");
	const char *fatal = NULL, *last = NULL, *hint = geteuid() ? "" : sandbox_hint(text);

	if (locked)
		return mesh_fail(err, MESH_E_IN_USE,
		                 "another restic has locked the repository, or was killed within "
		                 "the last 30 minutes");
	if (denied)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "restic does not run as root, and may not use the repository's "
		                 "folder: chown -R %d %.300s",
		                 SANDBOX_USER, repository);
	for (char *rest = text, *line; (line = strsep(&rest, "\r\n"));) {
		if (starts_with(line, "Fatal: "))
			fatal = line + strlen("Fatal: ");
		if (*line)
			last = line;
	}
	if (!last)
		return mesh_fail(err, MESH_E_RUNTIME, "restic has ended with status %d", status);
	return mesh_fail(err, MESH_E_RUNTIME, "restic: %.400s%s", fatal ?: last, hint);
}

int restic_end(struct restic_stream *s, struct mesh_err *err)
{
	CLEAN_CLOSE int errors = s->errors;
	char text[ERRORS_MAX + 1] = "";

	if (s->open)
		interrupt(s);
	close(s->fd);
	int status = program_wait(s->pid);
	off_t size = lseek(errors, 0, SEEK_END);
	(void)!pread(errors, text, ERRORS_MAX, size > ERRORS_MAX ? size - ERRORS_MAX : 0);
	return status ? explain(text, status, s->repository, err) : 0;
}

int restic_run(const struct restic *r, const char *const *args, struct buf *out, struct mesh_err *err)
{
	struct restic_stream s = { 0 };
	char piece[65536];

	if (restic_begin(r, args, false, &s, err))
		return err->code;
	for (ssize_t n;
	     (n = TEMP_FAILURE_RETRY(read(s.fd, piece, sizeof(piece)))) > 0 && !(out && out->len > OUTPUT_MAX);)
		if (out)
			buf_put(out, piece, (size_t)n);
	return restic_end(&s, err);
}

static int list_snapshots(const struct restic *r, struct catalog *out, struct mesh_err *err)
{
	CLEAN_BUF struct buf json = { 0 };

	if (RESTIC(r, &json, err, "snapshots", "--no-lock", "--json", "--tag", CATALOG_TAG))
		return err->code;
	return catalog_parse(buf_str(&json), json.len, out, err);
}

static void add_quotes_hint(struct mesh_err *err)
{
	size_t n = strlen(err->msg);

	snprintf(err->msg + n, sizeof(err->msg) - n,
	         ". If you have added single quotes to " PASSWORD " since meshd 0.3.0 made the repository, take them "
	         "away until you have changed the repository's password: 0.3.0 left out each $NAME");
}

int restic_list(struct restic *r, struct catalog *out, struct mesh_err *err)
{
	const char *cut = variable_get(r->env, CUT_PASSWORD);
	int rc = list_snapshots(r, out, err);

	if (!rc || r->cut || !strstr(err->msg, "wrong password"))
		return rc;
	if (!cut) {
		if (strchr(variable_get(r->env, PASSWORD) ?: "", '$'))
			add_quotes_hint(err);
		return rc;
	}

	*err = (struct mesh_err){ 0 };
	r->cut = cut;
	rc = list_snapshots(r, out, err);
	if (rc)
		r->cut = NULL; /* a new repository must never get it */
	return rc;
}
