/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * UDP. Each client has a socket of its own towards the program. Answers leave by a raw socket, because a socket bound
 * to the program's port would keep the program from taking that port on IPv6 later.
 */
#include <netinet/udp.h>
#include <search.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "control/helpers/proxy/proxy.h"
#include "control/helpers/proxy/source.h"
#include "dataplane/state/proxy_fds.h"

#define IDLE_S 120
#define FLOWS_MAX 8192 /* beyond it, the flow that has been idle longest goes */

struct ends {
	struct in6_addr client, dialled;
	in_port_t client_port, port;
};
struct flow {
	struct proxy_watch watch;
	struct ends ends;
	int fd;
	struct sockaddr_in program; /* where it last answered from */
	int64_t used_s;
	TAILQ_ENTRY(flow) link;
};
static TAILQ_HEAD(flows, flow) by_use = TAILQ_HEAD_INITIALIZER(by_use);
static void *by_ends; /* tsearch(3) */
static size_t flows;
static char payload[65536];

static int compare(const void *a, const void *b)
{
	return memcmp(&((const struct flow *)a)->ends, &((const struct flow *)b)->ends, sizeof(struct ends));
}

static void touch(const struct proxy *p, struct flow *f)
{
	f->used_s = p->now_s;
	TAILQ_REMOVE(&by_use, f, link);
	TAILQ_INSERT_TAIL(&by_use, f, link);
}

static void on_answer(struct proxy *p, struct proxy_watch *w, uint32_t)
{
	struct flow *f = (struct flow *)w;
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct in6_pktinfo))] = { 0 };
	const struct in6_pktinfo from = { .ipi6_addr = f->ends.dialled };
	struct sockaddr_in6 to = { .sin6_family = AF_INET6, .sin6_addr = f->ends.client };
	struct sockaddr_in program = { 0 };
	socklen_t len = sizeof(program);
	ssize_t n = recvfrom(f->fd, payload, sizeof(payload), 0, (struct sockaddr *)&program, &len);
	if (n < 0 || program.sin_port != f->ends.port)
		return;
	f->program = program;
	struct udphdr udp = { .source = f->ends.port,
		              .dest = f->ends.client_port,
		              .len = htons((uint16_t)(sizeof(udp) + (size_t)n)) };
	struct iovec parts[] = { { &udp, sizeof(udp) }, { payload, (size_t)n } };
	struct msghdr m = { &to, sizeof(to), parts, 2, control, sizeof(control) };
	struct cmsghdr *c = CMSG_FIRSTHDR(&m);
	*c = (struct cmsghdr){ CMSG_LEN(sizeof(from)), IPPROTO_IPV6, IPV6_PKTINFO };
	memcpy(CMSG_DATA(c), &from, sizeof(from));
	(void)sendmsg(PROXY_FD_RAW, &m, 0); /* a datagram may be lost */
	touch(p, f);
}

/* A program on all addresses answers a local address from that same address, which a connected socket would not take. */
static bool set_source(const struct flow *f)
{
	if (source_is_task(&f->ends.client, &f->ends.dialled))
		return !connect(f->fd, (const struct sockaddr *)&f->program, sizeof(f->program));
	return source_bind(f->fd, &f->ends.client);
}

static bool dial(const struct proxy *p, struct flow *f)
{
	f->program = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = f->ends.port, .sin_addr = p->task };
	f->fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	if (f->fd < 0)
		return false;
	if (set_source(f) &&
	    !epoll_ctl(p->epoll, EPOLL_CTL_ADD, f->fd, &(struct epoll_event){ EPOLLIN, { .ptr = f } }) &&
	    tsearch(f, &by_ends, compare))
		return true;
	close(f->fd);
	return false;
}

/* The client's flow, a new one if it has none; NULL: there is no room. */
static struct flow *flow_of(const struct proxy *p, const struct ends *ends)
{
	const struct flow like = { .watch.ready = on_answer, .ends = *ends };
	struct flow **found = tfind(&like, &by_ends, compare), *f = found ? *found : malloc(sizeof(*f));
	if (found || !f)
		return f;
	*f = like;
	if (!dial(p, f)) {
		free(f);
		return NULL;
	}
	TAILQ_INSERT_TAIL(&by_use, f, link);
	flows++;
	return f;
}

void datagram_receive(struct proxy *p, struct proxy_watch *, uint32_t)
{
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct sockaddr_in6))];
	struct sockaddr_in6 client, dialled;
	struct iovec part = { payload, sizeof(payload) };
	struct msghdr m = { &client, sizeof(client), &part, 1, control, sizeof(control) };
	ssize_t n = recvmsg(PROXY_FD_UDP, &m, 0);
	const struct cmsghdr *c = n < 0 ? NULL : CMSG_FIRSTHDR(&m);
	if (!c || c->cmsg_level != IPPROTO_IPV6 || c->cmsg_type != IPV6_ORIGDSTADDR)
		return;
	memcpy(&dialled, CMSG_DATA(c), sizeof(dialled));
	struct flow *f =
		flow_of(p, &(struct ends){ client.sin6_addr, dialled.sin6_addr, client.sin6_port, dialled.sin6_port });
	if (!f)
		return;
	/* A datagram may be lost. */
	(void)sendto(f->fd, payload, (size_t)n, 0, (struct sockaddr *)&f->program, sizeof(f->program));
	touch(p, f);
}

bool datagram_sweep(const struct proxy *p)
{
	for (struct flow *f; (f = TAILQ_FIRST(&by_use)) && (flows > FLOWS_MAX || p->now_s - f->used_s >= IDLE_S);) {
		TAILQ_REMOVE(&by_use, f, link);
		tdelete(f, &by_ends, compare);
		close(f->fd);
		free(f);
		flows--;
	}
	return flows;
}
