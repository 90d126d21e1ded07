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

#define USER 65533 /* Debian gives this id to no account, so no other process may look into uacme */
#define ROOTS_DIR "/etc/ssl/certs"
#define CHAIN "order-cert.pem" /* uacme derives this name from that of the request */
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
	const char *type; /* of the challenge */
	struct record_setter dns;
	int64_t wait_s; /* that the server has asked for when it refused */
	bool traces;    /* all that uacme prints is kept, and it gets no challenge accepted */
	bool replays;   /* the directory is that of replay.h */
	char host[256], binding[1024];
	struct text roots, variables;
};

/* ---- files ---- */

/* Reads a regular file from its start, and closes it. False: there is none. */
static bool take_text(int fd, struct text *out)
{
	struct stat st;
	ssize_t n = fd >= 0 && !fstat(fd, &st) && S_ISREG(st.st_mode) ? pread(fd, out->p, sizeof(out->p) - 1, 0) : -1;
	if (fd >= 0)
		close(fd);
	out->n = n > 0 ? (size_t)n : 0;
	out->p[out->n] = '\0';
	return n >= 0;
}

static bool read_text(int dir, const char *name, struct text *out)
{
	return take_text(openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC), out);
}

static void write_text(const char *path, const char *p, size_t n, mode_t mode, uid_t owner)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	acme_must(fd >= 0 && write(fd, p, n) == (ssize_t)n && !fchown(fd, owner, owner) && !close(fd), "write a file");
}

/* Covers the folder with a file system of this process alone, and fills that as uacme expects it. */
static void prepare(const char *folder, struct order *o)
{
	static struct text t;
	umask(022);
	acme_must(!unshare(CLONE_NEWNS) && !mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL), "make a mount namespace");
	int given = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	acme_must(given >= 0 && !mount("tmpfs", folder, "tmpfs", MS_NOSUID | MS_NODEV, "size=4m,mode=1770") &&
	                  !chdir(folder) && !chown(".", 0, USER) && !mkdir("private", 0700) &&
	                  !chown("private", USER, USER),
	          "make a folder for uacme");
	write_text("hook", hook_script, strlen(hook_script), 0500, USER);
	acme_must(read_text(given, ACME_FILE_ACCOUNT, &t), "read the account's key");
	write_text("private/key.pem", t.p, t.n, 0400, USER);
	acme_must(read_text(given, ACME_FILE_REQUEST, &t), "read the request");
	write_text(ACME_FILE_REQUEST, t.p, t.n, 0400, USER);
	if (read_text(given, ACME_FILE_BINDING, &t))
		snprintf(o->binding, sizeof(o->binding), "%s", t.p);
	(void)read_text(given, ACME_FILE_ROOT, &o->roots); /* without the file they are empty */
	(void)read_text(given, ACME_FILE_VARIABLES, &o->variables);
	/* A daemon that is killed cannot remove the keys. The last two may be missing. */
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
	const char *others = getenv("no_proxy") ? getenv("no_proxy") : getenv("NO_PROXY");
	char *variable;
	if (!others || strcmp(others, "*"))
		acme_must(asprintf(&variable, "no_proxy=" REPLAY_HOST ",%s", others ? others : "") > 0 &&
		                  !putenv(variable),
		          "set no_proxy");
}

static _Noreturn void exec_uacme(const struct order *o, const char *const *argv, int words, int hook, pid_t parent)
{
	acme_must(dup2(words, STDOUT_FILENO) >= 0 && dup2(words, STDERR_FILENO) >= 0 && dup2(hook, HOOK_FD) >= 0 &&
	                  !fcntl(HOOK_FD, F_SETFD, 0),
	          "redirect uacme");
	if (o->roots.n)
		replace_roots(&o->roots);
	acme_become(USER, parent);
	if (o->replays)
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
	const char *verb = strsep(&line, " "), *type = strsep(&line, " "), *name = strsep(&line, " ");
	const char *token = strsep(&line, " "), *value = strsep(&line, "\n");
	if (o->traces || !value || strcmp(type, o->type) || strcmp(name, o->host) ||
	    !is_token(*o->dns.name ? value : token))
		return false;
	bool begins = !strcmp(verb, "begin");
	if (!*o->dns.name)
		return !begins || publish_token(token);
	if (!begins)
		return record_remove(&o->dns, name, value);
	record_set(&o->dns, name, value);
	return true;
}

/* Returns when uacme has ended. */
static void serve_hook(const struct order *o, int fd)
{
	char line[1024];
	for (ssize_t n; (n = read(fd, line, sizeof(line) - 1)) > 0;) {
		line[n] = '\0';
		bool done = accept_challenge(o, line);
		(void)send(fd, done ? "0\n" : "1\n", 2, MSG_NOSIGNAL); /* uacme may have ended */
	}
	close(fd);
}

