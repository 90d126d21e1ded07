/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Loads images from a file that a client on this machine has open, so that the client need not send it. The client names
 * the descriptor; which process it is, the kernel knows. The client may talk to us through another process, or from
 * another machine, so it also says which file it means.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/api/images/images.h"
#include "control/blocking/remote.h"

/* The loop reads the file, so it must not be on a share. */
static bool is_local(int pid, int number)
{
	CLEAN_FREE char *link = xasprintf("/proc/%d/fd/%d", pid, number);
	char path[PATH_MAX] = "";
	return readlink(link, path, sizeof(path) - 1) > 0 && !remote_path(pid, "", path);
}

/* Returns a copy of the descriptor that the process at the other end of the connection has as number. */
static int copy_from(struct MHD_Connection *conn, int number)
{
	const union MHD_ConnectionInfo *i = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD);
	struct ucred peer = { 0 };
	socklen_t n = sizeof(peer);
	if (!i || getsockopt(i->connect_fd, SOL_SOCKET, SO_PEERCRED, &peer, &n))
		return -1;
	CLEAN_CLOSE int process = peer.pid > 0 && is_local(peer.pid, number) ? pidfd_open(peer.pid, 0) : -1;
	return process < 0 ? -1 : pidfd_getfd(process, number, 0);
}

/* Is it the file that the client means, and may the client read it? */
static bool is_meant(int fd, const char *identity)
{
	struct stat st;
	char is[FS_IDENTITY];
	int flags = fcntl(fd, F_GETFL);
	if (flags < 0 || flags & O_PATH || (flags & O_ACCMODE) == O_WRONLY || fstat(fd, &st) || !S_ISREG(st.st_mode))
		return false;
	fs_identity(&st, is);
	return streq(is, identity);
}

void api_mesh_image_load(struct req *r)
{
	const char *identity = req_query(r, "file");
	char path[64];
	int64_t number;
	struct mesh_err err = { 0 };
	int rc = req_number(r, "fd", -1, &number, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	r->upload_fd = r->client || number < 0 || number > INT32_MAX ? -1 : copy_from(r->conn, (int)number);
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", getpid(), r->upload_fd);
	if (r->upload_fd < 0 || !identity || !is_meant(r->upload_fd, identity) || access(path, R_OK))
		req_error(r, 409, "this daemon cannot read the client's file: send it to /images/load");
	else if (need_images(r))
		image_load_reply(r, path, IMAGES_LENT);
}
