/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/acme/acme.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "control/features/door/helpers/acme/process.h"
#include "control/features/door/helpers/acme/record.h"
#include "control/features/door/helpers/acme/replay.h"

#define USER 65533 /* Debian gives this id to no account, so no other process may look into uacme. */
#define ROOTS_DIR "/etc/ssl/certs"
#define CHAIN "order-cert.pem" /* uacme derives this name from that of the request. */
#define HOOK_FD 3
#define TOKEN_MAX 128
#define TEXT_MAX (128u << 10)

/* uacme calls its hook with: begin|done|failed, type of challenge, name, token, value. Status 0 accepts a challenge. */
static const char hook_script[] = "#!/bin/sh\necho \"$*\" >&3 && read -r status <&3 && exit \"$status\"\n";

struct text {
	char p[TEXT_MAX];
	size_t n;
};

struct order {
	const char *directory, *email;
	const char *type; /* This is the type of the challenge. */
	struct record_setter dns;
	int64_t wait_s; /* The server has asked for this pause when it refused. */
	bool tracing;   /* All that uacme prints is kept, and no challenge is accepted. */
	bool replaying; /* The directory is the one that replay.h serves. */
	char host[256], binding[1024];
	struct text roots, variables;
};

/* ---- files ---- */

/* Returns false, and leaves out empty, if there is no such regular file. */
static bool read_text(int dir, const char *name, struct text *out)
{
	out->n = 0;
	out->p[0] = '\0';
	int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return false;

	struct stat st;
	ssize_t n = -1;
	if (!fstat(fd, &st) && S_ISREG(st.st_mode))
		n = pread(fd, out->p, sizeof(out->p) - 1, 0);
	close(fd);
	if (n < 0)
		return false;

	out->n = (size_t)n;
	out->p[n] = '\0';
	return true;
}

static void write_text(const char *path, const char *p, size_t n, mode_t mode, uid_t owner)
{
	static const char what[] = "write a file";

	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	acme_must(fd >= 0, what);
	acme_must(write(fd, p, n) == (ssize_t)n, what);
	acme_must(!fchown(fd, owner, owner), what);
	acme_must(!close(fd), what);
}

/* Covers the folder with a file system of this process alone, and enters that. Returns an fd of the covered folder. */
static int cover_folder(const char *folder)
{
	static const char what[] = "make a folder for uacme";
	acme_must(!unshare(CLONE_NEWNS) && !mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL), "make a mount namespace");

	int covered = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	acme_must(covered >= 0, what);
	acme_must(!mount("tmpfs", folder, "tmpfs", MS_NOSUID | MS_NODEV, "size=4m,mode=1770"), what);
	acme_must(!chdir(folder), what);
	acme_must(!chown(".", 0, USER), what);

	acme_must(!mkdir("private", 0700), what);
	acme_must(!chown("private", USER, USER), what);
	return covered;
}

/* Reads the daemon's files from the folder, and makes a private working directory as uacme expects it. */
static void prepare(const char *folder, struct order *o)
{
	static struct text t;
	umask(022);
	int given = cover_folder(folder);

	write_text("hook", hook_script, strlen(hook_script), 0500, USER);
	acme_must(read_text(given, ACME_FILE_ACCOUNT, &t), "read the account's key");
	write_text("private/key.pem", t.p, t.n, 0400, USER);
	acme_must(read_text(given, ACME_FILE_REQUEST, &t), "read the request");
	write_text(ACME_FILE_REQUEST, t.p, t.n, 0400, USER);

	if (read_text(given, ACME_FILE_BINDING, &t))
		snprintf(o->binding, sizeof(o->binding), "%s", t.p);
	(void)read_text(given, ACME_FILE_ROOT, &o->roots); /* Without the file, the roots stay empty. */
	(void)read_text(given, ACME_FILE_VARIABLES, &o->variables);

	/* The keys are removed here, because a daemon that is killed could not. The last two may be missing. */
	(void)unlinkat(given, ACME_FILE_ACCOUNT, 0);
	(void)unlinkat(given, ACME_FILE_BINDING, 0);
	(void)unlinkat(given, ACME_FILE_VARIABLES, 0);
	close(given);
}

/* Before version 1.7.5, uacme has no setting for the roots that it trusts. A DNS program keeps those of the machine. */
static void replace_roots(const struct text *roots)
{
	acme_must(!unshare(CLONE_NEWNS) &&
	                  !mount("tmpfs", ROOTS_DIR, "tmpfs", MS_NOSUID | MS_NODEV, "size=1m,mode=0755"),
	          "cover " ROOTS_DIR " (install the package ca-certificates)");
	write_text(ROOTS_DIR "/ca-certificates.crt", roots->p, roots->n, 0444, 0);
}

