/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>

#include "base/core/mem.h"
#include "control/helpers/httpd/messages.h"
#include "control/meshd/scrape.h"
#include "control/net/net.h"
#include "control/process/resident_uv.h"

#define BACKLOG 64

static_assert(HTTPD_PIECE_MAX == RESIDENT_MESSAGE_MAX, "each end has room for the other's messages");

struct scrape {
	const struct scrape_ops *ops;
	void *arg;
	struct resident *process;
};

const char *scrape_answer(const struct scrape_ops *ops, void *arg, const void *p, size_t n, struct buf *answer)
{
	struct metrics_question q = { 0 };
	CLEAN_BUF struct buf body = { 0 };
	bool well = true;
	if (n == sizeof(q))
		memcpy(&q, p, n);
	if (q.kind == METRICS_HEALTH)
		well = ops->health(arg, q.port, &body);
	else if (q.kind == METRICS_TEXT && !q.port)
		ops->metrics(arg, &body);
	else
		return "it sent an unknown question";
	httpd_answer_put(answer, well ? 200 : 503, &body);
	return NULL;
}

static const char *on_message(void *arg, const void *p, size_t n, struct buf *answer)
{
	const struct scrape *s = arg;
	return scrape_answer(s->ops, s->arg, p, n, answer);
}

/* Returns the socket or -errno. At "::" it also takes clients of IPv4, whatever the machine's default is. */
static int listen_at(const struct sockaddr_storage *at)
{
	const int on = 1, off = 0;
	CLEAN_CLOSE int fd = socket(at->ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) ||
	    (at->ss_family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off))) ||
	    bind(fd, (const struct sockaddr *)at, sizeof(*at)) || listen(fd, BACKLOG))
		return -errno;
	return TAKE_FD(fd);
}

int scrape_open(uv_loop_t *loop, const char *addr, const struct scrape_ops *ops, void *arg, struct scrape **out,
                struct mesh_err *err)
{
	static const struct resident_ops process = { METRICS_PROGRAM, on_message };
	struct sockaddr_storage sa = { 0 };
	char host[256];
	uint16_t port;
	int rc = net_addr_parse(addr, 9323, host, sizeof(host), &port, err);
	if (rc)
		return rc;
	if (uv_ip4_addr(host, port, (struct sockaddr_in *)&sa) && uv_ip6_addr(host, port, (struct sockaddr_in6 *)&sa))
		return mesh_fail(err, MESH_E_INVALID, "--metrics-addr %s: must be an address and a port", addr);
	int fd = listen_at(&sa);
	if (fd < 0)
		return mesh_fail(err, fd, "--metrics-addr %s", addr);
	struct scrape *s = *out = XNEW(struct scrape);
	*s = (struct scrape){ .ops = ops, .arg = arg };
	s->process = resident_start(loop, &process, s, fd);
	return 0;
}

void scrape_close(struct scrape *s)
{
	if (s)
		resident_close(s->process);
	free(s);
}
