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
#define OUR_END 3 /* restic inherits our end of its input under this descriptor. */
#define INTERRUPT_S 5
#define OUTPUT_MAX (256u << 20)
#define ERRORS_MAX 8192    /* So many bytes are read from the end of standard error. */
#define MOUNT_POINT "/sys" /* Every machine has this folder, and the sandbox needs nothing below it. */
/* restic takes a lock of its own host name for stale if it sees no such process, and the sandbox sees none. */
#define HOSTNAME "meshd"
#define PASSWORD "RESTIC_PASSWORD"
/* This variable has the password that version 0.3.0 has read from the same file, if that differs. */
#define CUT_PASSWORD "MESH_CUT_PASSWORD"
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

/*
 * The command leaves out a URL, which may contain a login, because all users of the cluster see this text.
 * It runs chown because a key that root writes is readable only by root.
 */
static char *passwd_command(const char *repository)
{
	if (*repository != '/')
		return xstrdup("restic -r REPOSITORY key passwd");

	const char *folder = strchr(repository, '\'') ? "REPOSITORY" : repository;
	return xasprintf("cd '%.300s' && restic -r . key passwd && chown -R --reference=config keys", folder);
}

char *restic_password_warning(const struct restic *r)
{
	const char *password = variable_get(r->env, PASSWORD) ?: "";
	if (!r->cut_password && strlen(password) >= PASSWORD_MIN)
		return NULL;

	const char *reason = ". If " PASSWORD " in your file is longer, meshd 0.3.0 has read it";
	if (r->cut_password)
		reason = ": meshd 0.3.0 has read " PASSWORD;

	CLEAN_FREE char *command = passwd_command(r->repository);
	return xasprintf(
		"the repository's password is short%s without each $ and the name after it (ab$Cd_1-e became "
		"ab-e). Change it with `%s`. Then put the new one into the file between single quotes, and run "
		"`meshctl backup configure --env-file FILE`.",
		reason, command);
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
	const char *repository; /* In the sandbox, a folder has another path than in r. */
	enum restic_direction direction;
};

/* Every user can read a program's arguments, so the repository is passed in a variable too. */
static bool set_variables(const struct call *call)
{
	EACH(one, call->r->env)
		if (putenv(xstrdup(json_string_value(one))))
			return false;
	if (call->r->cut_password && setenv(PASSWORD, call->r->cut_password, 1))
		return false;

	if (unsetenv("RESTIC_REPOSITORY_FILE") || unsetenv("RESTIC_PASSWORD_FILE") ||
	    unsetenv("RESTIC_PASSWORD_COMMAND"))
		return false;
	return setenv("RESTIC_REPOSITORY", call->repository, 1) == 0;
}

static int run_restic(const void *arg)
{
	const struct call *call = arg;
	CLEAN_VEC struct VEC(const char *) argv = { 0 };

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
	if (status)
		return status;

	/* Taking the unread byte gives the reader an end of file instead of a reset (see restic.h). */
	char byte;
	if (call->direction == RESTIC_OUTPUT && recv(STDOUT_FILENO, &byte, 1, MSG_DONTWAIT) != 1)
		return 1;
	return 0;
}

/* Temporary files go to the sandbox's home directory, which is in memory. */
static int run_in_sandbox(const void *arg)
{
	if (setenv("TMPDIR", "/" SANDBOX_HOME, 1))
		return 1;

	bool has_roots = access(SANDBOX_ROOTS, F_OK) == 0;
	if (has_roots && setenv("SSL_CERT_FILE", SANDBOX_ROOTS, 1))
		return 1;

	return run_restic(arg);
}

/* restic runs as the owner of a repository that is a folder, unless that is root. */
static int run_confined(struct call call, struct mesh_err *err)
{
	const char *folder = *call.repository == '/' ? call.repository : NULL;
	struct stat owner = { 0 };
	struct sandbox s;

	if (folder && stat(folder, &owner)) {
		if (errno == ENOENT && call.r->writes)
			return mesh_fail(err, MESH_E_NOT_FOUND,
			                 "the repository's folder is missing. Mount it, or on every "
			                 "manager: " RESTIC_MAKE_FOLDER,
			                 SANDBOX_USER, folder);
		return mesh_fail(err, -errno, "%.300s", folder);
	}

	if (unshare(CLONE_NEWUTS) || sethostname(HOSTNAME, strlen(HOSTNAME)))
		return mesh_fail(err, -errno, "cannot make a sandbox");
	if (sandbox_open(&s, MOUNT_POINT, owner.st_uid ? folder : NULL, err))
		return err->code;

	s.shared = folder;
	s.writes = call.r->writes;
	if (folder)
		call.repository = SANDBOX_SHARED;
	return sandbox_run(&s, run_in_sandbox, &call, 0, err);
}

