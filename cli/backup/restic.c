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

#include "base/os/clock.h"
#include "base/os/sandbox_root.h"
#include "base/text/base64.h"
#include "base/text/credentials.h"
#include "base/text/repository.h"
#include "cli/core/program.h"
#include "cli/core/show.h"
#include "cli/stack/checkout/sandbox.h"

#define ENV_MAX (64u << 10)
#define OUR_END 3 /* restic inherits our end of its input under this descriptor. */
#define INTERRUPT_S 5
#define OUTPUT_MAX (256u << 20)
#define ERRORS_MAX 8192    /* While restic runs, so many bytes are read from the end of its standard error. */
#define MOUNT_POINT "/sys" /* Every machine has this folder, and the sandbox needs nothing below it. */
/* restic takes a lock of its own host name for stale if it sees no such process, and the sandbox sees none. */
#define HOSTNAME "meshd"
#define PASSWORD "RESTIC_PASSWORD"
/* This variable has the password that version 0.3.0 has read from the same file, if that differs. */
#define CUT_PASSWORD "MESH_CUT_PASSWORD"
#define PASSWORD_MIN 10
#define CONTENTS "MESH_FILE_" /* With the name of a variable that names a file, it has the file in base64. */
#define FILE_MAX (32u << 10)
#define SILENT_NS (10 * NS_PER_SEC) /* A restic that takes no input for this long waits for the repository. */

/* restic, rclone and their libraries read the files that these variables name. */
static const char *const file_variables[] = {
	"AWS_CONFIG_FILE",
	"AWS_SHARED_CREDENTIALS_FILE",
	"GOOGLE_APPLICATION_CREDENTIALS",
	"RCLONE_CA_CERT",
	"RCLONE_CLIENT_CERT",
	"RCLONE_CLIENT_KEY",
	"RCLONE_CONFIG",
	"RESTIC_CACERT",
	"RESTIC_TLS_CLIENT_CERT",
	"SSL_CERT_FILE",
};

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

/* A manager lacks the file, and the sandbox would not show it. A path that cannot be read here may be one below /usr there. */
static void add_files(struct str_map *variables)
{
	for (size_t i = 0; i < ARRAY_SIZE(file_variables); i++) {
		const char *path = smap_get(variables, file_variables[i]);
		struct mesh_err err = { 0 };
		struct bytes file = { 0 };
		if (streq(path, "") || streq(path, "-"))
			continue;

		if (read_input(path, FILE_MAX, &file, &err)) {
			if (!starts_with(path, "/usr/") && !starts_with(path, "/etc/ssl/"))
				fprintf(stderr, "WARNING: restic will not find the file of %s: %s.\n",
				        file_variables[i], err.msg);
			continue;
		}

		CLEAN_FREE char *name = xasprintf(CONTENTS "%s", file_variables[i]);
		CLEAN_FREE char *coded = base64_dup(file.p, file.n, false);
		smap_set(variables, name, coded);
		free(file.p);
	}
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

	add_files(&c.variables);
	*out = json_array();
	LIST_EACH(&c.variables, const struct str_pair, v)
		if (json_array_append_new(*out, json_sprintf("%s=%s", v->key, v->value)))
			return mesh_fail(err, MESH_E_INVALID, "%s is not UTF-8: save it in that encoding", path);
	return 0;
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
	bool confined, has_cache;
};

/* Returns the contents of the file that a variable names, in base64, or NULL. */
static const char *file_of(const struct restic *r, const char *variable)
{
	CLEAN_FREE char *name = xasprintf(CONTENTS "%s", variable);

	return variable_get(r->env, name);
}

/* In the sandbox, each file is in the home directory, under the name of its variable. */
static bool set_file_variables(const struct call *call)
{
	for (size_t i = 0; call->confined && i < ARRAY_SIZE(file_variables); i++) {
		CLEAN_FREE char *path = xasprintf("/" SANDBOX_HOME "/%s", file_variables[i]);
		if (file_of(call->r, file_variables[i]) && setenv(file_variables[i], path, 1))
			return false;
	}
	return true;
}

