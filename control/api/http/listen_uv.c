/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The API's listening socket, and the keeper: a process that holds it while no daemon runs (control/helpers/socket/keep.c).
 * The next daemon takes over the same socket, so containers that have it mounted can go on using it. If systemd passes
 * a socket, the HTTP server gets that one, and the kept socket is a second one for containers.
 */
#include "control/api/http/listen.h"

#include <errno.h>
#include <linux/sockios.h>
#include <linux/un.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/process/child_uv.h"

#define KEEPERS_MAX 10 /* for one daemon: no endless loop when keepers cannot run */

struct listener {
	struct api *api;
	char *path, *keep, *shim;
	int fd;   /* the listening socket; owned by the HTTP server once it runs, unless it is the second */
	int conn; /* to the keeper; -1: none */
	bool second;
	bool polled, accepts;
	uv_poll_t poll, clients;
	int keepers;
};

/* ---- a socket of our own ---- */

static int address_of(const char *path, struct sockaddr_un *sun, struct mesh_err *err)
{
	*sun = (struct sockaddr_un){ .sun_family = AF_UNIX };
	if (strlen(path) >= sizeof(sun->sun_path))
		return mesh_fail(err, -ENAMETOOLONG, "socket %s", path);
	strcpy(sun->sun_path, path);
	return 0;
}

static int connect_to(const struct sockaddr_un *sun)
{
	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0 || (connect(fd, (const struct sockaddr *)sun, sizeof(*sun)) && errno != EAGAIN))
		return -1;
	return TAKE_FD(fd);
}

/* Is somebody listening there? */
static bool socket_answers(const struct sockaddr_un *sun)
{
	CLEAN_CLOSE int fd = connect_to(sun);
	return fd >= 0;
}

/* Access for the owner, and with mask 0117 for its group. */
static int listen_on(const char *path, mode_t mask, struct mesh_err *err)
{
	struct sockaddr_un sun;
	struct stat st;
	int rc = address_of(path, &sun, err);
	if (rc)
		return rc;
	if (lstat(path, &st) == 0) {
		if (!S_ISSOCK(st.st_mode))
			return mesh_fail(err, -EEXIST, "socket %s: another kind of file is there", path);
		if (socket_answers(&sun))
			return mesh_fail(err, -EADDRINUSE, "socket %s: a daemon answers there", path);
		(void)unlink(path); /* left by a crash; if it cannot be removed, bind fails */
	}
	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return mesh_fail(err, -errno, "socket %s", path);
	mode_t old = umask(mask);
	rc = bind(fd, (struct sockaddr *)&sun, sizeof(sun)) ? -errno : 0;
	umask(old);
	if (rc || listen(fd, 512))
		return mesh_fail(err, rc ? rc : -errno, "socket %s", path);
	return TAKE_FD(fd);
}

/* ---- the keeper ---- */

/* Is the socket at fd still the file at path? The file may have been removed or replaced. */
static bool listens_at(int fd, const char *path)
{
	struct stat there, ours;
	CLEAN_CLOSE int file = ioctl(fd, SIOCUNIXFILE);
	return file >= 0 && !fstat(file, &ours) && !stat(path, &there) && ours.st_ino == there.st_ino &&
	       ours.st_dev == there.st_dev;
}

/*
 * Gets the listening socket from the keeper. Returns -1 with *conn -1 when there is no keeper, and -1 with *conn open
 * when another daemon has the socket.
 */
static int keeper_ask(const char *keep, int *conn)
{
	struct sockaddr_un sun;
	*conn = address_of(keep, &sun, NULL) ? -1 : connect_to(&sun);
	struct pollfd p = { *conn, POLLIN, 0 };
	if (*conn < 0 || poll(&p, 1, 5000) <= 0)
		return -1;
	return receive_fd(*conn);
}

static int keeper_spawn(struct listener *l, uv_loop_t *loop, struct mesh_err *err)
{
	CLEAN_CLOSE int control = listen_on(l->keep, 0177, err);
	if (control < 0)
		return control;
	const char *argv[] = { "mesh-socket", l->keep, NULL };
	const int fds[] = { -1, -1, -1, l->fd, control };
	int rc = child_start_detached(
		loop, &(struct spawn){ l->shim, argv, .cwd = "/", .fds = fds, .n_fds = ARRAY_SIZE(fds) });
	if (rc)
		return mesh_fail(err, rc, "%s", l->shim);
	CLEAN_CLOSE int same = keeper_ask(l->keep, &l->conn);
	l->keepers++;
	return same >= 0 ? 0 : mesh_fail(err, MESH_E_RUNTIME, "%s does not answer", l->keep);
}

static void watch(struct listener *l);

static void on_unwatched(uv_handle_t *h)
{
	struct listener *l = CONTAINER_OF((uv_poll_t *)h, struct listener, poll);
	struct api *a = l->api;
	close(l->conn);
	l->conn = -1;
	l->polled = false;
	if (!a->closing && l->keepers < KEEPERS_MAX) {
		struct mesh_err err = { 0 };
		(void)unlink(l->keep); /* the keeper that has ended may still be closing it */
		if (keeper_spawn(l, a->loop, &err))
			log_warn("nobody keeps the API socket while meshd restarts reason=\"%s\"", err.msg);
		else
			watch(l);
	}
	api_handle_closed(a);
}

