/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/proxy/proxy.h"

#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "control/helpers/shared/jail.h"
#include "dataplane/state/proxy_fds.h"

#define FILES_MAX 65536 /* a connection takes two */
#define EVENTS_MAX 64
#define SWEEP_MS 10000

static void on_task_ended(struct proxy *, struct proxy_watch *, uint32_t)
{
	_exit(0);
}

static int watch(const struct proxy *p, int fd, struct proxy_watch *w)
{
	return epoll_ctl(p->epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){ EPOLLIN, { .ptr = w } });
}

static int raise_limit(void)
{
	struct rlimit files;
	if (getrlimit(RLIMIT_NOFILE, &files))
		return -1;
	files.rlim_cur = files.rlim_max = files.rlim_max < FILES_MAX ? files.rlim_max : FILES_MAX;
	return setrlimit(RLIMIT_NOFILE, &files);
}

static void give_up_root(void)
{
	static const struct confine_only ipv4[] = { { "socket", 0, AF_INET }, { 0 } };
	jail_forget_environment();
	confine(&(struct confine){ .name = PROXY_PROGRAM,
	                           .user = CONFINE_PROXY,
	                           .outlives = true,
	                           .calls = CONFINE_EPOLL "accept4 bind connect shutdown dup getsockname getpeername "
	                                                  "getsockopt setsockopt",
	                           .only = ipv4 });
}

static int serve(struct proxy *p)
{
	struct epoll_event events[EVENTS_MAX];
	struct timespec now;
	for (bool flows = false;; flows = datagram_sweep(p)) {
		int n = epoll_wait(p->epoll, events, EVENTS_MAX, flows ? SWEEP_MS : -1);
		if (n < 0 && errno != EINTR)
			return 1;
		clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
		p->now_s = now.tv_sec;
		for (int i = 0; i < n; i++) {
			struct proxy_watch *w = events[i].data.ptr;
			w->ready(p, w, events[i].events);
		}
		stream_sweep();
	}
}

int proxy_main(const char *ipv4)
{
	static struct proxy_watch tcp = { stream_accept }, udp = { datagram_receive }, task = { on_task_ended };
	sigset_t none;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	struct proxy p = { .epoll = epoll_create1(0) };
	if (inet_pton(AF_INET, ipv4, &p.task) != 1 || watch(&p, PROXY_FD_TCP, &tcp) || watch(&p, PROXY_FD_UDP, &udp) ||
	    watch(&p, PROXY_FD_TASK, &task) || raise_limit())
		return 1;
	pid_t child = fork();
	if (child)
		return child < 0;
	setsid();
	give_up_root();
	return serve(&p);
}
