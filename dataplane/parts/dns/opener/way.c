/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/opener/way.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <sched.h>

#include "base/os/io.h"
#include "dataplane/wire/wire.h"

/* A connected UDP socket could still send to any address, unless it is shut down. */
int way_from_here(const struct dns_upstream *to, const struct dns_ask *ask)
{
	struct sockaddr_storage ss;
	socklen_t len = dns_upstream_sockaddr(to, &ss);
	CLEAN_CLOSE int fd = socket(ss.ss_family, (ask->tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, 0);
	if (fd < 0 || (connect(fd, (struct sockaddr *)&ss, len) && errno != EINPROGRESS))
		return -errno;
	if (!ask->tcp && (send(fd, ask->question, ask->len, 0) < 0 || shutdown(fd, SHUT_WR)))
		return -errno;
	return TAKE_FD(fd);
}

/* A given route is the default route that meshd has given the task, which leads through the node. */
enum route { ROUTE_NONE, ROUTE_GIVEN, ROUTE_OWN };

static enum route route_to(const struct ip_addr *to)
{
	size_t size = ip_addr_is_v4(to) ? 4 : 16;
	struct {
		struct nlmsghdr head;
		struct rtmsg route;
		struct rtattr dst;
		uint8_t addr[16];
	} m = { { (uint32_t)(sizeof(m) - sizeof(m.addr) + size), RTM_GETROUTE, NLM_F_REQUEST },
		{ .rtm_family = size == 4 ? AF_INET : AF_INET6, .rtm_flags = RTM_F_FIB_MATCH },
		{ (uint16_t)RTA_LENGTH(size), RTA_DST } };
	memcpy(m.addr, to->b + sizeof(to->b) - size, size);

	CLEAN_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK, NETLINK_ROUTE);
	if (send(fd, &m, m.head.nlmsg_len, 0) < 0 || recv(fd, &m, sizeof(m), 0) < (ssize_t)sizeof(m))
		return ROUTE_NONE;
	if (m.head.nlmsg_type != RTM_NEWROUTE)
		return ROUTE_NONE;
	return !m.route.rtm_dst_len && m.route.rtm_protocol == WIRE_PROTOCOL ? ROUTE_GIVEN : ROUTE_OWN;
}

/* A closed port of the loopback refuses while the question is sent. */
static bool is_refused(int fd)
{
	int error = 0;
	socklen_t len = sizeof(error);
	return fd == -ECONNREFUSED || (!getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) && error == ECONNREFUSED);
}

#define BY_NODE (-EREMOTE)

/* The node asks only where that bypasses no way of the task's own, such as a VPN. */
static int open_in_task(const struct asker *task, const struct dns_upstream *to, const struct dns_ask *ask)
{
	static const struct ip_addr outside = { .b = { [10] = 0xff, 0xff, 198, 51, 100, 1 } };
	if (ask->internal)
		return way_from_here(to, ask);
	if (to->is_node || (task->restricted && route_to(&to->ip) == ROUTE_GIVEN))
		return BY_NODE;

	int fd = way_from_here(to, ask);
	if (ip_addr_is_loopback(&to->ip) && is_refused(fd)) {
		close(fd);
		return route_to(&outside) == ROUTE_OWN ? -ECONNREFUSED : BY_NODE;
	}
	bool lacks_ipv6 = !ip_addr_is_v4(&to->ip) && (fd == -ENETUNREACH || fd == -EADDRNOTAVAIL);
	return lacks_ipv6 && (ip_addr_is_loopback(&to->ip) || route_to(&outside) == ROUTE_GIVEN) ? BY_NODE : fd;
}

int way_from_task(const struct asker *task, int home, const struct dns_upstream *to, const struct dns_ask *ask)
{
	if (setns(task->netns, CLONE_NEWNET))
		return -errno;

	int fd = open_in_task(task, to, ask);
	if (setns(home, CLONE_NEWNET))
		_exit(1); /* It would ask the node's servers from a task. */
	return fd == BY_NODE ? way_from_here(to, ask) : fd;
}