/* Every user can read a program's arguments, so the repository is passed in a variable too. */
static bool set_variables(const struct call *call)
{
	EACH(one, call->r->env)
		if (putenv(xstrdup(json_string_value(one))))
			return false;
	if (!set_file_variables(call))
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

	if (!set_variables(call))
		return 1;

	vec_push(&argv, "restic");
	if (call->has_cache) {
		vec_push(&argv, "--cache-dir=" SANDBOX_CACHE);
		vec_push(&argv, "--cleanup-cache");
	} else {
		vec_push(&argv, "--no-cache");
	}

	/* Version 0.14 knows these two only as flags. */
	static const char *const flags[][2] = { { "RESTIC_CACERT", "--cacert" },
		                                { "RESTIC_TLS_CLIENT_CERT", "--tls-client-cert" } };
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
		const char *path = getenv(flags[i][0]);
		if (streq(path, ""))
			continue;
		vec_push(&argv, flags[i][1]);
		vec_push(&argv, path);
	}
	if (!call->r->writes)
		vec_push(&argv, "--no-lock");
	for (const char *const *word = call->args; *word; word++)
		vec_push(&argv, *word);
	vec_push(&argv, NULL);

	const struct program restic = { .argv = argv.data, .reset_signal = SIGINT };
	pid_t pid = program_start(&restic, NULL);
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

static int put_files(const struct restic *r, const struct sandbox *s, struct mesh_err *err)
{
	for (size_t i = 0; i < ARRAY_SIZE(file_variables); i++) {
		CLEAN_BUF struct buf text = { 0 };
		if (!file_of(r, file_variables[i]))
			continue;

		base64_decode_lenient(file_of(r, file_variables[i]), &text);
		if (sandbox_put(s, file_variables[i], buf_str(&text), err))
			return err->code;
	}
	return 0;
}

/* Returns the cache of the sandbox's user, or NULL. restic also works without one. The caller frees the path. */
static char *make_cache(const struct call *call, const struct sandbox *s)
{
	/* A check must read the repository itself, and a folder is as fast as a cache. */
	if (!call->r->cache || streq(call->args[0], "check") || s->shared)
		return NULL;

	CLEAN_FREE char *path = xasprintf("%s/%u", call->r->cache, s->user);
	if ((mkdir(call->r->cache, 0700) && errno != EEXIST) || (mkdir(path, 0700) && errno != EEXIST))
		return NULL;
	return lchown(path, s->user, s->group) ? NULL : TAKE(path);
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

	if (put_files(call.r, &s, err))
		return err->code;

	s.shared = folder;
	CLEAN_FREE char *cache = make_cache(&call, &s);
	s.cache = cache;
	call.has_cache = cache != NULL;
	call.confined = true;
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

/* restic removes its lock after SIGINT. The alarm ends this process, and with it the sandbox. */
static void on_parent_gone(int)
{
	(void)kill(0, SIGINT);
	alarm(INTERRUPT_S);
}

static int run_child(const void *arg)
{
	const struct child *child = arg;
	const struct call *call = &child->call;

	if (!set_descriptors(child))
		return 1;

	/* A restic that may hold a lock has a process group of its own, in which all other processes ignore SIGINT. */
	bool locks = call->r->writes;
	if (locks &&
	    (signal(SIGINT, SIG_IGN) == SIG_ERR || signal(SIGTERM, on_parent_gone) == SIG_ERR || setpgid(0, 0)))
		return 1;
	if (prctl(PR_SET_PDEATHSIG, locks ? SIGTERM : SIGKILL) || getppid() != child->parent)
		return 1;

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
		.is_input = direction == RESTIC_INPUT,
		.uncommitted = direction == RESTIC_INPUT,
		.watches_silence = !streq(args[0], "check") && !streq(args[0], "prune"),
		.restic = r,
	};
	return 0;
}

static off_t errors_size(const struct restic_stream *s)
{
	struct stat st;

	return fstat(s->stderr_fd, &st) ? 0 : st.st_size;
}

/* Returns restic's standard error between two offsets. The caller frees it. */
static char *read_errors(const struct restic_stream *s, off_t from, off_t to)
{
	char *errors = xcalloc((size_t)(to - from) + 1, 1);

	(void)!pread(s->stderr_fd, errors, (size_t)(to - from), from); /* After an error the text is empty. */
	return errors;
}

/*
 * Returns a line of restic without credentials, or NULL for NULL. Each text of restic passes here before it is shown,
 * because all users of the cluster and its webhooks get it. The caller frees it.
 */
static char *mask(const struct restic *r, const char *line)
{
	CLEAN_STRS struct str_list secrets = { 0 };
	if (!line)
		return NULL;

	repository_add_secrets(r->repository, &secrets);
	EACH(one, r->env)
		repository_add_variables(json_string_value(one), &secrets);
	for (size_t i = 0; i < ARRAY_SIZE(file_variables); i++) {
		CLEAN_BUF struct buf file = { 0 };
		base64_decode_lenient(file_of(r, file_variables[i]) ?: "", &file);
		repository_add_variables(buf_str(&file), &secrets);
	}
	return repository_mask(line, &secrets);
}