/* ---- children ---- */

/* libcurl prefers the name in lower case, and knows "*" only as the whole list. */
static void exempt_loopback(void)
{
	const char *others = getenv("no_proxy") ?: getenv("NO_PROXY");
	if (others && !strcmp(others, "*"))
		return;

	char *variable;
	int n = asprintf(&variable, "no_proxy=" REPLAY_HOST ",%s", others ? others : "");
	acme_must(n > 0 && !putenv(variable), "set no_proxy");
}

[[noreturn]] static void exec_uacme(const struct order *o, const char *const *argv, int output, int hook, pid_t parent)
{
	static const char what[] = "redirect uacme";
	acme_must(dup2(output, STDOUT_FILENO) >= 0, what);
	acme_must(dup2(output, STDERR_FILENO) >= 0, what);
	acme_must(dup2(hook, HOOK_FD) >= 0, what);
	acme_must(!fcntl(HOOK_FD, F_SETFD, 0), what);

	if (o->roots.n)
		replace_roots(&o->roots);
	acme_become(USER, parent);
	if (o->replaying)
		exempt_loopback();
	execvp(argv[0], (char *const *)argv);

	/* EACCES also means a folder in PATH that this user may not search. */
	if (errno == ENOENT || errno == EACCES) {
		acme_blame(CAUSE_ACME_NO_CLIENT);
		acme_fail("uacme is not installed on the leader: apt-get install uacme, on every manager");
	}
	acme_fail("cannot start uacme: %s", strerror(errno));
}

static bool is_token(const char *text)
{
	size_t n = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-");
	return n && n <= TOKEN_MAX && !text[n];
}

static bool publish_token(const char *token)
{
	char answer;
	fprintf(stderr, ACME_SAYS_TOKEN "%s\n", token);
	return read(STDIN_FILENO, &answer, 1) >= 0;
}

/* What uacme asks for comes from the ACME server, so only a value for the ordered name is passed on. */
static bool accept_challenge(const struct order *o, char *line)
{
	const char *verb = strsep(&line, " ");
	const char *type = strsep(&line, " ");
	const char *name = strsep(&line, " ");
	const char *token = strsep(&line, " ");
	const char *value = strsep(&line, "\n");
	bool by_dns = *o->dns.name != '\0';

	if (o->tracing || !value)
		return false;
	if (strcmp(type, o->type) || strcmp(name, o->host))
		return false;
	if (!is_token(by_dns ? value : token))
		return false;

	bool begins = !strcmp(verb, "begin");
	if (!by_dns)
		return begins ? publish_token(token) : true;
	if (!begins)
		return record_remove(&o->dns, name, value);
	record_set(&o->dns, name, value);
	return true;
}

/* Returns when uacme has ended. */
static void serve_hook(const struct order *o, int fd)
{
	char line[1024];
	ssize_t n;
	while ((n = read(fd, line, sizeof(line) - 1)) > 0) {
		line[n] = '\0';
		bool done = accept_challenge(o, line);
		(void)send(fd, done ? "0\n" : "1\n", 2, MSG_NOSIGNAL); /* uacme may have ended. */
	}
	close(fd);
}

/* Reads what uacme has printed, and closes the file. Its traces are left out unless o->tracing is set. */
static void take_messages(struct order *o, int fd, struct text *out)
{
	FILE *all = fdopen(fd, "r");
	acme_must(all && !fseek(all, 0, SEEK_SET), "read the output of uacme");

	struct trace_filter filter = { 0 };
	char *line = NULL;
	size_t size = 0;
	ssize_t n;
	out->n = 0;
	while ((n = getline(&line, &size, all)) > 0) {
		bool is_message = trace_filter_line(&filter, line, time(NULL));
		bool fits = out->n + (size_t)n < sizeof(out->p);
		if (fits && (is_message || o->tracing)) {
			memcpy(out->p + out->n, line, (size_t)n);
			out->n += (size_t)n;
		}
	}
	out->p[out->n] = '\0';
	o->wait_s = filter.wait_s;

	free(line);
	fclose(all);
}

static bool run_with_hook(struct order *o, const char *const *argv, struct text *output)
{
	int hook[2];
	int fd = memfd_create("uacme", MFD_CLOEXEC);
	acme_must(fd >= 0 && !socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, hook), "make a pipe");

	pid_t parent = getpid();
	pid_t pid = fork();
	acme_must(pid >= 0, "start uacme");
	if (!pid)
		exec_uacme(o, argv, fd, hook[1], parent);
	close(hook[1]);

	serve_hook(o, hook[0]);
	int status = acme_wait_for(pid);
	take_messages(o, fd, output);
	return status == 0;
}

