/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/supervisor/door.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/channel.h"
#include "base/os/clock.h"
#include "base/os/confine.h"
#include "base/os/io.h"
#include "control/features/door/helpers/supervisor/child.h"

#define CHECK_MS 2000   /* The program's file and the control socket's name are checked at this interval. */
#define START_MS 120000 /* A new process has this long to answer. */
#define STEADY_MS 10000 /* A process that has run this long is started again at once. */
#define BACKOFF_MIN_MS 100
#define BACKOFF_MAX_MS 5000
#define OLD_MAX 32 /* At most this many old processes finish their requests. Each has a copy of all certificates. */

struct door {
	struct child_setup setup;
	char program[DOOR_MESSAGE_MAX];
	int control, daemon, signals, errors;

	pid_t current;       /* This process serves. It is 0 if none does. */
	unsigned generation; /* This is the generation of the current process. */
	int64_t since;       /* The current process first answered at this time. */

	pid_t starting;         /* This process has not answered yet. It is 0 if none is starting. */
	int ready;              /* This becomes readable when the starting process answers or ends. */
	int64_t start_deadline; /* The starting process is given up at this time. */
	bool load_queued;       /* meshd has asked for a process that is not started yet. */
	bool reply_due;         /* meshd waits for the starting process. */

	int64_t restart_at, backoff_ms, check_at;
	struct stat file, next_file; /* These describe the programs of the current and the starting process. */
	pid_t old[OLD_MAX];          /* The oldest process comes first. */
	size_t n_old;
	struct child_log log;
	char why[CHILD_WHY_MAX]; /* This says why no process runs. */
};

static void hang_up(struct door *d)
{
	if (d->daemon >= 0)
		close(d->daemon);
	d->daemon = -1;
	d->load_queued = d->reply_due = false;
}

/* A meshd that does not read loses its connection, and learns the state from its next one. */
static void notify(struct door *d, const char *word, const char *text)
{
	char message[DOOR_MESSAGE_MAX];
	int n = snprintf(message, sizeof(message), "%s %s", word, text);
	if (d->daemon >= 0 && send(d->daemon, message, (size_t)n, MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
		hang_up(d);
}

static void notify_generation(struct door *d, const char *word)
{
	char number[16];
	snprintf(number, sizeof(number), "%u", d->generation);
	notify(d, word, number);
}

/* ---- HAProxy's processes ---- */

static void read_errors(struct door *d)
{
	char text[4096];
	ssize_t n;
	while ((n = read(d->errors, text, sizeof(text))) > 0)
		child_log_add(&d->log, text, (size_t)n);
}

static void schedule_restart(struct door *d, const char *why)
{
	snprintf(d->why, sizeof(d->why), "%s", why);
	d->restart_at = clock_mono_ms() + d->backoff_ms;
	if (d->backoff_ms)
		d->backoff_ms = MIN(d->backoff_ms * 2, BACKOFF_MAX_MS);
	else
		d->backoff_ms = BACKOFF_MIN_MS;

	notify(d, "down", d->why);
}

static void on_start_failed(struct door *d, const char *why)
{
	if (d->ready >= 0)
		close(d->ready);
	d->ready = -1;
	d->starting = 0;

	if (!d->current)
		schedule_restart(d, why);
	if (d->reply_due)
		notify(d, "refused", why);
	d->reply_due = false;
}

static void start(struct door *d)
{
	read_errors(d);
	d->log = (struct child_log){ 0 };
	d->reply_due = d->load_queued;
	d->load_queued = false;
	d->start_deadline = clock_mono_ms() + START_MS;

	if (stat(d->program, &d->next_file))
		d->next_file = (struct stat){ 0 };
	d->starting = child_start(&d->setup, &d->ready);
	if (d->starting < 0)
		on_start_failed(d, strerror(-d->starting));
}

static void forget_old(struct door *d, size_t i)
{
	d->n_old--;
	memmove(d->old + i, d->old + i + 1, (d->n_old - i) * sizeof(*d->old));
}

/* The process accepts no more connections, and ends after its last one. */
static void retire(struct door *d, pid_t pid)
{
	if (d->n_old == OLD_MAX) {
		kill(d->old[0], SIGKILL);
		forget_old(d, 0);
	}

	kill(pid, SIGUSR1);
	d->old[d->n_old++] = pid;
}

static void on_ready(struct door *d)
{
	char answer[64];
	bool answers = recv(d->ready, answer, sizeof(answer), 0) > 0;
	close(d->ready);
	d->ready = -1;
	if (!answers) /* The process is ending, and its exit status will say why. */
		return;

	if (rename(CHILD_RUNTIME, CHILD_CURRENT)) {
		kill(d->starting, SIGKILL);
		return;
	}

	if (d->current)
		retire(d, d->current);
	d->current = d->starting;
	d->starting = 0;
	d->file = d->next_file;
	d->since = clock_mono_ms();
	d->generation++;

	notify_generation(d, d->reply_due ? "loaded" : "up");
	d->reply_due = false;
}

static void on_ended(struct door *d, pid_t pid, int status)
{
	char why[CHILD_WHY_MAX];
	read_errors(d);
	child_why(&d->log, status, why);

	if (pid == d->starting) {
		on_start_failed(d, why);
	} else if (pid == d->current) {
		d->current = 0;
		if (clock_mono_ms() - d->since >= STEADY_MS)
			d->backoff_ms = 0;
		schedule_restart(d, why);
	}

	for (size_t i = d->n_old; i-- > 0;)
		if (d->old[i] == pid)
			forget_old(d, i);
}

/* When this returns, no process has the listening sockets but this one. */
static void kill_all(const struct door *d)
{
	for (size_t i = 0; i < d->n_old; i++)
		kill(d->old[i], SIGKILL);
	if (d->current)
		kill(d->current, SIGKILL);
	if (d->starting)
		kill(d->starting, SIGKILL);

	while (wait(NULL) > 0)
		continue;
}

/* Reaps the children that have ended. Returns false after SIGTERM. */
static bool on_signals(struct door *d)
{
	struct signalfd_siginfo s;
	bool terminated = false;
	while (read(d->signals, &s, sizeof(s)) == sizeof(s))
		if (s.ssi_signo == SIGTERM)
			terminated = true;

	pid_t pid;
	int status;
	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		on_ended(d, pid, status);
	return !terminated;
}

/* ---- meshd ---- */

static void on_connection(struct door *d)
{
	int fd = accept4(d->control, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd < 0)
		return;

	hang_up(d);
	d->daemon = fd;
	if (d->current)
		notify_generation(d, "up");
	else
		notify(d, "down", d->why);
}

/* A missing socket, -1, gets a placeholder. */
static void take_ports(const int *fds)
{
	for (int fd = DOOR_FD_HTTP; fd <= DOOR_FD_HTTPS6; fd++) {
		int given = fds[fd - DOOR_FD_HTTP];
		dup2(given < 0 ? STDIN_FILENO : given, fd);
	}
}

static void on_message(struct door *d)
{
	static const char load[] = "load ";
	char message[DOOR_MESSAGE_MAX];
	int fds[CHANNEL_FDS_MAX];
	ssize_t n = channel_receive(d->daemon, message, sizeof(message) - 1, fds);
	message[MAX(n, 0)] = '\0';

	if (!strcmp(message, "ports")) {
		take_ports(fds);
	} else if (!strncmp(message, load, strlen(load))) {
		snprintf(d->program, sizeof(d->program), "%s", message + strlen(load));
		d->load_queued = true;
	}

	for (size_t i = 0; i < CHANNEL_FDS_MAX && fds[i] >= 0; i++)
		close(fds[i]);
	if (n <= 0 && n != -EAGAIN)
		hang_up(d);
}

/* ---- this process ---- */

static void set_sysctl(const char *path, const char *value)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)!write(fd, value, strlen(value)); /* The kernel's default works, too. */
	close(fd);
}

