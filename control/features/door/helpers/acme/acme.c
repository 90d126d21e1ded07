/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/acme/acme.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define USER 65533 /* Debian gives this id to no account, so no other process may look into uacme */
#define ROOTS_DIR "/etc/ssl/certs"
#define CHAIN "order-cert.pem" /* uacme derives this name from that of the request */
#define HOOK_FD 3
#define TEXT_MAX (128u << 10)

/* uacme calls its hook with: begin|done|failed, type of challenge, name, token, value. Status 0 accepts a challenge. */
static const char http_hook[] = "#!/bin/sh\ntest \"$2\" = http-01\n";
static const char dns_hook[] = "#!/bin/sh\ntest \"$2\" = dns-01 || exit 1\n"
			       "echo \"$1 $3 $5\" >&3 && read -r status <&3 && exit \"$status\"\n";

struct text {
	char p[TEXT_MAX];
	size_t n;
};
struct order {
	const char *directory, *email, *dns_program;
	char host[256], binding[1024];
	struct text roots;
};

static _Noreturn __attribute__((format(printf, 1, 2))) void fail(const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	fputs(ACME_PROGRAM ": ", stderr);
	vfprintf(stderr, fmt, ap);
	fputc('\n', stderr);
	va_end(ap);
	_exit(1);
}

static void must(bool done, const char *what)
{
	if (!done)
		fail("cannot %s: %s", what, strerror(errno));
}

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
	must(fd >= 0 && write(fd, p, n) == (ssize_t)n && !fchown(fd, owner, owner) && !close(fd), "write a file");
}

/* Covers the folder with a file system of this process alone, and fills that as uacme expects it. */
static void prepare(const char *folder, struct order *o)
{
	static struct text t;
	const char *hook = *o->dns_program ? dns_hook : http_hook;
	umask(022);
	must(!unshare(CLONE_NEWNS) && !mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL), "make a mount namespace");
	int given = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	must(given >= 0 && !mount("tmpfs", folder, "tmpfs", MS_NOSUID | MS_NODEV, "size=4m,mode=0700") &&
	             !chdir(folder) && !chown(".", USER, USER) && !mkdir("private", 0700) &&
	             !chown("private", USER, USER),
	     "make a folder for uacme");
	write_text("hook", hook, strlen(hook), 0500, USER);
	must(read_text(given, ACME_FILE_ACCOUNT, &t), "read the account's key");
	write_text("private/key.pem", t.p, t.n, 0400, USER);
	must(read_text(given, ACME_FILE_REQUEST, &t), "read the request");
	write_text(ACME_FILE_REQUEST, t.p, t.n, 0400, USER);
	if (read_text(given, ACME_FILE_BINDING, &t))
		snprintf(o->binding, sizeof(o->binding), "%s", t.p);
	(void)read_text(given, ACME_FILE_ROOT, &o->roots); /* without the file they are empty */
	/* A daemon that is killed cannot remove the keys. The binding may be missing. */
	(void)unlinkat(given, ACME_FILE_ACCOUNT, 0);
	(void)unlinkat(given, ACME_FILE_BINDING, 0);
	close(given);
}

/* Before version 1.7.5, uacme has no setting for the roots that it trusts. A DNS program keeps those of the machine. */
static void replace_roots(const struct text *roots)
{
	must(!unshare(CLONE_NEWNS) && !mount("tmpfs", ROOTS_DIR, "tmpfs", MS_NOSUID | MS_NODEV, "size=1m,mode=0755"),
	     "cover " ROOTS_DIR " (install the package ca-certificates)");
	write_text(ROOTS_DIR "/ca-certificates.crt", roots->p, roots->n, 0444, 0);
}

/* ---- children ---- */

