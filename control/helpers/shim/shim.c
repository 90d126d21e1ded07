/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shim/shim.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/shim/monitor.h"

#define N_CONN 4
#define TERM_SPARE_MS 60000 /* Another init system waits its own time, and not the grace period. */
#define DRAIN_MS 1000
#define LOSS_RETRY_MS 1000
#define LINGER_LOOK_MS 100
#define LINGER_CALM_MS 1000   /* after the last connection: its reset may still be on the way */
#define LINGER_SPARE_MS 10000 /* beyond the grace period, after which meshd resets connections */

enum phase { CREATING, CREATED, RUNNING, EXITED };

static struct {
	struct conf c;
	enum phase phase;
	pid_t pid, monitor;
	int listen_fd, sig_fd, lock_fd, tty_fd;
	int conn[N_CONN];
	char in[N_CONN][128];
	size_t in_len[N_CONN];
	int out[2];          /* read ends of stdout, stderr; the pty's master is out[0] */
	int child_out[2];    /* write ends, closed once the container exists */
	int child_in, in_fd; /* its input: read end, closed once the container exists; write end */
	int exit_code;
	int64_t start_ns, end_ns;
	bool released;
	int64_t kill_at_ms;            /* set by systemd's last SIGTERM; monotonic */
	int64_t term_until_ms;         /* An end before this time follows a SIGTERM; monotonic. */
	char last[SHIM_LINE_MAX + 64]; /* last line sent */
} g;
static struct logw logw;

/* ---- messages to meshd ---- */

static void drop(int i)
{
	close(g.conn[i]);
	g.conn[i] = -1;
}