/* Runs a command of uacme, and returns whether it has succeeded. An empty argument is left out. */
static bool uacme(struct order *o, const char *command, const char *argument, struct text *output)
{
	const char *argv[20] = { "uacme",  "--acme-url", o->directory,     "--confdir", ".",
		                 "--hook", "./hook",     "--never-create", "--yes" };
	size_t n = 0;
	while (argv[n])
		n++;

	if (*o->binding && !strcmp(command, "new")) {
		argv[n++] = "--eab";
		argv[n++] = o->binding;
	}
	argv[n++] = "-vvv"; /* Only the trace has the headers of an answer. */
	argv[n++] = "--";
	argv[n++] = command;
	if (*argument)
		argv[n] = argument;

	return run_with_hook(o, argv, output);
}

/* Returns true if another command would fail in the same way, after several attempts, or if the server wants a pause. */
static bool cannot_begin(const struct order *o, const struct text *output)
{
	return o->wait_s || strstr(output->p, "failed to fetch directory") || strstr(output->p, ACME_PROGRAM ": ");
}

/* "update" fails if there is no account yet. "new" fails if another order has made it meanwhile. */
static bool ensure_account(struct order *o, struct text *output)
{
	if (uacme(o, "update", o->email, output))
		return true;
	if (cannot_begin(o, output))
		return false;
	return uacme(o, "new", o->email, output);
}

/* Finishes the order whose trace is in output (replay.h). */
static bool issue_by_replay(struct order *o, struct text *output)
{
	static struct trace trace;
	static char url[REPLAY_URL_MAX];
	if (!trace_read(output->p, o->type, &trace))
		acme_fail("the server offers no challenge %s for %s", o->type, o->host);

	pid_t server = replay_start(&trace, o->host, o->type, USER, url);
	o->tracing = false;
	o->replaying = true;
	o->directory = url;
	bool issued = uacme(o, "issue", ACME_FILE_REQUEST, output);

	kill(server, SIGKILL);
	acme_wait_for(server);
	return issued;
}

static bool issue(struct order *o, struct text *output)
{
	if (uacme(o, "issue", ACME_FILE_REQUEST, output))
		return true;
	if (!strstr(output->p, "failed to parse challenge") && !strstr(output->p, "failed to validate token"))
		return false;

	/* uacme has given up at a challenge that it cannot read. A second run records the server's answers. */
	o->tracing = true;
	if (uacme(o, "issue", ACME_FILE_REQUEST, output))
		return true;
	if (o->wait_s || !strstr(output->p, "retrieving authorization"))
		return false;

	return issue_by_replay(o, output);
}

/* ---- the program ---- */

enum argument { ARG_FOLDER = 1, ARG_NAME, ARG_DIRECTORY, ARG_EMAIL, ARG_DNS, ARG_SECONDS, ARG_END };

static void parse_arguments(int argc, char **argv, struct order *o)
{
	if (argc <= ARG_DNS || argc > ARG_END)
		acme_fail("usage: " ACME_PROGRAM " FOLDER NAME DIRECTORY EMAIL DNS [SECONDS]");

	o->directory = argv[ARG_DIRECTORY];
	o->email = argv[ARG_EMAIL];
	o->dns = (struct record_setter){ .name = argv[ARG_DNS], .variables = o->variables.p };
	if (argc > ARG_SECONDS)
		o->dns.wait_s = (unsigned)strtoul(argv[ARG_SECONDS], NULL, 10);
	o->type = *o->dns.name ? "dns-01" : "http-01";

	const char *host = argv[ARG_NAME];
	if (!strncmp(host, "*.", strlen("*.")))
		host += strlen("*.");
	snprintf(o->host, sizeof(o->host), "%s", host);
}

int acme_main(int argc, char **argv)
{
	static struct text account_output, output;
	static struct order o;
	parse_arguments(argc, argv, &o);
	acme_end_with(getppid());
	prepare(argv[ARG_FOLDER], &o);

	bool has_account = ensure_account(&o, &account_output);
	bool worth_trying = has_account || !cannot_begin(&o, &account_output);
	if (!worth_trying || !issue(&o, &output)) {
		if (o.wait_s)
			fprintf(stderr, ACME_SAYS_WAIT "%lld\n", (long long)o.wait_s);
		fprintf(stderr, "%s%s", has_account ? "" : account_output.p, output.p);
		return 1;
	}

	acme_must(read_text(AT_FDCWD, CHAIN, &output), "read the certificate");
	if (fwrite(output.p, 1, output.n, stdout) != output.n || fflush(stdout))
		return 1;
	return 0;
}