/* All connections to tasks come from one address, so they need many ports. */
static bool enter_namespace(void)
{
	struct rlimit files;
	if (unshare(CLONE_NEWNET | CLONE_NEWIPC))
		return false;

	set_sysctl("/proc/sys/net/ipv4/ip_local_port_range", "1024 65535");
	set_sysctl("/proc/sys/net/ipv4/tcp_tw_reuse", "1");
	set_sysctl("/proc/sys/net/ipv4/tcp_retries2", "5"); /* A request to a dead node fails after 12 s. */
	set_sysctl("/proc/sys/net/ipv4/tcp_wmem", DOOR_TCP_WMEM);

	if (getrlimit(RLIMIT_NOFILE, &files))
		return false;
	files.rlim_cur = files.rlim_max;
	return !setrlimit(RLIMIT_NOFILE, &files);
}

static bool take_lock(void)
{
	const struct flock all = { .l_type = F_WRLCK };
	int fd = open(DOOR_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	return fd >= 0 && !fcntl(fd, F_SETLK, &all);
}

/* Makes fd a listening socket to which HAProxy's group may connect. The file inherits that group from the directory. */
static bool listen_at(int fd, const char *name)
{
	int s = listen_unix(name, INT_MAX);
	if (s < 0 || chmod(name, 0660))
		return false;
	return dup2(s, fd) == fd && !close(s);
}

static bool make_sockets_folder(void)
{
	(void)unlink(DOOR_RUNTIME_SOCKET); /* An earlier supervisor may have left the socket. */

	if (mkdir(CHILD_SOCKETS, 0700) && errno != EEXIST)
		return false;
	if (chmod(CHILD_SOCKETS, 0700))
		return false;
	return !symlink(CHILD_CURRENT, DOOR_RUNTIME_SOCKET);
}

/*
 * The supervisor's effective user is HAProxy's, so it needs no capability to start and signal HAProxy. Its real and
 * saved user, and that for files, is its own, so HAProxy can neither signal it nor write in its folder.
 */
static bool give_up_root(const struct child_setup *s)
{
	/* A user namespace may have too few users for one more. */
	uid_t own = CONFINE_DOOR;
	if (chown(CHILD_SOCKETS, own, (gid_t)-1)) {
		own = s->uid;
		if (chown(CHILD_SOCKETS, own, (gid_t)-1))
			return false;
	}

	if (setgroups(0, NULL) || setresgid(s->gid, s->gid, s->gid))
		return false;
	confine(&(struct confine){ .name = DOOR_PROGRAM,
	                           .caps = CONFINE_CAP(CAP_SETUID),
	                           .has_root = true,
	                           .outlives = true,
	                           .any_call = true });

	if (setresuid(own, s->uid, own))
		return false;
	setfsuid(own);
	return !prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

/* Keeps the numbers of HAProxy's sockets from being given to other files. */
static void reserve_fds(void)
{
	for (int fd = DOOR_FD_HTTP; fd < DOOR_FD_MAX; fd++) {
		bool inherited = fd <= DOOR_FD_CONTROL && fcntl(fd, F_GETFD) >= 0;
		if (!inherited)
			dup2(STDIN_FILENO, fd);
	}
}

static bool set_up(struct door *d, const char *dir)
{
	sigset_t set;
	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGTERM);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGHUP, SIG_IGN);

	umask(0177);
	reserve_fds();
	if (chdir(dir) || !take_lock())
		return false;
	if (!enter_namespace())
		return false;
	if (!listen_at(DOOR_FD_NEXT, DOOR_NEXT_SOCKET) || !listen_at(DOOR_FD_TLS, DOOR_TLS_SOCKET))
		return false;

	int errors[2];
	if (pipe2(errors, O_CLOEXEC | O_NONBLOCK))
		return false;
	d->errors = errors[0];
	d->setup.errors = errors[1];

	d->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	if (d->signals < 0)
		return false;

	return make_sockets_folder() && give_up_root(&d->setup);
}

