/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/io.h"
#include "control/helpers/shared/overlay.h"
#include "control/helpers/shim/shim.h"
#include "control/helpers/shared/subpath.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

static int fail(char *why, const char *what)
{
	snprintf(why, SHIM_LINE_MAX, "%s: %s", what, strerror(errno));
	return -1;
}

/* crun refuses hybrid cgroups unless unified/cgroup.controllers is empty. It checks nothing else. */
static int mask_file(const struct conf *c, char *why)
{
	if (!*c->mask)
		return 0;
	int fd = open("empty", O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
	if (fd < 0)
		return fail(why, "empty file");
	close(fd);
	return mount("empty", c->mask, NULL, MS_BIND, NULL) ? fail(why, "mask cgroup.controllers") : 0;
}

static int mount_root(const struct conf *c, char *why)
{
	if (!*c->lower)
		return 0;
	return overlay_mount_root(c->lower) ? fail(why, "mount the root filesystem") : 0;
}

/*
 * Mounts another container's /dev/shm at "shm". The kernel binds no mount of another namespace, so this process enters
 * that namespace for a moment and takes a copy of the mount out of it.
 */
static int share_shm(const struct conf *c, char *why)
{
	char path[64];
	if (!c->shm_pid)
		return 0;
	snprintf(path, sizeof(path), "/proc/%d/ns/mnt", c->shm_pid);
	int here = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
	int own = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC), theirs = open(path, O_RDONLY | O_CLOEXEC);
	if (here < 0 || own < 0 || theirs < 0 || setns(theirs, CLONE_NEWNS))
		return fail(why, "the mounts of the other container");
	int shm = open_tree(AT_FDCWD, "/dev/shm", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	int code = errno;
	if (setns(own, CLONE_NEWNS) || fchdir(here))
		return fail(why, "back to the own mounts");
	errno = code;
	if (shm < 0 || (mkdir("shm", 0755) && errno != EEXIST) ||
	    move_mount(shm, "", AT_FDCWD, "shm", MOVE_MOUNT_F_EMPTY_PATH))
		return fail(why, "/dev/shm of the other container");
	close(here);
	close(own);
	close(theirs);
	close(shm);
	return 0;
}

static int put_file(const struct shim_file *f, const uint8_t *p)
{
	char path[64];
	snprintf(path, sizeof(path), "files/%.15s", f->name);
	int fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return -1;
	int rc = write_all(fd, p, f->len) || fchown(fd, f->uid, f->gid) || fchmod(fd, f->mode & 07777) ? -1 : 0;
	close(fd);
	return rc;
}

static int put_by_name(const struct shim_file *f, const uint8_t *p, char *why)
{
	if (!strncmp(f->name, SHIM_ARCHIVE, strlen(SHIM_ARCHIVE)))
		return shipped_unpack(f->name, p, f->len, why);
	if (!strncmp(f->name, SHIM_FOLDER, strlen(SHIM_FOLDER)))
		return shipped_merge(f->name, p, f->len, why);
	return put_file(f, p) ? fail(why, "write a secret") : 0;
}

/* Secrets and configs are on a tmpfs that only this mount namespace has. */
static int put_files(const struct conf *c, char *why)
{
	if (!c->files_len)
		return 0;
	if (mount("tmpfs", "files", "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0711"))
		return fail(why, "mount secrets");
	const uint8_t *p = c->files, *end = c->files + c->files_len;
	while (p < end) {
		struct shim_file f;
		if ((size_t)(end - p) < sizeof(f)) {
			errno = EPROTO;
			return fail(why, "secrets");
		}
		memcpy(&f, p, sizeof(f));
		p += sizeof(f);
		if (f.len > (size_t)(end - p)) {
			errno = EPROTO;
			return fail(why, "secrets");
		}
		f.name[sizeof(f.name) - 1] = '\0';
		if (put_by_name(&f, p, why))
			return -1;
		p += f.len;
	}
	return 0;
}

static int lo_up(char *why)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return fail(why, "socket");
	struct ifreq r = { .ifr_name = "lo", .ifr_flags = IFF_UP | IFF_RUNNING };
	int rc = ioctl(fd, SIOCSIFFLAGS, &r);
	close(fd);
	return rc ? fail(why, "lo up") : 0;
}

static int dns_socket(int type, int port, int at, bool shared)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_port = htons((uint16_t)port) };
	a.sin_addr.s_addr = htonl(0x7f00000b);
	int one = 1, fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -1;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	if (shared) /* each task of a pod has its own; whichever gets a query, meshd answers */
		setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &one, sizeof(one));
	if (bind(fd, (struct sockaddr *)&a, sizeof(a)) || (type == SOCK_STREAM && listen(fd, 64)) ||
	    dup3(fd, at, O_CLOEXEC) < 0)
		return -1;
	close(fd);
	return 0;
}

/* The resolver's sockets in the task's network namespace. meshd gets them with pidfd_getfd. */
static int dns_open(int port, bool shared, char *why)
{
	if (dns_socket(SOCK_DGRAM, port, SHIM_DNS_UDP_FD, shared) ||
	    dns_socket(SOCK_STREAM, port, SHIM_DNS_TCP_FD, shared))
		return fail(why, "resolver socket at 127.0.0.11");
	return 0;
}

/* Mounts of the host appear here, and none of here on the host, except below the shared directories. */
static int follow_host(const struct conf *c, char *why)
{
	int fd[SHIM_SHARES];
	if (c->shares > SHIM_SHARES) {
		errno = E2BIG;
		return fail(why, "bind mounts with shared propagation");
	}
	for (int i = 0; i < c->shares; i++) {
		fd[i] = open_tree(AT_FDCWD, c->share[i], OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
		if (fd[i] < 0)
			return fail(why, c->share[i]);
	}
	if (mount(NULL, "/", NULL, MS_SLAVE | MS_REC, NULL))
		return fail(why, "mount propagation");
	for (int i = 0; i < c->shares; i++) {
		if (move_mount(fd[i], "", AT_FDCWD, c->share[i], MOVE_MOUNT_F_EMPTY_PATH))
			return fail(why, c->share[i]);
		close(fd[i]);
	}
	return 0;
}

int setup_all(const struct conf *c, char why[SHIM_LINE_MAX])
{
	if (c->join && setns(SHIM_NET_FD, CLONE_NEWNET))
		return fail(why, "join the pod's network");
	if (c->join)
		close(SHIM_NET_FD);
	if (unshare(CLONE_NEWNS | (c->netns && !c->join ? CLONE_NEWNET : 0)))
		return fail(why, "unshare");
	int rc = follow_host(c, why);
	if (!rc)
		rc = mask_file(c, why);
	if (!rc)
		rc = mount_root(c, why);
	if (!rc)
		rc = put_files(c, why);
	if (!rc)
		rc = subpaths_mount(why, SHIM_LINE_MAX);
	if (!rc)
		rc = share_shm(c, why);
	if (!rc && c->netns)
		rc = lo_up(why);
	if (!rc && c->dns)
		rc = dns_open(c->dns_port, c->pod, why);
	return rc;
}
