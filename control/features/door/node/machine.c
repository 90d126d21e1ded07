/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/machine.h"

#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/spec/routes/route.h"

#define SBIN "/usr/local/sbin:/usr/sbin:/sbin"
#define ACCOUNT "haproxy"
#define SPARE_ID 65529 /* Debian and systemd give this id to no account. */

static bool is_program(const char *path)
{
	struct stat st;
	return !stat(path, &st) && S_ISREG(st.st_mode) && (st.st_mode & S_IXOTH);
}

char *door_program_find(const char *name, struct mesh_err *err)
{
	if (strchr(name, '/')) {
		if (*name == '/' && is_program(name))
			return xstrdup(name);
		(void)mesh_fail(
			err, MESH_E_NOT_FOUND,
			"HAProxy is not installed as %.200s: --haproxy needs the whole path of a program that all "
			"users may run",
			name);
		return NULL;
	}

	const char *path = getenv("PATH");
	CLEAN_FREE char *dirs = xasprintf("%s:" SBIN, path ? path : "");
	char *rest = dirs;
	while (rest) {
		const char *dir = strsep(&rest, ":");
		CLEAN_FREE char *file = xasprintf("%s/%s", dir, name);
		if (*dir == '/' && is_program(file))
			return TAKE(file);
	}

	(void)mesh_fail(err, MESH_E_NOT_FOUND, "HAProxy is not installed: run 'apt install haproxy' on this node");
	return NULL;
}

struct door_user door_user_find(void)
{
	char text[4096];
	struct passwd entry;
	struct passwd *found = NULL;

	int rc = getpwnam_r(ACCOUNT, &entry, text, sizeof(text), &found);
	if (rc || !found || !entry.pw_uid || !entry.pw_gid)
		return (struct door_user){ SPARE_ID, SPARE_ID };
	return (struct door_user){ entry.pw_uid, entry.pw_gid };
}

int door_dir_make(const char *dir, struct door_user user, struct mesh_err *err)
{
	int rc = fs_make_dirs(dir, 0700, err);
	if (rc)
		return rc;

	if (chown(dir, 0, user.gid) || chmod(dir, S_ISGID | 0750))
		return mesh_fail(err, -errno, "%s: %s", dir, strerror(errno));
	return 0;
}

/* Stands in for a socket of IPv6 on a kernel without it. It gets a random abstract name, and no clients. */
static int listen_unused(void)
{
	const struct sockaddr_un unnamed = { AF_UNIX };
	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return -errno;

	if (bind(fd, (const struct sockaddr *)&unnamed, sizeof(sa_family_t)))
		return -errno;
	if (listen(fd, 0) || shutdown(fd, SHUT_WR))
		return -errno;
	return TAKE_FD(fd);
}

/* Binds fd to all addresses of its family. Returns 0, or -1 with errno. */
static int bind_any(int fd, int family, uint16_t port)
{
	const int on = 1;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)))
		return -1;

	if (family == AF_INET) {
		const struct sockaddr_in any4 = { .sin_family = AF_INET, .sin_port = htons(port) };
		return bind(fd, (const struct sockaddr *)&any4, sizeof(any4));
	}

	const struct sockaddr_in6 any6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
	if (setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)))
		return -1;
	return bind(fd, (const struct sockaddr *)&any6, sizeof(any6));
}

static int listen_on(int family, uint16_t port)
{
	CLEAN_CLOSE int fd = socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0 && family == AF_INET6 && errno == EAFNOSUPPORT)
		return listen_unused();
	if (fd < 0)
		return -errno;

	if (bind_any(fd, family, port) || listen(fd, INT_MAX))
		return -errno;
	return TAKE_FD(fd);
}

int door_ports_open(int fds[DOOR_PORT_SOCKETS], unsigned *failed_port, struct mesh_err *err)
{
	static const struct {
		int family;
		uint16_t port;
	} sockets[DOOR_PORT_SOCKETS] = {
		{ AF_INET, DOOR_HTTP_PORT },
		{ AF_INET, DOOR_HTTPS_PORT },
		{ AF_INET6, DOOR_HTTP_PORT },
		{ AF_INET6, DOOR_HTTPS_PORT },
	};

	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++)
		fds[i] = -1;

	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++) {
		int fd = listen_on(sockets[i].family, sockets[i].port);
		if (fd < 0) {
			door_ports_close(fds);
			*failed_port = sockets[i].port;
			return mesh_fail(err, fd, "cannot listen on port %u: %s", *failed_port, strerror(-fd));
		}
		fds[i] = fd;
	}
	return 0;
}

void door_ports_close(int fds[DOOR_PORT_SOCKETS])
{
	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++) {
		if (fds[i] >= 0)
			close(fds[i]);
		fds[i] = -1;
	}
}