/* The keeper sends nothing, so a readable connection means that it has ended. */
static void on_keeper_gone(uv_poll_t *p, int, int)
{
	log_warn("the process that keeps the API socket while meshd restarts has ended; starting another");
	if (!uv_is_closing((uv_handle_t *)p))
		uv_close((uv_handle_t *)p, on_unwatched);
}

static void watch(struct listener *l)
{
	if (l->conn < 0 || uv_poll_init(l->api->loop, &l->poll, l->conn))
		return;
	api_handle_opened(l->api);
	l->polled = true;
	(void)uv_poll_start(&l->poll, UV_READABLE | UV_DISCONNECT, on_keeper_gone);
}

/* ---- what http_uv.c calls ---- */

static void dismiss_keeper(struct listener *l)
{
	(void)send(l->conn, "Q", 1, MSG_NOSIGNAL);
	close(l->conn);
	l->conn = -1;
}

/* Takes the socket of an earlier daemon, if path still is that socket. Else the keeper has to end. */
static int take_kept(struct listener *l, struct mesh_err *err)
{
	int fd = keeper_ask(l->keep, &l->conn);
	if (fd >= 0 && listens_at(fd, l->path)) {
		l->keepers++;
		return fd;
	}
	if (fd < 0 && l->conn >= 0)
		return mesh_fail(err, -EADDRINUSE, "socket %s: another daemon has it", l->path);
	if (fd >= 0) {
		struct sockaddr_un old = { 0 };
		socklen_t n = sizeof(old);
		if (!getsockname(fd, (struct sockaddr *)&old, &n) && listens_at(fd, old.sun_path))
			(void)unlink(old.sun_path);
		close(fd);
		dismiss_keeper(l);
	}
	return -ENOENT;
}

/* Whoever may use the socket of systemd may use the second one. */
static void copy_access(const char *from, const char *to)
{
	struct stat st;
	if (stat(from, &st) || chown(to, st.st_uid, st.st_gid) || chmod(to, st.st_mode & 0777))
		log_warn("only root can use the API socket in containers path=%s error=%s", to, strerror(errno));
}

int listener_open(struct api *a, const struct api_socket *s, struct listener **out, struct mesh_err *err)
{
	struct listener *l = XNEW(struct listener);
	*l = (struct listener){
		.api = a, .path = xstrdup(s->passed ? s->for_tasks : s->path), .conn = -1, .fd = -ENOENT
	};
	if (s->keep) {
		l->keep = xstrdup(s->keep);
		l->shim = xstrdup(s->shim);
		l->fd = take_kept(l, err);
	}
	if (l->fd == -ENOENT) {
		l->fd = listen_on(l->path, 0117, err);
		struct mesh_err why = { 0 };
		if (l->fd >= 0 && s->keep && keeper_spawn(l, a->loop, &why))
			log_warn("nobody keeps the API socket while meshd restarts reason=\"%s\"", why.msg);
	}
	int fd = l->fd;
	if (fd < 0) {
		listener_free(l);
		return fd;
	}
	*out = l;
	if (!s->passed)
		return fd;

	l->second = true;
	copy_access(s->path, l->path);
	return s->passed;
}

void api_socket_release(const char *keep)
{
	struct listener l;
	int fd = keeper_ask(keep, &l.conn);
	if (fd >= 0) {
		dismiss_keeper(&l);
		close(fd);
	} else if (l.conn >= 0) {
		close(l.conn);
	}
}

static void on_client(uv_poll_t *p, int, int)
{
	struct listener *l = CONTAINER_OF(p, struct listener, clients);
	int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd >= 0)
		api_serve(l->api, fd, NULL);
}

static void on_clients_closed(uv_handle_t *h)
{
	api_handle_closed(CONTAINER_OF((uv_poll_t *)h, struct listener, clients)->api);
}

void listener_watch(struct listener *l)
{
	watch(l);
	l->accepts = l->second && !uv_poll_init(l->api->loop, &l->clients, l->fd);
	if (!l->accepts)
		return;
	api_handle_opened(l->api);
	(void)uv_poll_start(&l->clients, UV_READABLE, on_client);
}

void listener_close(struct listener *l)
{
	if (l->conn < 0)
		(void)unlink(l->path);
	if (l->accepts)
		uv_close((uv_handle_t *)&l->clients, on_clients_closed);
	if (l->polled && !uv_is_closing((uv_handle_t *)&l->poll))
		uv_close((uv_handle_t *)&l->poll, on_unwatched);
}

void listener_free(struct listener *l)
{
	if (l->conn >= 0)
		close(l->conn);
	if (l->second)
		close(l->fd);
	free(l->path);
	free(l->keep);
	free(l->shim);
	free(l);
}
