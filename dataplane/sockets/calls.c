/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which end of a connection began it: the other one has a socket that listens on its port. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "dataplane/dp.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/sockets/own_sockets.h"

/* States after a handshake. */
#define OPENED                                                                                                         \
	(1u << TCP_ESTABLISHED | 1u << TCP_FIN_WAIT1 | 1u << TCP_FIN_WAIT2 | 1u << TCP_TIME_WAIT |                     \
	 1u << TCP_CLOSE_WAIT | 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

int dp_open_sockets_of(pid_t pid)
{
	CLEAN_CLOSE int ns = netns_open(pid, NULL);
	if (ns < 0 || netns_is_current(ns))
		return ns < 0 ? ns : MESH_E_UNSUPPORTED;
	int prev = netns_enter(ns, NULL);
	if (prev < 0)
		return prev;
	int fd = sd_open(NULL);
	netns_leave(prev);
	return fd;
}

/* fd: of sock_diag, or an error. */
static int list_listeners(int fd, struct dp_listen_sockets *out)
{
	struct sd_socks all = { 0 };
	int rc = fd < 0 ? fd : dp_program_listening(fd, &all);
	VEC_EACH(&all, const struct sd_sock, s)
		vec_push(out, ((struct dp_listen_socket){ s->local, s->port, s->protocol, s->v6only }));
	vec_fini(&all);
	return rc;
}

int dp_listening(pid_t pid, struct dp_listen_sockets *out)
{
	CLEAN_CLOSE int fd = dp_open_sockets_of(pid);
	return list_listeners(fd, out);
}

/* A listener on all addresses is called on loopback, by IPv4 if it can: a task may have IPv6 turned off. */
static struct ip_addr address_to_call(const struct dp_listen_socket *s)
{
	static const struct ip_addr any4 = { { [10] = 0xff, 0xff } }, loopback6 = { { [15] = 1 } };
	static const struct ip_addr loopback4 = { { [10] = 0xff, 0xff, 127, 0, 0, 1 } };
	if (ip_addr_is_none(&s->addr))
		return s->v6only ? loopback6 : loopback4;
	return memcmp(&s->addr, &any4, sizeof(any4)) == 0 ? loopback4 : s->addr;
}

int dp_connect(pid_t pid, int protocol, const struct ip_addr *ip, uint16_t port)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port) };
	struct sockaddr_in6 to6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
	bool v4 = ip_addr_is_v4(ip);
	memcpy(&to.sin_addr, ip->b + 12, sizeof(to.sin_addr));
	memcpy(&to6.sin6_addr, ip->b, sizeof(to6.sin6_addr));
	CLEAN_CLOSE int fd =
		dp_socket(pid, v4 ? AF_INET : AF_INET6, protocol == IPPROTO_UDP ? SOCK_DGRAM : SOCK_STREAM);
	if (fd < 0)
		return fd;
	int rc = v4 ? connect(fd, (struct sockaddr *)&to, sizeof(to))
	            : connect(fd, (struct sockaddr *)&to6, sizeof(to6));
	return rc && errno != EINPROGRESS ? -errno : TAKE_FD(fd);
}

int dp_dial(pid_t pid, int protocol, uint16_t port, struct dp_listen_sockets *others)
{
	struct dp_listen_sockets all = { 0 };
	struct ip_addr best = { 0 };
	CLEAN_CLOSE int fd = dp_open_sockets_of(pid);
	if (fd == MESH_E_UNSUPPORTED) /* the container is on the host's network */
		fd = sd_open(NULL);
	int rc = list_listeners(fd, &all);
	VEC_EACH(&all, const struct dp_listen_socket, s) {
		struct ip_addr at = address_to_call(s);
		if (s->protocol != protocol)
			continue;
		if (s->port != port)
			vec_push(others, *s);
		if (s->port == port &&
		    (ip_addr_is_none(&best) || ip_addr_is_loopback(&at) > ip_addr_is_loopback(&best)))
			best = at;
	}
	vec_fini(&all);
	if (rc)
		return rc;
	return ip_addr_is_none(&best) ? -ECONNREFUSED : dp_connect(pid, protocol, &best, port);
}

int dp_calls(pid_t pid, struct dp_calls *out)
{
	struct sd_socks listening = { 0 }, socks = { 0 };
	CLEAN_CLOSE int fd = dp_open_sockets_of(pid);
	if (fd == MESH_E_UNSUPPORTED)
		return 0;
	int rc = fd < 0 ? fd : sd_listening(fd, &listening);
	if (!rc)
		rc = sd_dump(fd, IPPROTO_TCP, OPENED, &socks);
	if (!rc)
		rc = sd_dump(fd, IPPROTO_UDP, 1u << TCP_ESTABLISHED, &socks);
	for (size_t i = 0; i < socks.len; i++) {
		const struct sd_sock *s = &socks.data[i];
		bool called = sd_listens(&listening, s->protocol, s->port);
		struct dp_call c = { called ? s->peer : s->local, called ? s->local : s->peer,
			             called ? s->port : s->peer_port };
		if (!sd_is_inner(s))
			vec_push(out, c);
	}
	vec_fini(&listening);
	vec_fini(&socks);
	return rc;
}