static void say(const char *line)
{
	snprintf(g.last, sizeof(g.last), "%s\n", line);
	for (int i = 0; i < N_CONN; i++)
		if (g.conn[i] >= 0 && send(g.conn[i], g.last, strlen(g.last), MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
			drop(i);
}

static void accept_one(void)
{
	int fd = accept4(g.listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd < 0)
		return;
	for (int i = 0; i < N_CONN; i++) {
		if (g.conn[i] >= 0)
			continue;
		g.conn[i] = fd;
		g.in_len[i] = 0;
		if (*g.last)
			(void)send(fd, g.last, strlen(g.last), MSG_NOSIGNAL | MSG_DONTWAIT);
		return;
	}
	close(fd);
}

/* ---- exit ---- */

static void write_exit(const char *text)
{
	char line[SHIM_LINE_MAX + 128];
	int n = snprintf(line, sizeof(line), "exit %d %ld %lld %lld %.*s", g.exit_code,
	                 monitor_ask(MONITOR_OOM_KILLS, 0, NULL), (long long)g.start_ns, (long long)g.end_ns,
	                 SHIM_LINE_MAX - 120, text);
	for (int i = 0; i < n; i++)
		if (line[i] == '\n')
			line[i] = ' ';
	char said[SHIM_LINE_MAX + 1];
	snprintf(said, sizeof(said), "%s", line);
	g.phase = EXITED;
	say(said); /* first: until the data plane knows of the exit, it sends new connections here */
	monitor_ask(MONITOR_WRITE_EXIT, 0, line);
}

[[noreturn]] static void give_up(const char *text)
{
	g.exit_code = -1;
	g.end_ns = clock_wall_ns();
	write_exit(text);
	exit(1);
}

/* ---- the runtime ---- */

static int null_fd(void)
{
	return open("/dev/null", O_RDWR | O_CLOEXEC);
}

/* The reason of a failure: the last line of the runtime's log. */
static void last_words(int rc, const char *doing, char why[SHIM_LINE_MAX])
{
	if (rc == 127) {
		snprintf(why, SHIM_LINE_MAX, "%s: not found; install the package %s", g.c.runtime, g.c.runtime);
		return;
	}
	char *text = shim_text_of("runtime.log");
	for (size_t n = strlen(text); n && text[n - 1] == '\n'; n--)
		text[n - 1] = 0;
	char *line = strrchr(text, '\n');
	line = line ? line + 1 : text;
	snprintf(why, SHIM_LINE_MAX, "OCI runtime %s failed: %.380s", doing, *line ? line : "no reason given");
}

static int console_take(int listen_fd)
{
	int conn = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC);
	close(listen_fd);
	unlink("console");
	if (conn < 0)
		return -1;
	int fd = receive_fd(conn);
	close(conn);
	return fd;
}

static int stdio_open(void)
{
	int p[2];
	for (int i = 0; i < 2; i++) {
		if (pipe2(p, O_CLOEXEC))
			return -1;
		fcntl(p[0], F_SETFL, O_NONBLOCK);
		g.out[i] = p[0];
		g.child_out[i] = p[1];
	}
	g.child_in = null_fd();
	/*
	 * Open stdin: a pipe whose write end stays here, so that the task sees the end of its input only when a client
	 * ends it.
	 */
	if (g.c.stdin_open && !g.c.tty && !pipe2(p, O_CLOEXEC)) {
		close(g.child_in);
		g.child_in = p[0];
		g.in_fd = p[1];
	}
	return g.child_in < 0 ? -1 : 0;
}

static void stdio_close_child(void)
{
	close(g.child_in);
	close(g.child_out[0]);
	close(g.child_out[1]);
}

static void create(void)
{
	char why[SHIM_LINE_MAX];
	const char *args[10] = { "create", "--bundle", ".", "--pid-file", "pid" };
	int n = 5, console = -1;
	if (g.c.tty) {
		console = listen_unix("console", 1);
		args[n++] = "--console-socket";
		args[n++] = "console";
	}
	args[n++] = g.c.id;
	if (stdio_open())
		give_up("pipes for stdio");
	int rc = runtime_run(&g.c, args, (const int[]){ g.child_in, g.child_out[0], g.child_out[1] });
	stdio_close_child();
	g.pid = rc ? 0 : atoi(shim_text_of("pid"));
	if (rc || g.pid <= 0) {
		last_words(rc, "create", why);
		runtime_delete(&g.c, false);
		give_up(why);
	}
	if (g.c.tty) {
		close(g.out[0]);
		g.out[0] = g.tty_fd = console_take(console);
		if (g.tty_fd >= 0)
			fcntl(g.tty_fd, F_SETFL, O_NONBLOCK);
		g.in_fd = g.c.stdin_open && g.tty_fd >= 0 ? fcntl(g.tty_fd, F_DUPFD_CLOEXEC, 3) : -1;
	}
	attach_input(g.in_fd, g.c.stdin_once && !g.c.tty);
	g.phase = CREATED;
	snprintf(why, sizeof(why), "created %d", g.pid);
	say(why);

	g.monitor = monitor_start(g.pid); /* while meshd connects the network */
	if (g.monitor < 0) {
		snprintf(why, sizeof(why), "cannot start mesh-monitor: %s", strerror(errno));
		runtime_delete(&g.c, false);
		give_up(why);
	}
}

static int rotate_log(void)
{
	return (int)monitor_ask(MONITOR_ROTATE, 0, NULL);
}

/* None of its calls takes a path. It keeps its working directory, by which others know its task. */
static void give_up_root(void)
{
	static const struct confine_only resize[] = { { "ioctl", 1, TIOCSWINSZ }, { 0 } };
	logw.rotate = rotate_log;
	jail_forget_environment();
	confine(&(struct confine){ .name = "mesh-shim",
	                           .user = CONFINE_SHIM,
	                           .has_root = true,
	                           .outlives = true,
	                           .counts_as_root = true,
	                           .calls = "accept4 setsockopt wait4 lseek",
	                           .only = resize });
}

static void start(void)
{
	char why[SHIM_LINE_MAX];
	g.start_ns = clock_wall_ns();
	int rc = runtime_start(&g.c);
	if (rc) {
		last_words(rc, "start", why);
		runtime_delete(&g.c, false);
		give_up(why);
	}
	g.phase = RUNNING;
	snprintf(why, sizeof(why), "running %d %lld", g.pid, (long long)g.start_ns);
	say(why);
	give_up_root();
}

/* ---- orders ---- */

static void order(char *line)
{
	int a, b;
	if (!strcmp(line, "go") && g.phase == CREATED) {
		start();
	} else if (!strcmp(line, "abort") && g.phase == CREATED) {
		runtime_delete(&g.c, false);
		give_up("stopped before it started");
	} else if (sscanf(line, "sig %d", &a) == 1 && g.phase == RUNNING && a > 0 && a < 65) {
		monitor_ask(MONITOR_SIGNAL, a, NULL);
	} else if (!strcmp(line, "release")) {
		g.released = true;
	} else if (sscanf(line, "resize %d %d", &a, &b) == 2 && g.tty_fd >= 0) {
		struct winsize ws = { .ws_row = (unsigned short)a, .ws_col = (unsigned short)b };
		ioctl(g.tty_fd, TIOCSWINSZ, &ws);
	}
}

static void conn_read(int i)
{
	size_t room = sizeof(g.in[i]) - 1 - g.in_len[i];
	ssize_t n = read(g.conn[i], g.in[i] + g.in_len[i], room);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		drop(i);
		return;
	}
	g.in_len[i] += (size_t)n;
	g.in[i][g.in_len[i]] = 0;
	for (char *nl; (nl = strchr(g.in[i], '\n'));) {
		char line[128];
		*nl = 0;
		strcpy(line, g.in[i]);
		g.in_len[i] -= (size_t)(nl + 1 - g.in[i]);
		memmove(g.in[i], nl + 1, g.in_len[i] + 1);
		order(line);
	}
	if (g.in_len[i] == sizeof(g.in[i]) - 1)
		drop(i); /* no order is that long */
}

