/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/program.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "base/os/io.h"
#include "base/os/spawn.h"
#include "base/core/mem.h"

#define OUTPUT_MAX_BYTES (4u << 20)

/* A source is copied first if it has a number that the program is to get. */
static int install_fds(const struct program *p)
{
	int copies[PROGRAM_FDS_MAX] = { 0 };

	for (int i = 0; i < p->n_fds; i++) {
		if (p->fds[i] == PROGRAM_INHERIT)
			continue;
		bool is_null = p->fds[i] == PROGRAM_DEV_NULL;
		int source = is_null ? open("/dev/null", O_RDWR | O_CLOEXEC) : p->fds[i];
		if (source < 0)
			return -errno;
		copies[i] = source < p->n_fds ? fcntl(source, F_DUPFD_CLOEXEC, PROGRAM_FDS_MAX) : source;
		if (copies[i] < 0)
			return -errno;
	}

	for (int i = 0; i < p->n_fds; i++)
		if (p->fds[i] != PROGRAM_INHERIT && dup2(copies[i], i) < 0)
			return -errno;
	return 0;
}

static void close_on_exec_from(int first)
{
	if (!close_range((unsigned)first, ~0U, CLOSE_RANGE_CLOEXEC))
		return;

	/* Linux before 5.11 lacks that flag. */
	int limit = getdtablesize();
	for (int fd = first; fd < limit; fd++)
		(void)fcntl(fd, F_SETFD, FD_CLOEXEC); /* Most of them are not open. */
}

static void set_signals(const struct program *p)
{
	for (int number = 1; number < NSIG; number++)
		if (p->reset_signal == number || p->reset_signal == PROGRAM_ALL_SIGNALS)
			(void)signal(number, SIG_DFL); /* The action of some signals cannot be set. */

	if (p->unblock_signals) {
		sigset_t none;
		sigemptyset(&none);
		sigprocmask(SIG_SETMASK, &none, NULL);
	}
}

int program_exec(const struct program *p, struct mesh_err *err)
{
	const char *file = p->file ?: p->argv[0];

	int rc = install_fds(p);
	if (rc)
		return mesh_fail(err, rc, "%s", file);
	if (p->close_other_fds)
		close_on_exec_from(p->n_fds > STDERR_FILENO ? p->n_fds : STDERR_FILENO + 1);
	if (p->own_session && setsid() < 0)
		return mesh_fail(err, -errno, "%s", file);
	set_signals(p);

	if (p->prepare) {
		rc = p->prepare(p->prepare_arg, err);
		if (rc)
			return rc;
	}

	execvpe(file, (char *const *)p->argv, p->env ? (char *const *)p->env : environ);
	return mesh_fail(err, -errno, "%s", file);
}

pid_t program_fork(int (*fn)(const void *arg), const void *arg)
{
	pid_t pid = fork();

	if (!pid)
		_exit(fn(arg));
	return pid < 0 ? -errno : pid;
}

struct launch {
	const struct program *program;
	int report; /* This pipe gets a struct mesh_err after a failure, and closes when the program runs. */
};

static int exec_or_report(const void *arg)
{
	const struct launch *launch = arg;
	struct mesh_err why = { 0 };
	int report = launch->report;

	if (report < PROGRAM_FDS_MAX)
		report = fcntl(report, F_DUPFD_CLOEXEC, PROGRAM_FDS_MAX);
	why.code = program_exec(launch->program, &why);
	(void)write_all(report, &why, sizeof(why)); /* The exit status tells of the failure too. */
	return 127;
}

pid_t program_start(const struct program *p, struct mesh_err *err)
{
	int ends[2];

	if (pipe2(ends, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");
	CLEAN_CLOSE int report = ends[0];
	pid_t pid = program_fork(exec_or_report, &(struct launch){ p, ends[1] });
	close(ends[1]);
	if (pid < 0)
		return mesh_fail(err, pid, "fork");

	struct mesh_err why;
	if (TEMP_FAILURE_RETRY(read(report, &why, sizeof(why))) != sizeof(why))
		return pid;

	(void)program_wait(pid); /* The report says more than the status. */
	if (err)
		*err = why;
	return why.code;
}

int program_wait(pid_t pid)
{
	return spawn_reap(pid);
}

int program_wait_or(pid_t pid, int fallback)
{
	int status;

	if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0 || !WIFEXITED(status))
		return fallback;
	return WEXITSTATUS(status);
}

bool program_has_ended(pid_t pid)
{
	siginfo_t info = { 0 };

	return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || info.si_pid;
}

int program_input(const struct buf *input, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = memfd_create("input", MFD_CLOEXEC);

	if (fd < 0 || write_all(fd, input->data, input->len) || lseek(fd, 0, SEEK_SET))
		return mesh_fail(err, -errno, "a file in memory");
	return TAKE_FD(fd);
}

static void read_output(int fd, struct buf *out)
{
	while (out->len <= OUTPUT_MAX_BYTES) {
		ssize_t n = TEMP_FAILURE_RETRY(read(fd, buf_reserve(out, 4096), 4096));
		if (n <= 0)
			return;
		out->len += (size_t)n;
	}
}

int program_run(const char *const *argv, const struct buf *input, bool quiet, struct buf *out, struct mesh_err *err)
{
	CLEAN_CLOSE int in = program_input(input, err);
	int errors = quiet ? PROGRAM_DEV_NULL : PROGRAM_INHERIT;
	int ends[2];

	if (in < 0)
		return in;
	if (pipe2(ends, O_CLOEXEC))
		return mesh_fail(err, -errno, "pipe");

	pid_t pid = program_start(&(struct program){ .argv = argv, PROGRAM_FDS(in, ends[1], errors) }, NULL);
	close(ends[1]);
	if (pid > 0)
		read_output(ends[0], out);
	close(ends[0]);
	if (pid < 0)
		return mesh_fail(err, pid, "cannot run %s", argv[0]);

	int status = program_wait(pid);
	if (out->len > OUTPUT_MAX_BYTES)
		return mesh_fail(err, MESH_E_PROTOCOL, "the output of %s is too long", argv[0]);
	return status < 0 ? mesh_fail(err, status, "%s", argv[0]) : status;
}

char *program_own_dir(void)
{
	char *path = realpath("/proc/self/exe", NULL);

	if (path)
		*strrchr(path, '/') = 0;
	return path;
}
