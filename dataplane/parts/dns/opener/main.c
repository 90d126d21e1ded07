/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/opener/main.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/confine.h"
#include "dataplane/parts/dns/opener/way.h"

#define SLICE_NS (100 * NS_PER_MS)
#define SLICE_ASKS_MAX 10000

struct opener {
	int home; /* the node's network namespace */
	bool has_daemon;
	struct dns_upstreams host;
	struct dns_opener_forward *forwards; /* mapped */
	size_t n_forwards;
	struct map askers; /* task id -> struct asker */
	size_t opened;     /* since the last DNS_OPENER_BUSY */
	int64_t slice_end;
	size_t slice_asks;
};

static void tell(enum dns_opener_news news)
{
	const uint8_t byte = (uint8_t)news;
	(void)send(CHANNEL_FD, &byte, 1, MSG_DONTWAIT | MSG_NOSIGNAL); /* The daemon may be gone. */
}

static void set_asker(struct opener *o, const struct dns_opener_order *order, int netns)
{
	CLEAN_FREE struct asker *old = map_del(&o->askers, order->task.s);
	if (old)
		close(old->netns);
	if (netns >= 0)
		*MAP_ENSURE(&o->askers, order->task.s, struct asker) =
			(struct asker){ netns, order->servers, order->restricted };
}

static void set_forwards(struct opener *o, size_t n, int fd)
{
	if (o->n_forwards)
		munmap(o->forwards, o->n_forwards * sizeof(*o->forwards));
	o->n_forwards = n;
	if (!n)
		return;

	o->forwards = mmap(NULL, n * sizeof(*o->forwards), PROT_READ, MAP_PRIVATE, fd, 0);
	if (o->forwards == MAP_FAILED)
		_exit(1); /* The next one gets all orders again. */
	close(fd);
}

static void take_order(struct opener *o)
{
	struct dns_opener_order order;
	int fds[CHANNEL_FDS_MAX];

	if (channel_receive(CHANNEL_FD, &order, sizeof(order), fds) <= 0)
		o->has_daemon = false;
	else if (order.kind == DNS_OPENER_HOST)
		o->host = order.servers;
	else if (order.kind == DNS_OPENER_TASK)
		set_asker(o, &order, fds[0]);
	else if (order.kind == DNS_OPENER_FORWARDS)
		set_forwards(o, order.n_forwards, fds[0]);
	else
		tell(DNS_OPENER_ALIVE);
}

/* task may be NULL. Returns NULL if the domain has other servers by now. */
static const struct dns_upstreams *servers_for(const struct opener *o, const struct asker *task,
                                               const struct dns_ask *ask)
{
	if (!ask->forward)
		return task ? &task->servers : &o->host;

	for (size_t i = 0; i < o->n_forwards; i++)
		if (o->forwards[i].id == ask->forward)
			return &o->forwards[i].servers;
	return NULL;
}

static int open_one(const struct opener *o, const struct dns_ask *ask)
{
	const struct asker *task = ID_EMPTY(ask->task) ? NULL : map_get(&o->askers, ask->task.s);
	const struct dns_upstreams *all = servers_for(o, task, ask);
	if ((!task && !ID_EMPTY(ask->task)) || !all || !all->n)
		return -ENOENT;

	const struct dns_upstream *to = &all->v[ask->server % all->n];
	return task ? way_from_task(task, o->home, to, ask) : way_from_here(to, ask);
}

/* A resolver that was taken over must not flood a server. */
static void pace(struct opener *o, size_t asks)
{
	int64_t now = clock_mono_ns();
	if (now < o->slice_end && (o->slice_asks += asks) > SLICE_ASKS_MAX)
		(void)poll(NULL, 0, (int)((o->slice_end - now) / NS_PER_MS) + 1);

	if (now >= o->slice_end) {
		o->slice_end = now + SLICE_NS;
		o->slice_asks = 0;
	}
}

/* False: the resolver has ended, or broken the rules. */
static bool take_asks(struct opener *o)
{
	struct dns_ask asks[DNS_ASKS_MAX];
	ssize_t bytes = channel_receive(DNS_RESOLVER_FD, asks, sizeof(asks), NULL);
	if (bytes <= 0 && bytes != -EMSGSIZE)
		return false;
	if (bytes < 0 || !dns_asks_are_valid(asks, (size_t)bytes)) {
		tell(DNS_OPENER_MALFORMED);
		return false;
	}

	size_t n = (size_t)bytes / sizeof(*asks), n_fds = 0;
	int fds[DNS_ASKS_MAX];
	uint32_t opened = 0;
	for (size_t i = 0; i < n; i++) {
		fds[n_fds] = open_one(o, &asks[i]);
		if (fds[n_fds] >= 0) {
			opened |= 1u << i;
			n_fds++;
		}
	}
	int rc = channel_send(DNS_RESOLVER_FD, &opened, sizeof(opened), fds, n_fds);
	for (size_t i = 0; i < n_fds; i++)
		close(fds[i]);

	o->opened += n_fds;
	if (o->opened >= DNS_FORWARDS_MAX) {
		o->opened = 0;
		tell(DNS_OPENER_BUSY);
	}
	pace(o, n);
	return !rc;
}

int dns_opener_main(void)
{
	static const struct confine_only only[] = {
		{ "socket", 0, AF_INET },
		{ "socket", 0, AF_INET6 },
		{ "socket", 0, AF_NETLINK },
		{ "setns", 1, CLONE_NEWNET },
		{ 0 },
	};
	static struct opener o = { .has_daemon = true };

	o.home = open("/proc/self/ns/net", O_RDONLY);
	signal(SIGTERM, SIG_IGN); /* The resolver may still need sockets for its last questions. */
	confine_raise_files_limit();
	confine(&(struct confine){ .name = DNS_OPENER_PROGRAM,
	                           .user = CONFINE_DNS_OPENER,
	                           .caps = CONFINE_CAP(CAP_SYS_ADMIN),
	                           .outlives = true,
	                           .counts_as_root = true,
	                           .calls = "connect shutdown getsockopt",
	                           .only = only });

	/* Orders go first, because the resolver may ask for a task as soon as the daemon has sent it. */
	for (;;) {
		struct pollfd fds[] = { { DNS_RESOLVER_FD, POLLIN }, { o.has_daemon ? CHANNEL_FD : -1, POLLIN } };
		if (poll(fds, ARRAY_SIZE(fds), -1) <= 0)
			continue;
		if (fds[1].revents)
			take_order(&o);
		else if (!take_asks(&o))
			return 0;
	}
}