/* ---- the loop ---- */

/* False: the stream has ended. */
static bool pump(int stream)
{
	static char chunk[LOGW_LINE];
	for (int round = 0; round < 16 && !attach_waits(); round++) {
		ssize_t n = read(g.out[stream], chunk, sizeof(chunk));
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			break;
		if (n <= 0) {
			close(g.out[stream]);
			g.out[stream] = -1;
			return false;
		}
		if (g.c.log)
			logw_put(&logw, stream, chunk, (size_t)n, clock_wall_ns());
		attach_put(stream, chunk, (size_t)n);
	}
	if (g.c.log)
		logw_flush(&logw);
	return true;
}

/* Process 1 becomes this program when all units have stopped, and signals every process that is left. */
static bool is_last_signal(const struct signalfd_siginfo *si)
{
	return si->ssi_signo == SIGTERM && si->ssi_pid == 1 && monitor_ask(MONITOR_SHUTS_DOWN, 0, NULL);
}

static void take_signals(void)
{
	struct signalfd_siginfo si;
	while (read(g.sig_fd, &si, sizeof(si)) == sizeof(si)) {
		if (si.ssi_signo == SIGTERM)
			g.term_until_ms = clock_mono_ms() + g.c.grace_ms + TERM_SPARE_MS;
		if (is_last_signal(&si))
			g.kill_at_ms = clock_mono_ms() + g.c.grace_ms;
	}

	int status;
	for (pid_t p; (p = waitpid(-1, &status, WNOHANG)) > 0;) {
		if (p == g.monitor)
			exit(1);
		if (p != g.pid)
			continue;
		g.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
		g.end_ns = clock_wall_ns();
		g.phase = EXITED;
	}
}

static void wait_events(int timeout_ms)
{
	struct pollfd f[4 + N_CONN + 2 + N_ATTACH] = { { g.sig_fd, POLLIN, 0 }, { g.listen_fd, POLLIN, 0 } };
	for (int i = 0; i < 2; i++)
		f[2 + i] = (struct pollfd){ attach_waits() ? -1 : g.out[i], POLLIN, 0 };
	for (int i = 0; i < N_CONN; i++)
		f[4 + i] = (struct pollfd){ g.conn[i], POLLIN, 0 };
	int clients = attach_poll(f + 4 + N_CONN);
	if (poll(f, (nfds_t)(4 + N_CONN + clients), timeout_ms) < 0)
		return;
	attach_polled(f + 4 + N_CONN); /* before orders: a client that attached before "go" gets all output */
	for (int i = 0; i < 2; i++)
		if (f[2 + i].revents && g.out[i] >= 0)
			pump(i);
	if (g.c.log && attach_follows_log())
		logw_end(&logw, clock_wall_ns());
	if (f[0].revents)
		take_signals();
	if (f[1].revents)
		accept_one();
	for (int i = 0; i < N_CONN; i++)
		if (f[4 + i].revents && g.conn[i] == f[4 + i].fd && g.conn[i] >= 0)
			conn_read(i);
}