struct child {
	struct call call;
	int our_end, their_end; /* These are the two sockets of the stream. */
	int stderr_fd;
	pid_t parent;
};

static bool set_descriptors(const struct child *child)
{
	int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
	int fds[] = {
		[STDIN_FILENO] = null_fd,
		[STDOUT_FILENO] = null_fd,
		[STDERR_FILENO] = child->stderr_fd,
		[OUR_END] = null_fd,
	};

	if (child->call.direction == RESTIC_INPUT) {
		fds[STDIN_FILENO] = child->their_end;
		fds[OUR_END] = child->our_end;
	} else {
		fds[STDOUT_FILENO] = child->their_end;
	}

	for (int fd = 0; fd <= OUR_END; fd++)
		if (dup2(fds[fd], fd) < 0)
			return false;
	if (fcntl(OUR_END, F_SETFD, 0))
		return false;

	closefrom(OUR_END + 1);
	return true;
}

static int run_child(const void *arg)
{
	const struct child *child = arg;
	const struct call *call = &child->call;

	if (!set_descriptors(child))
		return 1;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != child->parent)
		return 1;

	/* A restic that gets input has a process group of its own, in which all other processes ignore SIGINT. */
	if (call->direction == RESTIC_INPUT) {
		if (signal(SIGINT, SIG_IGN) == SIG_ERR || setpgid(0, 0))
			return 1;
	}

	struct mesh_err err = { 0 };
	int status = geteuid() == 0 ? run_confined(*call, &err) : run_restic(call);
	if (status < 0) {
		dprintf(STDERR_FILENO, "%s\n", err.msg);
		return 1;
	}
	return status;
}

/* ---- in this process ---- */

int restic_begin(const struct restic *r, const char *const *args, enum restic_direction direction,
                 struct restic_stream *out, struct mesh_err *err)
{
	CLEAN_CLOSE int stderr_fd = memfd_create("errors", MFD_CLOEXEC);
	int pair[2];

	if (stderr_fd < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return mesh_fail(err, -errno, "cannot start restic");

	CLEAN_CLOSE int ours = pair[0];
	CLEAN_CLOSE int theirs = pair[1];
	(void)signal(SIGPIPE, SIG_IGN);
	if (direction == RESTIC_OUTPUT && write(ours, "", 1) != 1)
		return mesh_fail(err, -errno, "cannot start restic");

	const struct child child = {
		.call = { .r = r, .args = args, .repository = r->repository, .direction = direction },
		.our_end = ours,
		.their_end = theirs,
		.stderr_fd = stderr_fd,
		.parent = getpid(),
	};
	pid_t pid = program_fork(run_child, &child);
	if (pid < 0)
		return mesh_fail(err, pid, "cannot start restic");

	*out = (struct restic_stream){
		.pid = pid,
		.fd = TAKE_FD(ours),
		.stderr_fd = TAKE_FD(stderr_fd),
		.uncommitted = direction == RESTIC_INPUT,
		.repository = r->repository,
	};
	return 0;
}

void restic_commit(struct restic_stream *s)
{
	s->uncommitted = shutdown(s->fd, SHUT_WR) != 0;
}

/* After SIGINT restic removes its lock. Version 0.18 then still waits for its input. */
static void interrupt(const struct restic_stream *s)
{
	struct pollfd closed = { .fd = s->fd, .events = POLLRDHUP };

	for (int i = 0; i < INTERRUPT_S; i++) {
		(void)kill(-s->pid, SIGINT); /* restic may have ended already. */
		if (poll(&closed, 1, 1000))
			return;
	}

	(void)kill(s->pid, SIGKILL);
}

/* Returns a copy of restic's last fatal error, or else of its last line. Returns NULL if it has written no line. */
static char *error_line_dup(const char *errors)
{
	CLEAN_FREE char *copy = xstrdup(errors);
	const char *fatal = NULL;
	const char *last = NULL;

	for (char *rest = copy; rest;) {
		const char *line = strsep(&rest, "\r\n");
		if (starts_with(line, "Fatal: "))
			fatal = line + strlen("Fatal: ");
		if (*line)
			last = line;
	}

	if (!last)
		return NULL;
	return xstrdup(fatal ?: last);
}

/* errors is restic's standard error, and line is what error_line_dup has found in it. */
static enum restic_failure classify(const char *errors, const char *line)
{
	if (!line)
		return RESTIC_FAILURE_OTHER;

