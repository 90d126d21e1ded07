/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/connect.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/meshd/worker/tcp_info.h"
#include "control/agent/containers.h"
#include "control/loop/handle_uv.h"
#include "control/meshd/worker/network.h"

#define TICK_MS 20
#define STARTS_A_TICK 8 /* all nodes connect to the same programs, whose queues may be short */
#define ACCEPTS_A_TICK 16
#define AGAIN_NS (200 * NS_PER_MS)
#define TRACED_NS (700 * NS_PER_MS) /* by then the called node traces, and sees the rule that rejects */
#define ANSWER_NS (900 * NS_PER_MS) /* the task repeats its SYN-ACK after a second */
#define STALLS_MAX 3
#define ECHO_BYTES 1000
#define LISTEN_NS (20 * NS_PER_SEC) /* if the manager does not end the question */

struct attempt {
	struct doctor_order order;
	struct doctor_result *result;
	int fd;
	bool over, open;
	uint16_t local_port; /* kept for later tries, so that the drops of all belong to it */
	size_t got;
	unsigned stalls;
	uint32_t heard;       /* segments that had come when the handshake ended */
	int64_t began, again; /* again: when the next try is due */
};
struct connector {
	struct meshd *m;
	uv_timer_t timer;
	struct VEC(struct attempt) attempts;
	struct str_list orders; /* the attempts borrow from them */
	struct doctor_news news;
	struct map drops; /* those that were sent */
	int watcher;
	struct rpc_call *call;
};
union place {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* ip: NULL for all addresses of the family. */
static union place place_of(bool v4, const struct ip_addr *ip, uint16_t port)
{
	union place p = { .v6 = { .sin6_family = v4 ? AF_INET : AF_INET6, .sin6_port = htons(port) } };
	if (ip && v4)
		memcpy(&p.v4.sin_addr, ip->b + 12, 4);
	else if (ip)
		memcpy(&p.v6.sin6_addr, ip->b, 16);
	return p;
}

static void close_socket(struct attempt *a)
{
	if (a->fd >= 0)
		close(a->fd);
	a->fd = -1;
}

static void finish(struct attempt *a, int end)
{
	/* A reset leaves nothing in the tasks' kernels that "policy record" would take for their own connection. */
	static const struct linger reset = { .l_onoff = 1 };
	if (a->fd >= 0)
		(void)setsockopt(a->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
	close_socket(a);
	a->result->end = end;
	a->over = true;
}

/* 0: it has ended. */
static pid_t process_of(const struct meshd *m, const char *container)
{
	struct agent_container task;
	if (streq(container, DOCTOR_PROXY))
		return NODE_PARTS_FIRST(&m->parts, process);
	return m->agent && !agent_find_container(m->agent, container, &task, NULL) ? task.pid : 0;
}

/* False: the task has ended, or errno says why there is no socket. */
static bool open_socket(const struct connector *c, struct attempt *a)
{
	static const int on = 1;
	pid_t pid = *a->order.container ? process_of(c->m, a->order.container) : 0;
	if (*a->order.container && !pid)
		return false;
	a->fd = dp_socket(pid, ip_addr_is_v4(&a->order.address) ? AF_INET : AF_INET6,
	                  a->order.verb == DOCTOR_ECHO ? SOCK_DGRAM : SOCK_STREAM);
	errno = a->fd < 0 ? -a->fd : 0;
	return a->fd >= 0 && !setsockopt(a->fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
}

/* ---- listeners ----------------------------------------------------------------------------------- */

static void listen_there(const struct connector *c, struct attempt *a)
{
	static const int on = 1; /* two runs of the doctor may overlap */
	union place at = place_of(ip_addr_is_v4(&a->order.address), &a->order.address, a->order.port);
	a->over = true;
	a->began = clock_mono_ns();
	errno = 0;
	if (open_socket(c, a) && !setsockopt(a->fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof(on)) &&
	    !bind(a->fd, &at.any, sizeof(at)) && !listen(a->fd, ACCEPTS_A_TICK)) {
		a->result->end = DOCTOR_OPENED;
		return;
	}
	if (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL) { /* the task lacks the address */
		a->result->end = DOCTOR_FAILED;
		a->result->error = xstrdup(strerror(errno));
	}
	close_socket(a);
}

static void serve(struct attempt *a, int64_t now)
{
	static const uint8_t zeros[DOCTOR_TASK_BYTES];
	static const int room = 4 * DOCTOR_TASK_BYTES;
	for (int i = 0; i < ACCEPTS_A_TICK; i++) {
		CLEAN_CLOSE int fd = accept4(a->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (fd < 0)
			break;
		(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof(room));
		(void)!send(fd, zeros, sizeof(zeros), MSG_NOSIGNAL); /* the caller reports what it misses */
	}
	if (now - a->began > LISTEN_NS)
		close_socket(a);
}

/* ---- connections --------------------------------------------------------------------------------- */

static void note_local(struct attempt *a)
{
	union place p = { 0 };
	socklen_t len = sizeof(p);
	struct ip_addr ip = { .b = { [10] = 0xff, [11] = 0xff } };
	char text[DOCTOR_PLACE_MAX];
	if (getsockname(a->fd, &p.any, &len))
		return;
	if (p.any.sa_family == AF_INET)
		memcpy(ip.b + 12, &p.v4.sin_addr, 4);
	else
		memcpy(ip.b, &p.v6.sin6_addr, 16);
	a->local_port = ntohs(p.v4.sin_port);
	str_set(&a->result->local, doctor_place(&ip, a->local_port, text));
}

static void on_error(struct attempt *a, int error, int64_t now)
{
	a->result->end = error == ECONNREFUSED ? DOCTOR_REFUSED : DOCTOR_FAILED;
	str_set(&a->result->error, strerror(error));
	close_socket(a);
	a->open = false;
	a->got = 0;
	bool once_more = a->order.verb == DOCTOR_OPEN;
	a->again = now + (once_more ? TRACED_NS : AGAIN_NS);
	a->over = a->again - a->began >= (once_more ? 2 * TRACED_NS : DOCTOR_WAIT_S * NS_PER_SEC);
}

/* The kernel holds the handshake's last ACK for 200 ms. The reset comes first, so the program accepts nothing. */
static void withhold_ack(int fd)
{
	static const int on = 1;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &on, sizeof(on)); /* else it sees an empty connection */
}

static void dial(const struct connector *c, struct attempt *a, int64_t now)
{
	bool v4 = ip_addr_is_v4(&a->order.address);
	union place from = place_of(v4, NULL, a->local_port), to = place_of(v4, &a->order.address, a->order.port);
	if (!open_socket(c, a)) {
		finish(a, DOCTOR_UNTRIED);
		return;
	}
	if (a->order.verb == DOCTOR_OPEN || a->order.verb == DOCTOR_INSIST)
		withhold_ack(a->fd);
	if (a->local_port)
		(void)!bind(a->fd, &from.any, sizeof(from)); /* another port does as well */
	if (connect(a->fd, &to.any, sizeof(to)) && errno != EINPROGRESS)
		on_error(a, errno, now);
	else
		note_local(a);
}

static void read_on(struct attempt *a, int64_t now)
{
	uint8_t bytes[DOCTOR_TASK_BYTES];
	ssize_t n = recv(a->fd, bytes, sizeof(bytes), 0);
	if (n > 0 && (a->got += (size_t)n) >= DOCTOR_TASK_BYTES)
		finish(a, DOCTOR_OPENED);
	else if (!n || (n < 0 && errno != EAGAIN))
		on_error(a, n ? errno : ECONNRESET, now);
}

/*
 * The kernel sends a window probe when a socket leaves the repair mode. The other end answers it, and its program still
 * has nothing to accept.
 */
static void probe(struct attempt *a)
{
	static const int on = TCP_REPAIR_ON, off = TCP_REPAIR_OFF;
	a->heard = tcp_segments_in(a->fd);
	if (setsockopt(a->fd, IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on)) ||
	    setsockopt(a->fd, IPPROTO_TCP, TCP_REPAIR, &off, sizeof(off)))
		a->heard = 0;
}

/* A program with a short queue drops packets while all nodes call it, so a stall has to repeat at other moments. */
static void await_answer(struct attempt *a, int64_t now)
{
	bool answered = !a->heard || tcp_segments_in(a->fd) != a->heard;
	/* After a SYN cookie the probe ends the handshake, and gets no answer. A FIN gets one; only the first call sends it. */
	if (!answered && now - a->began > ANSWER_NS / 3)
		(void)shutdown(a->fd, SHUT_WR);
	if (!answered && now - a->began <= ANSWER_NS)
		return;

	finish(a, answered ? DOCTOR_OPENED : DOCTOR_STALLED);
	if (answered || ++a->stalls == STALLS_MAX)
		return;
	a->over = a->open = false;
	a->local_port = 0;
	a->again = now + (int64_t)((a->order.number * 7 + a->stalls * 5) % 16) * 2 * TICK_MS * NS_PER_MS;
}

static void await_echo(struct attempt *a, int64_t now)
{
	uint8_t bytes[ECHO_BYTES] = { 0 };
	if (recv(a->fd, bytes, sizeof(bytes), 0) == sizeof(bytes)) {
		finish(a, DOCTOR_OPENED);
	} else if (now - a->began > DOCTOR_WAIT_S * NS_PER_SEC) {
		finish(a, DOCTOR_SILENT);
	} else if (now >= a->again) {
		a->again = now + AGAIN_NS;
		(void)!send(a->fd, bytes, sizeof(bytes), 0); /* the silence is reported */
	}
}

static void look(struct attempt *a, int64_t now)
{
	struct pollfd p = { .fd = a->fd, .events = POLLOUT };
	int error = 0;
	socklen_t len = sizeof(error);
	if (!a->open && poll(&p, 1, 0) > 0) {
		(void)getsockopt(a->fd, SOL_SOCKET, SO_ERROR, &error, &len); /* cannot fail on a socket */
		/* A program may reset a connection that it has accepted. */
		if (error && error != ECONNRESET && error != EPIPE) {
			on_error(a, error, now);
			return;
		}
		a->open = true;
		a->began = now;
		if (!*a->order.container)
			probe(a);
	}
	if (a->open && a->order.verb != DOCTOR_FETCH)
		await_answer(a, now);
	else if (a->open)
		read_on(a, now);
	if (!a->over && a->fd >= 0 && now - a->began > DOCTOR_WAIT_S * NS_PER_SEC)
		finish(a, a->open ? DOCTOR_STALLED : a->result->end != DOCTOR_UNTRIED ? a->result->end : DOCTOR_SILENT);
}

static void ask_proxy(const struct connector *c, struct attempt *a)
{
	a->fd = NODE_PARTS_FIRST(&c->m->parts, ask_route, a->order.route) ?: -1;
	if (a->fd < 0)
		finish(a, DOCTOR_UNTRIED);
}

static void hear_proxy(const struct connector *c, struct attempt *a, int64_t now)
{
	int rc = NODE_PARTS_FIRST(&c->m->parts, route_answer, a->fd) ?: -ENOTSUP;
	if (rc > 0 || rc == -ENOTSUP)
		finish(a, rc > 0 ? DOCTOR_OPENED : DOCTOR_UNTRIED);
	else if (rc != -EAGAIN)
		on_error(a, rc == -ENOENT ? ECONNREFUSED : -rc, now);
	else if (now - a->began > DOCTOR_WAIT_S * NS_PER_SEC)
		finish(a, a->result->end != DOCTOR_UNTRIED ? a->result->end : DOCTOR_SILENT);
}

static void on_tick(uv_timer_t *t)
{
	struct connector *c = t->data;
	int64_t now = clock_mono_ns();
	unsigned starts = 0;
	bool done = true;
	for (size_t i = 0; i < c->attempts.len; i++) {
		struct attempt *a = &c->attempts.data[i];
		if (a->fd >= 0 && a->order.verb == DOCTOR_LISTEN) {
			serve(a, now);
		} else if (a->fd >= 0 && a->order.verb == DOCTOR_ASK) {
			hear_proxy(c, a, now);
		} else if (a->fd >= 0 && a->order.verb == DOCTOR_ECHO) {
			await_echo(a, now);
		} else if (a->fd >= 0) {
			look(a, now);
		} else if (!a->over && (a->began ? now >= a->again : starts++ < STARTS_A_TICK)) {
			a->began = a->began ? a->began : now;
			if (a->order.verb == DOCTOR_ASK)
				ask_proxy(c, a);
			else
				dial(c, a, now);
		}
		done &= a->over;
	}
	if (done && !c->news.done) {
		c->news.done = true;
		rpc_send(c->call, &c->news);
	}
}

/* ---- drops --------------------------------------------------------------------------------------- */

static void on_event(void *arg, const struct dp_event *e, const struct mesh_err *err)
{
	struct connector *c = arg;
	if (err || !streq(e->protocol, "tcp") || !e->reason || !*e->reason || !e->from || !e->to ||
	    c->drops.count >= DOCTOR_DROPS_MAX)
		return;
	CLEAN_FREE char *key = xasprintf("%s %s", e->from, e->to);
	struct doctor_drop drop = { e->from, e->to, e->reason, e->text };
	if (!map_put(&c->drops, key, c))
		rpc_send(c->call, &(struct doctor_news){ .drops = { &drop, 1 } });
}

/* ---- start and end ------------------------------------------------------------------------------- */

static void cancel(void *job)
{
	struct connector *c = job;
	if (c->watcher >= 0)
		network_unwatch(c->m->network, c->watcher);
	vec_fini_with(&c->attempts, close_socket);
	map_fini(&c->drops);
	strs_clear(&c->orders);
	sch_clear(&doctor_news_schema, &c->news);
	handle_close_free(&c->timer, c);
}

void connect_serve(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const struct str_list *orders = &call->request->args;
	if (!orders->n) {
		rpc_end(call, 0, NULL);
		return;
	}
	struct connector *c = XNEW(struct connector);
	struct dp_filter drops = { .drops = true };
	*c = (struct connector){ .m = m, .call = call };
	for (size_t i = 0; i < orders->n && i < DOCTOR_ORDERS_MAX; i++) {
		struct attempt a = { .fd = -1 };
		strs_add(&c->orders, orders->v[i]);
		if (doctor_order_parse(c->orders.v[i], &a.order))
			continue;
		LIST_ADD(&c->news.results)->number = a.order.number;
		vec_push(&c->attempts, a);
	}
	for (size_t i = 0; i < c->attempts.len; i++) {
		c->attempts.data[i].result = &c->news.results.v[i];
		if (c->attempts.data[i].order.verb == DOCTOR_LISTEN)
			listen_there(c, &c->attempts.data[i]);
	}
	c->watcher = network_watch(m->network, &drops, on_event, c, NULL); /* without it, no drops are named */
	(void)uv_timer_init(m->loop, &c->timer);                           /* cannot fail */
	c->timer.data = c;
	(void)uv_timer_start(&c->timer, on_tick, TICK_MS, TICK_MS);
	rpc_defer(call, cancel, c);
}