static int wait_for(pid_t pid)
{
	int status;
	while (waitpid(pid, &status, 0) < 0)
		must(errno == EINTR, "wait for a program");
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* A change of the user cancels this, so it comes last. */
static void end_with(pid_t parent)
{
	must(!prctl(PR_SET_PDEATHSIG, SIGKILL), "follow the parent");
	if (getppid() != parent)
		_exit(1);
}

static bool is_for_uacme(const char *variable)
{
	size_t n = strcspn(variable, "="), suffix = strlen("_proxy");
	return !strncmp(variable, "PATH=", strlen("PATH=")) ||
	       (n > suffix && !strncasecmp(variable + n - suffix, "_proxy", suffix));
}

static _Noreturn void exec_uacme(const struct order *o, const char *const *argv, int words, int hook, pid_t parent)
{
	size_t kept = 0;
	must(dup2(words, STDOUT_FILENO) >= 0 && dup2(words, STDERR_FILENO) >= 0 && dup2(hook, HOOK_FD) >= 0 &&
	             !fcntl(HOOK_FD, F_SETFD, 0),
	     "redirect uacme");
	if (o->roots.n)
		replace_roots(&o->roots);
	must(!setgroups(0, NULL) && !setresgid(USER, USER, USER) && !setresuid(USER, USER, USER) &&
	             !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0),
	     "give up privileges");
	end_with(parent);
	for (size_t i = 0; environ[i]; i++)
		if (is_for_uacme(environ[i]))
			environ[kept++] = environ[i];
	environ[kept] = NULL;
	execvp(argv[0], (char *const *)argv);
	/* EACCES also means a folder in PATH that this user may not search. */
	if (errno == ENOENT || errno == EACCES)
		fail("uacme is not installed on the leader: apt-get install uacme, on every manager");
	fail("cannot start uacme: %s", strerror(errno));
}

/* What uacme asks for comes from the ACME server, so only a value for the ordered name is passed on. */
static int call_dns_program(const struct order *o, char *line)
{
	const char *verb = strsep(&line, " "), *name = strsep(&line, " "), *value = strsep(&line, "\n");
	char record[sizeof(o->host) + 32];
	if (!value || strcmp(name, o->host) || !*value ||
	    value[strspn(value, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-")])
		return 1;
	snprintf(record, sizeof(record), "_acme-challenge.%s.", name);
	bool begins = !strcmp(verb, "begin");
	pid_t self = getpid(), pid = fork();
	must(pid >= 0, "start a program");
	if (!pid) {
		must(!chdir("/") && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0, "redirect a program");
		end_with(self);
		execl(o->dns_program, o->dns_program, begins ? "present" : "cleanup", record, value, (char *)NULL);
		fail("cannot start %s: %s", o->dns_program, strerror(errno));
	}
	int status = wait_for(pid);
	if (status && begins)
		fail("%s present %s has ended with status %d", o->dns_program, record, status);
	return status != 0;
}

/* Returns when uacme has ended. */
static void serve_hook(const struct order *o, int fd)
{
	char line[1024];
	for (ssize_t n; (n = read(fd, line, sizeof(line) - 1)) > 0;) {
		line[n] = '\0';
		bool done = *o->dns_program && !call_dns_program(o, line);
		(void)send(fd, done ? "0\n" : "1\n", 2, MSG_NOSIGNAL); /* uacme may have ended */
	}
	close(fd);
}

/* argument may be empty. Returns whether the command has succeeded. */
static bool uacme(const struct order *o, const char *command, const char *argument, struct text *words)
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
	argv[n++] = "--";
	argv[n++] = command;
	argv[n] = *argument ? argument : NULL;
	must(fd >= 0 && !socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), "make a pipe");
	pid_t self = getpid(), pid = fork();
	must(pid >= 0, "start uacme");
	if (!pid)
		exec_uacme(o, argv, fd, pair[1], self);
	close(pair[1]);
	serve_hook(o, pair[0]);
	int status = wait_for(pid);
	(void)take_text(fd, words); /* without words it is empty */
	return !status;
}

/* Another command would fail in the same way, and only after several attempts. */
static bool cannot_begin(const struct text *words)
{
	return strstr(words->p, "failed to fetch directory") || strstr(words->p, ACME_PROGRAM ": ");
}

int acme_main(int argc, char **argv)
{
	static struct text account, words;
	static struct order o;
	if (argc != 6)
		fail("usage: " ACME_PROGRAM " FOLDER NAME DIRECTORY EMAIL DNS_PROGRAM");
	o.directory = argv[3];
	o.email = argv[4];
	o.dns_program = argv[5];
	snprintf(o.host, sizeof(o.host), "%s", strncmp(argv[2], "*.", 2) ? argv[2] : argv[2] + 2);
	end_with(getppid());
	prepare(argv[1], &o);
	/* "update" fails if there is no account yet. "new" fails if another order has made it meanwhile. */
	bool known = uacme(&o, "update", o.email, &account) ||
	             (!cannot_begin(&account) && uacme(&o, "new", o.email, &account));
	if ((known || !cannot_begin(&account)) && uacme(&o, "issue", ACME_FILE_REQUEST, &words)) {
		must(read_text(AT_FDCWD, CHAIN, &words), "read the certificate");
		return fwrite(words.p, 1, words.n, stdout) != words.n || fflush(stdout);
	}
	fprintf(stderr, "%s%s", known ? "" : account.p, words.p);
	return 1;
}
