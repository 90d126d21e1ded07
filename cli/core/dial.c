/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/dial.h"

#include <errno.h>
#include <grp.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/text/url.h"
#include "cli/core/ssh.h"
#include "cli/core/tls.h"

char *dial_way_in(const char *path)
{
	struct stat st;
	const struct group *g = !stat(path, &st) && st.st_gid && st.st_mode & S_IWGRP ? getgrgid(st.st_gid) : NULL;

	return g ? xasprintf("sudo usermod -aG %s $USER", g->gr_name) : NULL;
}

/* The error ends with what to do. */
static int cannot_connect(const char *path, int code, struct mesh_err *err)
{
	bool denied = code == -EACCES || code == -EPERM;
	CLEAN_FREE char *join = denied ? dial_way_in(path) : NULL;

	(void)mesh_fail(err, MESH_E_CLOSED, "Cannot connect to the mesh daemon at unix://%s: %s. %s%s", path,
	                mesh_code_text(code),
	                !denied ? "Is meshd running? To start it: sudo systemctl start meshd"
	                : join  ? "Use sudo, or join the socket's group and log in again: "
	                        : "Use sudo",
	                join ? join : "");
	if (err)
		err->code = code;
	return code;
}

static int connect_unix(const char *path, struct mesh_err *err)
{
	struct sockaddr_un sa = { .sun_family = AF_UNIX };
	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (strlen(path) >= sizeof(sa.sun_path))
		return mesh_fail(err, MESH_E_INVALID, "socket path '%s' is too long", path);
	strcpy(sa.sun_path, path);
	if (fd < 0)
		return mesh_fail(err, -errno, "socket");
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0)
		return cannot_connect(path, -errno, err);
	return TAKE_FD(fd);
}

/* A silent stream would never learn that the daemon has given it up during an outage. This ends it after 40 s. */
static void keep_alive(int fd)
{
	/* None of these can fail on a TCP socket. */
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){ 1 }, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){ 10 }, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){ 5 }, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){ 6 }, sizeof(int));
}

static int connect_tcp(const char *host, struct mesh_err *err)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *list = NULL;
	struct url url = url_parse(host, URL_ADDRESS);
	const char *addr = url.rest.p;
	CLEAN_FREE char *name = url_part_dup(url.name);
	CLEAN_FREE char *port = url_part_dup(url.port);
	int fd = -1, saved = EINVAL;

	if (!url.port.p)
		return mesh_fail(err, MESH_E_INVALID, "'tcp://%s' has no port", addr);
	int rc = url.login.p ? EAI_NONAME : getaddrinfo(name, port, &hints, &list);
	if (rc)
		return mesh_fail(err, MESH_E_NOT_FOUND, "'%s': %s", addr, gai_strerror(rc));
	for (struct addrinfo *a = list; a && fd < 0; a = a->ai_next) {
		fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (fd >= 0 && connect(fd, a->ai_addr, a->ai_addrlen) < 0) {
			saved = errno;
			close(fd);
			fd = -1;
		}
	}
	freeaddrinfo(list);
	if (fd < 0)
		return mesh_fail(err, -saved, "Cannot connect to the mesh daemon at tcp://%s. Is meshd running?", addr);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int)); /* else small writes wait */
	keep_alive(fd);
	return tls_wanted() ? tls_connect(fd, name, err) : fd;
}

int dial(const char *host, struct mesh_err *err)
{
	const char *path = url_after(host, "unix");

	if (path)
		return connect_unix(path, err);
	if (url_after(host, "tcp"))
		return connect_tcp(host, err);
	if (url_after(host, "ssh"))
		return ssh_connect(host, err);
	if (host[0] == '/')
		return connect_unix(host, err);
	return mesh_fail(err, MESH_E_INVALID,
	                 "unable to parse host '%s': use unix:///path, tcp://host:port or ssh://[user@]host", host);
}

/* A stream over TLS in both directions takes six descriptors. */
void dial_allow_many(void)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files))
		return;
	files.rlim_cur = files.rlim_max < 16384 ? files.rlim_max : 16384;
	(void)setrlimit(RLIMIT_NOFILE, &files); /* then fewer connections fit */
}

int dial_lost(const char *host, bool begun, int rc, struct mesh_err *err)
{
	if (*tls_reason())
		return mesh_fail(err, MESH_E_TLS, "The daemon at %s refused this client: %s", host, tls_reason());
	if (url_after(host, "ssh") && !begun)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "No answer from the mesh daemon at %s. Is meshctl installed there, and may this user "
		                 "use the daemon's socket?",
		                 host);
	if (url_after(host, "tcp") && !tls_wanted() && !begun)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "The daemon at %s closed the connection. If it wants TLS, set DOCKER_TLS_VERIFY=1 and "
		                 "DOCKER_CERT_PATH (meshctl user add)",
		                 host);
	return rc;
}
