/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "cli/core/http.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/lab/lab.h"

static void pid_path(const struct lab *l, int node, char *out)
{
	char dir[LAB_STR];

	lab_run_dir(l, node, dir);
	snprintf(out, LAB_STR + 16, "%s/meshd.pid", dir);
}

/*
 * Reads the command line of a process, strings ended by NUL, and returns its length. It is empty for a moment during
 * exec, so this retries; kernel threads never have one. 0: none.
 */
static size_t command_line(pid_t pid, char *text, size_t cap)
{
	char path[64];

	CLEAN_CLOSE int pidfd = pidfd_open(pid, 0);
	if (pidfd < 0)
		return 0;
	snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
	struct pollfd ended = { .fd = pidfd, .events = POLLIN };
	for (int left = 100; left > 0; left--) {
		CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
		ssize_t n = fd < 0 ? -1 : read(fd, text, cap - 1);
		if (n > 0) {
			text[n] = 0;
			return (size_t)n;
		}
		if (n < 0 || poll(&ended, 1, 1) != 0)
			break;
	}
	return 0;
}

/* After a reboot the pid in the file may belong to another process: the command line must name this node. */
static bool is_our_daemon(pid_t pid, const char *name)
{
	char text[4096];
	size_t n = command_line(pid, text, sizeof(text));
	bool after_name = false;
	for (char *p = text; p < text + n; p += strlen(p) + 1) {
		if (after_name && !strcmp(p, name))
			return true;
		after_name = !strcmp(p, "--name");
	}
	return false;
}

pid_t lab_daemon_pid(const struct lab *l, int node)
{
	char path[LAB_STR + 16], name[LAB_STR];
	int pid = -1;

	pid_path(l, node, path);
	lab_cgroup(l, node, name);
	FILE *f = fopen(path, "re");
	if (!f)
		return -1;
	if (fscanf(f, "%d", &pid) != 1)
		pid = -1;
	fclose(f);
	return pid > 0 && is_our_daemon(pid, name) ? pid : -1;
}

static char *find_meshd(struct mesh_err *err)
{
	const char *env = getenv("MESHD");
	CLEAN_FREE char *own = program_own_dir();
	CLEAN_FREE char *beside = own ? xasprintf("%s/meshd", own) : NULL;

	if (env && *env)
		return xstrdup(env);
	if (beside && access(beside, X_OK) == 0)
		return TAKE(beside);
	if (access("/usr/local/bin/meshd", X_OK) == 0)
		return xstrdup("/usr/local/bin/meshd");
	if (access("/usr/bin/meshd", X_OK) == 0)
		return xstrdup("/usr/bin/meshd");
	(void)mesh_fail(err, MESH_E_NOT_FOUND,
	                "meshd was not found beside meshctl: build it, or set MESHD=/path/to/meshd");
	return NULL;
}

/* A machine without a size must not inherit that of the daemon which creates it. */
static void set_size(const char *variable, double value)
{
	CLEAN_FREE char *text = xasprintf("%.16g", value);

	(void)(value > 0 ? setenv(variable, text, 1) : unsetenv(variable));
}

struct daemon_place {
	const struct lab *lab;
	int node;
};

/* Gives the daemon's process the namespaces and the variables of its node. */
static int prepare_daemon(const void *arg, struct mesh_err *err)
{
	const struct daemon_place *place = arg;
	char run[LAB_STR];

	lab_run_dir(place->lab, place->node, run);
	int rc = lab_enter(place->lab, place->node, err);
	if (rc < 0)
		return rc;
	if (chdir("/") < 0)
		return mesh_fail(err, -errno, "/");

	(void)setenv("MESHD_CONFIG", "", 1); /* the machine's own daemon has that file */
	/* No name in a lab is anybody's. */
	(void)setenv("MESHD_PUBLIC_ACME", "off", 1);
	/* Each node has its own volume plugins, and none of the machine. */
	CLEAN_FREE char *plugins = xasprintf("%s/plugins", run);
	(void)setenv("MESHD_PLUGIN_DIR", plugins, 1);
	const struct lab_machine *m = &place->lab->machines[place->node];
	if (*m->name) {
		set_size("MESHD_NODE_CPUS", (double)m->nano_cpus / 1e9);
		set_size("MESHD_NODE_MEMORY", (double)m->memory_bytes);
	}
	return 0;
}

static pid_t start_daemon(const struct lab *l, int node, const char *meshd, int log, struct mesh_err *err)
{
	char name[LAB_STR], state[LAB_STR], run[LAB_STR], sock[LAB_STR], host[LAB_STR], addr[LAB_STR];

	lab_cgroup(l, node, name);
	lab_state_dir(l, node, state);
	lab_run_dir(l, node, run);
	lab_socket(l, node, sock);
	lab_address(l, node, addr);
	lab_node_name(l, node, host);

	const struct lab_machine *m = &l->machines[node];
	const char *level = getenv("MESH_LOG_LEVEL");
	const char *plane = *m->data_plane ? m->data_plane : lab_data_plane(l->data_plane, node);
	/* clang-format off */
	const char *argv[] = {
		"meshd", "--name", name, "--state", state, "--run", run, "--socket", sock, "--hostname", host,
		"--advertise-addr", addr,
		"--data-plane", plane ? plane : "auto",
		"--xdp", l->xdp ? "on" : "off",
		"--docker-socket", "tasks",
		"--log-level", level && *level ? level : "info",
		NULL
	};
	/* clang-format on */

	const struct program program = {
		.argv = argv,
		.file = meshd,
		PROGRAM_FDS(PROGRAM_DEV_NULL, log, log),
		.close_other_fds = true, /* The caller of meshctl may wait for the end of a pipe. */
		.own_session = true,
		.reset_signal = SIGPIPE,
		.prepare = prepare_daemon,
		.prepare_arg = &(struct daemon_place){ l, node },
	};
	return program_start(&program, err);
}