/* The container's processes die with its init, which closes the pipes. If another process holds one, waits DRAIN_MS. */
static void drain(void)
{
	int64_t until = clock_wall_ns() + DRAIN_MS * 1000000LL;
	attach_last();
	while ((g.out[0] >= 0 || g.out[1] >= 0) && clock_wall_ns() < until) {
		struct pollfd f[2] = { { g.out[0], POLLIN, 0 }, { g.out[1], POLLIN, 0 } };
		if (poll(f, 2, 100) < 0 && errno != EINTR)
			break;
		for (int i = 0; i < 2; i++)
			if (f[i].revents && g.out[i] >= 0)
				pump(i);
	}
	if (g.c.log)
		logw_end(&logw, g.end_ns);
}

static void wait_for_end(void)
{
	while (g.phase != EXITED && !g.kill_at_ms) {
		wait_events(logw.loss.records ? LOSS_RETRY_MS : -1);
		if (logw.loss.records)
			logw_flush(&logw); /* A task that has fallen silent gets its mark too. */
	}
	while (g.phase != EXITED) {
		if (clock_mono_ms() >= g.kill_at_ms)
			monitor_ask(MONITOR_SIGNAL, SIGKILL, NULL);
		wait_events(LINGER_LOOK_MS);
	}
}

/* Has the network namespace more TCP sockets than the resolver's? Those whose data is all acknowledged do not count. */
static bool has_connections(void)
{
	return monitor_ask(MONITOR_TCP_SOCKETS, 0, NULL) > g.c.dns;
}

static void linger(void)
{
	int64_t now = clock_mono_ms(), seen = now, until = now + g.c.grace_ms + LINGER_SPARE_MS;
	if (!g.c.linger || g.released || !has_connections())
		return;

	say("ended");
	while (!g.released && !g.kill_at_ms && now < until && now < seen + LINGER_CALM_MS) {
		wait_events(LINGER_LOOK_MS);
		now = clock_mono_ms();
		if (has_connections())
			seen = now;
	}
}

static void begin(void)
{
	char why[SHIM_LINE_MAX];
	sigset_t taken;
	g.listen_fd = g.sig_fd = g.tty_fd = g.in_fd = g.out[0] = g.out[1] = -1;
	for (int i = 0; i < N_CONN; i++)
		g.conn[i] = -1;
	g.conn[0] = SHIM_SOCK_FD;
	fcntl(SHIM_SOCK_FD, F_SETFD, FD_CLOEXEC);
	fcntl(SHIM_SOCK_FD, F_SETFL, O_NONBLOCK);
	fcntl(SHIM_CONF_FD, F_SETFD, FD_CLOEXEC);
	if (conf_read(SHIM_CONF_FD, &g.c) || chdir(g.c.dir))
		exit(2);
	monitor_init(&g.c, &logw);
	umask(022);
	g.lock_fd = open("lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (g.lock_fd < 0 || flock(g.lock_fd, LOCK_EX | LOCK_NB))
		exit(3);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	sigemptyset(&taken);
	sigaddset(&taken, SIGCHLD);
	sigaddset(&taken, SIGTERM);
	sigprocmask(SIG_BLOCK, &taken, NULL);
	g.sig_fd = signalfd(-1, &taken, SFD_CLOEXEC | SFD_NONBLOCK);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	prctl(PR_SET_NAME, "mesh-shim");
	g.listen_fd = listen_unix("sock", 4);
	if (g.sig_fd < 0 || g.listen_fd < 0 || attach_open(g.c.tty))
		give_up("control socket");
	if (setup_all(&g.c, why))
		give_up(why);
	/* The configuration stays mapped. Its files are in their places now, and may be megabytes. */
	(void)!ftruncate(SHIM_CONF_FD, lseek(SHIM_CONF_FD, 0, SEEK_END) - (off_t)g.c.files_len);
	close(SHIM_CONF_FD);
	if (g.c.log)
		logw_open(&logw, &g.c.logw);
}

int shim_main(void)
{
	begin();
	create();
	wait_for_end();
	bool terminated = !g.exit_code && clock_mono_ms() < g.term_until_ms;
	drain();
	attach_close();
	/* A program that the shutdown has ended with status 0 has not completed. */
	if (!g.kill_at_ms) {
		linger();
		write_exit(terminated ? SHIM_TERMINATED : "");
	}
	monitor_ask(MONITOR_DELETE, 0, NULL);
	return 0;
}