	if (strstr(errors, "already locked"))
		return RESTIC_FAILURE_LOCKED;
	if (strstr(errors, SANDBOX_SHARED) && strstr(errors, "permission denied"))
		return RESTIC_FAILURE_FOLDER_DENIED;
	if (strstr(line, "wrong password"))
		return RESTIC_FAILURE_WRONG_PASSWORD;
	/* The words are "already exists" or "already initialized", depending on the kind of repository. */
	if (strstr(line, "already"))
		return RESTIC_FAILURE_EXISTS;
	return RESTIC_FAILURE_OTHER;
}

/* Sets s->failure and err from the standard error of a restic that has failed. */
static int read_failure(struct restic_stream *s, int status, struct mesh_err *err)
{
	char errors[ERRORS_MAX + 1] = "";
	off_t size = lseek(s->stderr_fd, 0, SEEK_END);
	off_t offset = size > ERRORS_MAX ? size - ERRORS_MAX : 0;
	(void)!pread(s->stderr_fd, errors, ERRORS_MAX, offset); /* Without a text, the status is reported. */

	CLEAN_FREE char *line = error_line_dup(errors);
	s->failure = classify(errors, line);

	if (s->failure == RESTIC_FAILURE_LOCKED)
		return mesh_fail(err, MESH_E_IN_USE,
		                 "another restic has locked the repository, or was killed within "
		                 "the last 30 minutes");
	if (s->failure == RESTIC_FAILURE_FOLDER_DENIED)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "restic does not run as root, and may not use the repository's "
		                 "folder: chown -R %d %.300s",
		                 SANDBOX_USER, s->repository);
	if (!line)
		return mesh_fail(err, MESH_E_RUNTIME, "restic has ended with status %d", status);

	const char *hint = geteuid() == 0 ? sandbox_hint(errors) : "";
	return mesh_fail(err, MESH_E_RUNTIME, "restic: %.400s%s", line, hint);
}

int restic_end(struct restic_stream *s, struct mesh_err *err)
{
	if (s->uncommitted)
		interrupt(s);
	close(s->fd);

	int status = program_wait(s->pid);
	int rc = status ? read_failure(s, status, err) : 0;
	close(s->stderr_fd);
	return rc;
}

/* Appends restic's output to out, or discards it if out is NULL. */
static void read_output(const struct restic_stream *s, struct buf *out)
{
	char piece[65536];

	for (;;) {
		ssize_t n = TEMP_FAILURE_RETRY(read(s->fd, piece, sizeof(piece)));
		if (n <= 0)
			return;
		if (!out)
			continue;
		if (out->len > OUTPUT_MAX)
			return;

		buf_put(out, piece, (size_t)n);
	}
}

static int run_to_end(const struct restic *r, const char *const *args, struct buf *out, enum restic_failure *failure,
                      struct mesh_err *err)
{
	struct restic_stream s = { 0 };

	if (restic_begin(r, args, RESTIC_OUTPUT, &s, err)) {
		*failure = RESTIC_FAILURE_OTHER;
		return err->code;
	}

	read_output(&s, out);
	int rc = restic_end(&s, err);
	*failure = s.failure;
	return rc;
}

int restic_run(const struct restic *r, const char *const *args, struct mesh_err *err)
{
	enum restic_failure failure;

	return run_to_end(r, args, NULL, &failure, err);
}

int restic_create(const struct restic *r, struct mesh_err *err)
{
	static const char *const args[] = { "init", NULL };
	enum restic_failure failure;

	int rc = run_to_end(r, args, NULL, &failure, err);
	if (failure != RESTIC_FAILURE_EXISTS)
		return rc;

	err->code = MESH_E_CONFLICT;
	return err->code;
}

static int list_snapshots(const struct restic *r, struct catalog *out, enum restic_failure *failure,
                          struct mesh_err *err)
{
	static const char *const args[] = { "snapshots", "--no-lock", "--json", "--tag", CATALOG_TAG, NULL };
	CLEAN_BUF struct buf json = { 0 };

	if (run_to_end(r, args, &json, failure, err))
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
	enum restic_failure failure;

	int rc = list_snapshots(r, out, &failure, err);
	if (failure != RESTIC_FAILURE_WRONG_PASSWORD || r->cut_password)
		return rc;

	const char *cut = variable_get(r->env, CUT_PASSWORD);
	if (!cut) {
		if (strchr(variable_get(r->env, PASSWORD) ?: "", '$'))
			add_quotes_hint(err);
		return rc;
	}

	*err = (struct mesh_err){ 0 };
	r->cut_password = cut;
	rc = list_snapshots(r, out, &failure, err);
	if (rc)
		r->cut_password = NULL; /* A new repository must never get the cut password. */
	return rc;
}