static void report_waiting(struct restic_stream *s, const char *errors, bool is_silent)
{
	CLEAN_FREE char *retried = failure_retried(errors);
	CLEAN_FREE char *reason = mask(s->restic, retried);
	if (!reason && is_silent)
		reason = xstrdup("restic has not been able to go on for some seconds");
	if (!reason || streq(reason, s->waits_for))
		return;

	str_set(&s->waits_for, reason);
	s->restic->on_waiting(reason);
}

/*
 * A check or a prune may work for long without a word, so silence counts only where watches_silence is set.
 * For each file that the repository refuses, restic would try again for up to 15 minutes, so it is interrupted.
 */
static void await(struct restic_stream *s, short events)
{
	struct pollfd ready = { .fd = s->fd, .events = events };
	int64_t since = clock_mono_ns();

	while (!TEMP_FAILURE_RETRY(poll(&ready, 1, 1000))) {
		off_t size = errors_size(s);
		CLEAN_FREE char *errors = read_errors(s, size > ERRORS_MAX ? size - ERRORS_MAX : 0, size);
		bool is_silent = s->watches_silence && clock_mono_ns() - since > SILENT_NS;

		if (s->restic->writes && !s->given_up && failure_is_lasting(errors)) {
			s->given_up = true;
			(void)kill(-s->pid, SIGINT); /* restic may have ended already. */
		} else if (s->restic->on_waiting && !s->given_up && (is_silent || size != s->errors_seen)) {
			report_waiting(s, errors, is_silent);
		}
		s->errors_seen = size;
		if (s->given_up && s->uncommitted)
			return;
	}

	if (s->waits_for) {
		free(TAKE(s->waits_for));
		s->restic->on_waiting("");
	}
}

bool restic_write(struct restic_stream *s, const void *p, size_t n)
{
	for (size_t done = 0; done < n;) {
		if (s->given_up)
			return false;

		ssize_t sent = send(s->fd, (const char *)p + done, n - done, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (sent >= 0)
			done += (size_t)sent;
		else if (errno == EAGAIN || errno == EINTR)
			await(s, POLLOUT);
		else
			return false;
	}
	return true;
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

/* Sets s->failure and err from the standard error of a restic that has failed. */
static int read_failure(struct restic_stream *s, int status, struct mesh_err *err)
{
	CLEAN_FREE char *errors = read_errors(s, 0, errors_size(s));
	CLEAN_FREE char *sentence = s->given_up ? failure_retried(errors) : failure_sentence(errors);
	CLEAN_FREE char *line = mask(s->restic, sentence);
	s->failure = failure_kind(errors, sentence);
	s->may_be_full = failure_may_be_full(errors);

	if (s->failure == RESTIC_FAILURE_LOCKED)
		return mesh_fail(err, MESH_E_IN_USE,
		                 "another restic has locked the repository, or was killed within "
		                 "the last 30 minutes");
	if (s->failure == RESTIC_FAILURE_FOLDER_DENIED)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "restic does not run as root, and may not use the repository's "
		                 "folder: chown -R %d %.300s",
		                 SANDBOX_USER, s->restic->repository);
	if (!line)
		return mesh_fail(err, MESH_E_RUNTIME, "restic has ended with status %d", status);
	if (s->failure == RESTIC_FAILURE_FULL)
		return mesh_fail(err, MESH_E_EXHAUSTED,
		                 "the repository is full: give it room, or lower --keep. restic: %.300s", line);
	if (s->failure == RESTIC_FAILURE_DAMAGED)
		return mesh_fail(err, MESH_E_CORRUPT, "restic: %.400s", line);

	const char *hint = geteuid() == 0 ? sandbox_hint(errors) : "";
	return mesh_fail(err, MESH_E_RUNTIME, "restic: %.400s%s", line, hint);
}

int restic_end(struct restic_stream *s, struct mesh_err *err)
{
	if (s->uncommitted)
		interrupt(s);
	else if (s->is_input)
		await(s, POLLRDHUP);
	close(s->fd);
	free(TAKE(s->waits_for));

	int status = program_wait(s->pid);
	int rc = status ? read_failure(s, status, err) : 0;
	close(s->stderr_fd);
	return rc;
}

/* Appends restic's output to out, or discards it if out is NULL. */
static void read_output(struct restic_stream *s, struct buf *out)
{
	char piece[65536];

	for (;;) {
		await(s, POLLIN);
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