int lab_daemon_start(const struct lab *l, int node, struct mesh_err *err)
{
	char state[LAB_STR], run[LAB_STR], log_path[LAB_STR + 16], path[LAB_STR + 16];

	if (lab_daemon_pid(l, node) > 0)
		return 0;
	CLEAN_FREE char *meshd = find_meshd(err);
	if (!meshd)
		return MESH_E_NOT_FOUND;
	lab_state_dir(l, node, state);
	lab_run_dir(l, node, run);
	int rc = lab_mkdirs(state, err);
	if (!rc)
		rc = lab_mkdirs(run, err);
	if (rc < 0)
		return rc;
	snprintf(log_path, sizeof(log_path), "%s/meshd.log", state);
	CLEAN_CLOSE int log = open(log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	if (log < 0)
		return mesh_fail(err, -errno, "%s", log_path);

	struct mesh_err why = { 0 };
	pid_t pid = start_daemon(l, node, meshd, log, &why);
	if (pid < 0)
		return mesh_fail(err, MESH_E_RUNTIME, "starting n%d: %s", node, why.msg);

	pid_path(l, node, path);
	FILE *f = fopen(path, "we");
	if (!f || fprintf(f, "%d\n", (int)pid) < 0)
		rc = mesh_fail(err, -errno, "%s", path);
	if (f && fclose(f) && !rc)
		rc = mesh_fail(err, -errno, "%s", path);
	return rc;
}

int lab_daemon_stop(const struct lab *l, int node, bool hard, struct mesh_err *err)
{
	pid_t pid = lab_daemon_pid(l, node);
	char path[LAB_STR + 16];

	pid_path(l, node, path);
	if (pid < 0)
		return 0;
	CLEAN_CLOSE int fd = pidfd_open(pid, 0);
	if (fd < 0)
		return errno == ESRCH ? 0 : mesh_fail(err, -errno, "pidfd of %d", (int)pid);
	/* The pid may have been reused before the pidfd was opened. */
	if (lab_daemon_pid(l, node) != pid)
		return 0;
	struct pollfd p = { .fd = fd, .events = POLLIN };
	if (!hard) {
		if (pidfd_send_signal(fd, SIGTERM, NULL, 0) < 0 && errno != ESRCH)
			return mesh_fail(err, -errno, "stopping n%d", node);
		if (poll(&p, 1, 20000) > 0)
			goto gone;
		fprintf(stderr, "n%d did not stop within 20 s: killing it\n", node);
	}
	if (pidfd_send_signal(fd, SIGKILL, NULL, 0) < 0 && errno != ESRCH)
		return mesh_fail(err, -errno, "killing n%d", node);
	if (poll(&p, 1, 20000) <= 0)
		return mesh_fail(err, MESH_E_TIMEOUT, "n%d (pid %d) does not die", node, (int)pid);
gone:
	if (program_has_ended(pid))
		(void)program_wait(pid); /* This fails unless the daemon is our child. */
	(void)unlink(path);              /* may be gone already */
	return 0;
}

static void log_tail(const struct lab *l, int node, char *out, size_t cap)
{
	char state[LAB_STR], path[LAB_STR + 16];

	lab_state_dir(l, node, state);
	snprintf(path, sizeof(path), "%s/meshd.log", state);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct stat st;
	out[0] = 0;
	if (fd < 0 || fstat(fd, &st) < 0)
		return;
	off_t from = st.st_size > (off_t)cap - 1 ? st.st_size - (off_t)cap + 1 : 0;
	ssize_t n = pread(fd, out, cap - 1, from);
	out[n > 0 ? n : 0] = 0;
}

int lab_daemon_wait(const struct lab *l, int node, int timeout_ms, struct mesh_err *err)
{
	char sock[LAB_STR], tail[500];
	struct poller poller = { .interval_ns = 20 * NS_PER_MS,
		                 .deadline_ns = poller_deadline(timeout_ms * NS_PER_MS) };

	lab_socket(l, node, sock);
	CLEAN_FREE char *host = xasprintf("unix://%s", sock);
	for (;;) {
		struct http *h = http_new(host);
		struct http_request req = { .method = "GET", .path = "/_ping", .timeout_ms = 2000 };
		struct buf body = { 0 };
		int status = 0, rc = http_call(h, &req, &status, &body, NULL);
		buf_fini(&body);
		http_free(h);
		if (!rc && status == 200)
			return 0;
		pid_t pid = lab_daemon_pid(l, node);
		if (pid < 0 || poller_expired(&poller)) {
			log_tail(l, node, tail, sizeof(tail));
			return mesh_fail(err, MESH_E_TIMEOUT, "n%d %s; the end of its log:\n%s", node,
			                 pid < 0 ? "died" : "does not answer", tail);
		}
		poller_sleep(&poller);
	}
}
