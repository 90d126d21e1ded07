/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/sockets.h"

#include <arpa/inet.h>
#include <errno.h>
#include <sys/pidfd.h>
#include <sys/socket.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "dataplane/netlink/sockdiag.h"

static struct sockaddr_in own_addr(void)
{
	return (struct sockaddr_in){ .sin_family = AF_INET,
		                     .sin_port = htons(DNS_PORT),
		                     .sin_addr.s_addr = htonl(0x7f00000b) };
}

static int open_at(struct sockaddr_in sa, int *udp, int *tcp)
{
	CLEAN_CLOSE int u = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	CLEAN_CLOSE int t = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int one = 1;
	if (u < 0 || t < 0 || setsockopt(t, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) < 0 ||
	    bind(u, (struct sockaddr *)&sa, sizeof(sa)) < 0 || bind(t, (struct sockaddr *)&sa, sizeof(sa)) < 0 ||
	    listen(t, 64) < 0)
		return -errno;
	*udp = TAKE_FD(u);
	*tcp = TAKE_FD(t);
	return 0;
}

int dns_sockets_open(int *udp, int *tcp, struct mesh_err *err)
{
	int rc = open_at(own_addr(), udp, tcp);
	return rc ? mesh_fail(err, rc, "resolver at 127.0.0.11:53") : 0;
}

int dns_sockets_open_any(const char *addr, int *udp, int *tcp, struct mesh_err *err)
{
	int rc = open_at((struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = inet_addr(addr) }, udp, tcp);
	return rc ? mesh_fail(err, rc, "resolver at %s", addr) : 0;
}

uint16_t dns_socket_chosen_port(int fd)
{
	struct sockaddr_in sa = { 0 };
	return getsockname(fd, (struct sockaddr *)&sa, &(socklen_t){ sizeof(sa) }) ? 0 : ntohs(sa.sin_port);
}

uint16_t dns_socket_port(int fd, int type)
{
	struct sockaddr_in sa = { 0 };
	socklen_t len = sizeof(sa), tlen = sizeof(int);
	int got = 0, listening = 0;
	if (getsockname(fd, (struct sockaddr *)&sa, &len) < 0 || getsockopt(fd, SOL_SOCKET, SO_TYPE, &got, &tlen) < 0)
		return 0;
	if (type == SOCK_STREAM && (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listening, &tlen) < 0 || !listening))
		return 0;
	bool ours = got == type && sa.sin_family == AF_INET && sa.sin_addr.s_addr == own_addr().sin_addr.s_addr;
	return ours ? ntohs(sa.sin_port) : 0;
}

static bool is_own_address(const struct dns_upstream *u)
{
	struct sockaddr_storage to, from = { 0 };
	socklen_t len = dns_upstream_sockaddr(u, &to);
	CLEAN_CLOSE int fd = socket(to.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (connect(fd, (struct sockaddr *)&to, len) || getsockname(fd, (struct sockaddr *)&from, &len))
		return false;

	/* The kernel calls an address of its own from that address. */
	if (to.ss_family == AF_INET)
		return !memcmp(&((struct sockaddr_in *)&from)->sin_addr, u->ip.b + 12, 4);
	return !memcmp(&((struct sockaddr_in6 *)&from)->sin6_addr, u->ip.b, 16);
}

void dns_upstreams_find_links(struct dns_upstreams *all)
{
	for (struct dns_upstream *u = all->v; u < all->v + all->n; u++)
		if (*u->link)
			u->ifindex = if_nametoindex(u->link) ?: (uint32_t)strtoul(u->link, NULL, 10);
}

void dns_upstreams_locate(struct dns_upstreams *all)
{
	dns_upstreams_find_links(all);
	for (struct dns_upstream *u = all->v; u < all->v + all->n; u++)
		u->is_node = *u->link || (!ip_addr_is_loopback(&u->ip) && is_own_address(u));
}

static bool maps_a_socket(pid_t child)
{
	CLEAN_FREE char *path = xasprintf("/proc/%d/maps", child);
	CLEAN_FILE FILE *maps = fopen(path, "re");
	for (char line[256]; maps && fgets(line, sizeof(line), maps);)
		if (strstr(line, " socket:["))
			return true;
	return false;
}

bool dns_sockets_held(pid_t child, struct dns_held *out)
{
	CLEAN_FREE char *path = xasprintf("/proc/%d/fd", child);
	CLEAN_CLOSE int pidfd = pidfd_open(child, 0);
	CLEAN_DIR DIR *fds = opendir(path);
	for (const struct dirent *e; fds && (e = readdir(fds));) {
		CLEAN_CLOSE int fd = e->d_name[0] == '.' ? -1 : pidfd_getfd(pidfd, atoi(e->d_name), 0);
		uint64_t netns = fd < 0 ? 0 : sd_netns(fd);
		if (netns)
			vec_push(out, netns);
	}
	return !maps_a_socket(child);
}