/* Reads what uacme has printed, without its traces, and closes the file. */
static void take_messages(struct order *o, int fd, struct text *out)
{
	struct trace_filter filter = { 0 };
	FILE *all = fdopen(fd, "r");
	char *line = NULL;
	size_t size = 0;
	acme_must(all && !fseek(all, 0, SEEK_SET), "read the output of uacme");
	out->n = 0;
	for (ssize_t n; (n = getline(&line, &size, all)) > 0;)
		if ((trace_filter_line(&filter, line, time(NULL)) || o->traces) &&
		    out->n + (size_t)n < sizeof(out->p)) {
			memcpy(out->p + out->n, line, (size_t)n);
			out->n += (size_t)n;
		}
	out->p[out->n] = '\0';
	o->wait_s = filter.wait_s;
	free(line);
	fclose(all);
}

/* argument may be empty. Returns whether the command has succeeded. */
static bool uacme(struct order *o, const char *command, const char *argument, struct text *words)
{
	const char *argv[20] = { "uacme",  "--acme-url", o->directory,     "--confdir", ".",
		                 "--hook", "./hook",     "--never-create", "--yes" };
	size_t n = 0;
	int pair[2], fd = memfd_create("uacme", MFD_CLOEXEC);
	while (argv[n])
		n++;
	if (*o->binding && !strcmp(command, "new")) {
		argv[n++] = "--eab";
		argv[n++] = o->binding;
	}
	argv[n++] = "-vvv"; /* only the trace has the headers of an answer */
	argv[n++] = "--";
	argv[n++] = command;
	argv[n] = *argument ? argument : NULL;
	acme_must(fd >= 0 && !socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), "make a pipe");
	pid_t self = getpid(), pid = fork();
	acme_must(pid >= 0, "start uacme");
	if (!pid)
		exec_uacme(o, argv, fd, pair[1], self);
	close(pair[1]);
	serve_hook(o, pair[0]);
	int status = acme_wait_for(pid);
	take_messages(o, fd, words);
	return !status;
}

/* Another command would fail in the same way, and only after several attempts. Or the server has asked for a pause. */
static bool cannot_begin(const struct order *o, const struct text *words)
{
	return o->wait_s || strstr(words->p, "failed to fetch directory") || strstr(words->p, ACME_PROGRAM ": ");
}

static bool issue(struct order *o, struct text *words)
{
	static struct trace trace;
	static char url[REPLAY_URL_MAX];
	if (uacme(o, "issue", ACME_FILE_REQUEST, words))
		return true;
	if (!strstr(words->p, "failed to parse challenge") && !strstr(words->p, "failed to validate token"))
		return false;
	o->traces = true;
	if (uacme(o, "issue", ACME_FILE_REQUEST, words))
		return true;
	if (o->wait_s || !strstr(words->p, "retrieving authorization"))
		return false;
	if (!trace_read(words->p, o->type, &trace))
		acme_fail("the server offers no challenge %s for %s", o->type, o->host);
	pid_t server = replay_start(&trace, o->host, o->type, USER, url);
	o->traces = false;
	o->replays = true;
	o->directory = url;
	bool issued = uacme(o, "issue", ACME_FILE_REQUEST, words);
	kill(server, SIGKILL);
	acme_wait_for(server);
	return issued;
}

int acme_main(int argc, char **argv)
{
	static struct text account, words;
	static struct order o;
	if (argc != 6 && argc != 7)
		acme_fail("usage: " ACME_PROGRAM " FOLDER NAME DIRECTORY EMAIL DNS [SECONDS]");
	o.directory = argv[3];
	o.email = argv[4];
	o.dns = (struct record_setter){ argv[5], o.variables.p, argc > 6 ? (unsigned)strtoul(argv[6], NULL, 10) : 0 };
	o.type = *o.dns.name ? "dns-01" : "http-01";
	snprintf(o.host, sizeof(o.host), "%s", strncmp(argv[2], "*.", 2) ? argv[2] : argv[2] + 2);
	acme_end_with(getppid());
	prepare(argv[1], &o);
	/* "update" fails if there is no account yet. "new" fails if another order has made it meanwhile. */
	bool known = uacme(&o, "update", o.email, &account) ||
	             (!cannot_begin(&o, &account) && uacme(&o, "new", o.email, &account));
	if ((known || !cannot_begin(&o, &account)) && issue(&o, &words)) {
		acme_must(read_text(AT_FDCWD, CHAIN, &words), "read the certificate");
		return fwrite(words.p, 1, words.n, stdout) != words.n || fflush(stdout);
	}
	if (o.wait_s)
		fprintf(stderr, ACME_SAYS_WAIT "%lld\n", (long long)o.wait_s);
	fprintf(stderr, "%s%s", known ? "" : account.p, words.p);
	return 1;
}
