/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/channel.h"
#include "control/features/door/helpers/supervisor/door.h"
#include "control/process/child_uv.h"

#define END_MS 3000 /* The supervisor gets this long to end after SIGTERM, and again after SIGKILL. */
#define BACKLOG 4

struct supervisor {
	uv_poll_t poll;
	int fd;
	supervisor_fn fn;
	void *arg;
};

/* ---- the process ---- */

/* Returns a new socket, or -errno. at gets the address of the supervisor's control socket. */
static int control_socket(const char *dir, struct sockaddr_un *at)
{
	*at = (struct sockaddr_un){ .sun_family = AF_UNIX };
	if (snprintf(at->sun_path, sizeof(at->sun_path), "%s/" DOOR_CONTROL, dir) >= (int)sizeof(at->sun_path))
		return -ENAMETOOLONG;

	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	return fd < 0 ? -errno : fd;
}

static int control_listen(const char *dir)
{
	struct sockaddr_un at;
	CLEAN_CLOSE int fd = control_socket(dir, &at);
	if (fd < 0)
		return fd;

	(void)unlink(at.sun_path); /* An earlier supervisor may have left the socket. */
	if (bind(fd, (const struct sockaddr *)&at, sizeof(at)))
		return -errno;
	if (chmod(at.sun_path, 0600) || listen(fd, BACKLOG))
		return -errno;
	return TAKE_FD(fd);
}

static int control_connect(const char *dir)
{
	struct sockaddr_un at;
	CLEAN_CLOSE int fd = control_socket(dir, &at);
	if (fd < 0)
		return fd;

	if (connect(fd, (const struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return TAKE_FD(fd);
}

int supervisor_spawn(uv_loop_t *loop, const struct supervisor_setup *s, struct mesh_err *err)
{
	CLEAN_CLOSE int control = control_listen(s->dir);
	if (control < 0)
		return mesh_fail(err, control, "%s/" DOOR_CONTROL ": %s", s->dir, strerror(-control));

	CLEAN_FREE char *dir = realpath(s->dir, NULL);
	CLEAN_FREE char *uid = xasprintf("%u", s->user.uid);
	CLEAN_FREE char *gid = xasprintf("%u", s->user.gid);
	const char *argv[] = { DOOR_PROGRAM, dir, uid, gid, NULL };
	const char *env[] = { "PATH=/usr/sbin:/usr/bin:/sbin:/bin", NULL };

	int fds[DOOR_FD_CONTROL + 1];
	memset(fds, -1, sizeof(fds));
	fds[STDOUT_FILENO] = s->requests;
	fds[DOOR_FD_CONTROL] = control;
	for (int i = 0; i < DOOR_PORT_SOCKETS; i++)
		fds[DOOR_FD_HTTP + i] = s->ports[i];

	const struct spawn spawn = { s->shim, argv, env, .fds = fds, .n_fds = ARRAY_SIZE(fds) };
	int rc = child_start_detached(loop, &spawn);
	if (rc)
		return mesh_fail(err, rc, "cannot start %s: %s", s->shim, uv_strerror(rc));
	return 0;
}

pid_t supervisor_pid(const char *dir)
{
	struct flock lock = { .l_type = F_WRLCK };
	CLEAN_FREE char *path = xasprintf("%s/" DOOR_LOCK, dir);
	CLEAN_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0 || fcntl(fd, F_GETLK, &lock))
		return 0;

	if (lock.l_type == F_UNLCK || lock.l_pid <= 0)
		return 0;
	return lock.l_pid;
}

/* Returns whether the process has ended in time. One that cannot be signalled counts as ended. */
static bool signal_and_wait(int pidfd, int signal)
{
	if (pidfd_send_signal(pidfd, signal, NULL, 0))
		return true;

	struct pollfd p = { .fd = pidfd, .events = POLLIN };
	int n;
	do {
		n = poll(&p, 1, END_MS);
	} while (n < 0 && errno == EINTR);
	return n > 0;
}

void supervisor_end(const char *dir)
{
	pid_t pid = supervisor_pid(dir);
	if (!pid)
		return;

	/* Reading the lock again proves that the id was not given to another process in between. */
	CLEAN_CLOSE int pidfd = pidfd_open(pid, 0);
	if (pidfd < 0 || supervisor_pid(dir) != pid)
		return;

	if (!signal_and_wait(pidfd, SIGTERM))
		(void)signal_and_wait(pidfd, SIGKILL); /* Nothing else can be done if this fails. */
}

/* ---- the connection ---- */

static void take_message(struct supervisor *s, char *message)
{
	static const char *const words[] = { [SUPERVISOR_UP] = "up",
		                             [SUPERVISOR_DOWN] = "down",
		                             [SUPERVISOR_LOADED] = "loaded",
		                             [SUPERVISOR_REFUSED] = "refused" };

	const char *word = strsep(&message, " ");
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (streq(word, words[i]))
			s->fn(s->arg, (enum supervisor_event)i, message ? message : "");
}

static void on_readable(uv_poll_t *p, int status, int)
{
	struct supervisor *s = CONTAINER_OF(p, struct supervisor, poll);
	char message[DOOR_MESSAGE_MAX + 1];

	ssize_t n = status < 0 ? 0 : recv(s->fd, message, DOOR_MESSAGE_MAX, 0);
	if (n > 0) {
		message[n] = '\0';
		take_message(s, message);
	} else if (!n || errno != EAGAIN) {
		uv_poll_stop(p);
		s->fn(s->arg, SUPERVISOR_GONE, "");
	}
}

struct supervisor *supervisor_open(uv_loop_t *loop, const char *dir, supervisor_fn fn, void *arg)
{
	CLEAN_CLOSE int fd = control_connect(dir);
	CLEAN_FREE struct supervisor *s = XNEW(struct supervisor);
	if (fd < 0 || uv_poll_init(loop, &s->poll, fd))
		return NULL;

	s->fd = TAKE_FD(fd);
	s->fn = fn;
	s->arg = arg;
	uv_poll_start(&s->poll, UV_READABLE, on_readable);
	return TAKE(s);
}

void supervisor_load(struct supervisor *s, const char *program)
{
	CLEAN_FREE char *message = xasprintf("load %s", program);
	if (send(s->fd, message, strlen(message), MSG_NOSIGNAL) < 0)
		(void)shutdown(s->fd, SHUT_RDWR); /* SUPERVISOR_GONE follows. */
}

static void send_ports(struct supervisor *s, const int *ports, size_t n)
{
	if (channel_send(s->fd, "ports", strlen("ports"), ports, n))
		(void)shutdown(s->fd, SHUT_RDWR); /* SUPERVISOR_GONE follows. */
}

void supervisor_give_ports(struct supervisor *s, const int *ports)
{
	send_ports(s, ports, DOOR_PORT_SOCKETS);
}

void supervisor_drop_ports(struct supervisor *s)
{
	send_ports(s, NULL, 0);
}

static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct supervisor *s = CONTAINER_OF((uv_poll_t *)h, struct supervisor, poll);
	close(s->fd);
}

void supervisor_close(struct supervisor *s)
{
	if (s)
		uv_close((uv_handle_t *)&s->poll, on_closed);
}