/* Has a package manager replaced the program that runs? */
static bool is_outdated(struct door *d)
{
	if (!d->current || clock_mono_ms() < d->check_at)
		return false;
	d->check_at = clock_mono_ms() + CHECK_MS;

	struct stat now;
	if (stat(d->program, &now))
		return false;
	return now.st_dev != d->file.st_dev || now.st_ino != d->file.st_ino || now.st_mtime != d->file.st_mtime;
}

static bool needs_restart(const struct door *d)
{
	return !d->current && d->program[0];
}

static bool start_is_due(struct door *d)
{
	if (d->starting)
		return false;
	if (d->load_queued)
		return true;
	if (needs_restart(d))
		return clock_mono_ms() >= d->restart_at;
	return is_outdated(d);
}

/* Starts or gives up a process if that is due. */
static void step(struct door *d)
{
	if (start_is_due(d))
		start(d);

	if (d->starting && clock_mono_ms() >= d->start_deadline) {
		kill(d->starting, SIGKILL);
		on_start_failed(d, "it did not answer within two minutes");
	}
}

static int poll_timeout_ms(const struct door *d)
{
	int64_t left = CHECK_MS;
	if (d->starting)
		left = d->start_deadline - clock_mono_ms();
	else if (needs_restart(d))
		left = d->restart_at - clock_mono_ms();

	if (left < 0)
		return 0;
	return (int)MIN(left, CHECK_MS);
}

/* Returns after SIGTERM, or when the control socket was removed. */
static void run(struct door *d)
{
	enum { SIGNALS, ERRORS, READY, DAEMON, CONTROL, POLLED_MAX };

	for (;;) {
		step(d);

		struct pollfd fds[POLLED_MAX] = {
			[SIGNALS] = { .fd = d->signals, .events = POLLIN },
			[ERRORS] = { .fd = d->errors, .events = POLLIN },
			[READY] = { .fd = d->ready, .events = POLLIN },
			[DAEMON] = { .fd = d->daemon, .events = POLLIN },
			[CONTROL] = { .fd = d->control, .events = POLLIN },
		};
		int n = poll(fds, POLLED_MAX, poll_timeout_ms(d));
		if (n == 0 && access(DOOR_CONTROL, F_OK))
			return;
		if (fds[SIGNALS].revents && !on_signals(d))
			return;

		if (fds[ERRORS].revents)
			read_errors(d);
		if (fds[READY].revents && d->ready >= 0)
			on_ready(d);
		if (fds[DAEMON].revents && d->daemon >= 0)
			on_message(d);
		if (fds[CONTROL].revents)
			on_connection(d);
	}
}

int door_main(int argc, char **argv)
{
	static struct door d = { .control = DOOR_FD_CONTROL, .daemon = -1, .ready = -1 };
	if (argc != 4)
		return 2;

	d.setup.program = d.program;
	d.setup.uid = (uid_t)strtoul(argv[2], NULL, 10);
	d.setup.gid = (gid_t)strtoul(argv[3], NULL, 10);
	if (!d.setup.uid || !set_up(&d, argv[1]))
		return 1;

	run(&d);
	kill_all(&d);
	return 0;
}
