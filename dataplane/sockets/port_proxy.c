/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/sockets/port_proxy.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <stddef.h>
#include <sys/pidfd.h>

#include "base/core/mem.h"
#include "base/os/spawn.h"
#include "dataplane/netlink/kern.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/redirect.h"
#include "dataplane/state/proxy_fds.h"

/* ---- decisions ---- */

static bool accepts(const struct sd_socks *listening, int protocol, const struct ip_addr *ip, uint32_t port)
{
	for (size_t i = 0; i < listening->len; i++)
		if (listening->data[i].protocol == protocol && sd_accepts(&listening->data[i], ip, (uint16_t)port))
			return true;
	return false;
}

static bool has_target(const struct dp_ports *ports, const struct dp_port *p)
{
	for (size_t i = 0; i < ports->len; i++)
		if (ports->data[i].protocol == p->protocol && ports->data[i].target == p->target)
			return true;
	return false;
}

/* Appends those of the published ports whose target has a listener on IPv4 and none on IPv6, each target once. Pure. */
static void port_proxy_plan(const struct port_proxy_task *t, const struct dp_ports *published,
                            const struct sd_socks *listening, struct dp_ports *out)
{
	for (size_t i = 0; i < published->len; i++) {
		struct dp_port p = { .protocol = published->data[i].protocol, .target = published->data[i].target };
		if (accepts(listening, p.protocol, &t->ip, p.target) &&
		    !accepts(listening, p.protocol, &t->ip6, p.target) && !has_target(out, &p))
			vec_push(out, p);
	}
}

static bool same_targets(const struct dp_ports *a, const struct dp_ports *b)
{
	bool same = a->len == b->len;
	for (size_t i = 0; i < a->len && same; i++)
		same = a->data[i].protocol == b->data[i].protocol && a->data[i].target == b->data[i].target;
	return same;
}

/* ---- the process ---- */

static int option(int fd, int level, int name, int value)
{
	return setsockopt(fd, level, name, &value, sizeof(value));
}

/* A socket that gets what the rules divert; -errno. */
static int open_diverted(int type, const struct ip_addr *ip6)
{
	struct sockaddr_in6 at = { .sin6_family = AF_INET6, .sin6_port = htons(PORT_PROXY_PORT) };
	CLEAN_CLOSE int fd = socket(AF_INET6, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	memcpy(&at.sin6_addr, ip6->b, sizeof(at.sin6_addr));
	if (fd < 0 || option(fd, IPPROTO_IPV6, IPV6_TRANSPARENT, 1) || option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1) ||
	    option(fd, SOL_SOCKET, SO_REUSEADDR, 1) || bind(fd, (struct sockaddr *)&at, sizeof(at)))
		return -errno;
	if (type == SOCK_STREAM ? listen(fd, SOMAXCONN) : option(fd, IPPROTO_IPV6, IPV6_RECVORIGDSTADDR, 1))
		return -errno;
	return TAKE_FD(fd);
}

/* A raw socket gets a copy of every datagram, unless its filter takes none. */
static int open_raw(void)
{
	struct sock_filter none = BPF_STMT(BPF_RET | BPF_K, 0);
	const struct sock_fprog filter = { 1, &none };
	CLEAN_CLOSE int fd = socket(AF_INET6, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_UDP);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) ||
	    option(fd, IPPROTO_IPV6, IPV6_CHECKSUM, offsetof(struct udphdr, check)))
		return -errno;
	return TAKE_FD(fd);
}

#define START_MS 30000

/* fds: from PROXY_FD_TCP on. Returns when the process has left a child behind. */
static int spawn(const struct port_proxy_task *t, const int *fds)
{
	char ip[IP_ADDR_TEXT_MAX];
	const char *argv[] = { PROXY_PROGRAM, ip, NULL }, *env[] = { NULL };
	int all[PROXY_FD_MAX] = { -1, -1, -1 };
	memcpy(all + PROXY_FD_TCP, fds, (PROXY_FD_MAX - PROXY_FD_TCP) * sizeof(*fds));
	ip_addr_format(&t->ip, ip);
	const struct spawn s = { t->program, argv, env, .fds = all, .n_fds = PROXY_FD_MAX, .close_others = true };
	int rc = spawn_run(&s, START_MS);
	return rc > 0 ? MESH_E_RUNTIME : rc;
}

/* The calling thread is in the task's namespace, which the process inherits. */
static int start(const struct port_proxy_task *t, struct mesh_err *err)
{
	int pidfd = pidfd_open(t->pid, 0), rc = pidfd < 0 ? -errno : 0;
	const int fds[] = { open_diverted(SOCK_STREAM, &t->ip6), open_diverted(SOCK_DGRAM, &t->ip6), open_raw(),
		            pidfd };
	for (size_t i = 0; i < ARRAY_SIZE(fds) && !rc; i++)
		rc = fds[i] < 0 ? fds[i] : 0;
	rc = rc ? rc : spawn(t, fds);
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	return rc ? mesh_fail(err, rc, PROXY_PROGRAM " at port %d of the task", PORT_PROXY_PORT) : 0;
}

/* The calling thread is in the task's namespace. */
static int route_clients(struct mesh_err *err)
{
	const struct kern_route r = { .ifindex = (int)if_nametoindex("lo"),
		                      .dst.b = { [10] = 0xff, 0xff, PROXY_CLIENTS_NET },
		                      .prefix = 8,
		                      .local = true };
	struct kern *k;
	int rc = kern_open(&k, err);
	if (rc)
		return rc;
	rc = kern_route_set(k, &r);
	kern_close(k);
	return rc ? mesh_fail(err, rc, "the task's route to %d.0.0.0/8", PROXY_CLIENTS_NET) : 0;
}

static int change(const struct port_proxy_task *t, const struct dp_ports *want, bool starts, struct mesh_err *err)
{
	const struct nft_diversion x = { t->table, &t->all6, want->data, want->len, t->ip6, PORT_PROXY_PORT };
	CLEAN_CLOSE int ns = netns_open(t->pid, err);
	int prev = ns < 0 ? ns : netns_enter(ns, err);
	if (prev < 0)
		return prev;
	int rc = want->len ? route_clients(err) : 0;
	if (!rc && starts)
		rc = start(t, err);
	if (!rc)
		rc = nft_divert(&x, err);
	netns_leave(prev);
	return rc;
}

int port_proxy_apply(struct port_proxy *have, const struct port_proxy_task *t, const struct dp_ports *published,
                     const struct sd_socks *listening, struct mesh_err *err)
{
	struct dp_ports want = { 0 };
	port_proxy_plan(t, published, listening, &want);
	bool runs = accepts(listening, IPPROTO_TCP, &t->ip6, PORT_PROXY_PORT), starts = want.len && !runs;
	bool stands = have->known ? same_targets(&have->ports, &want) : !runs;
	int rc = stands && !starts ? 0 : change(t, &want, starts, err);
	vec_fini(&have->ports);
	*have = (struct port_proxy){ .known = !rc, .ports = want };
	return rc;
}
