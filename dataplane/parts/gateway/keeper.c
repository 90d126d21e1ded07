/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/gateway/keeper.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/pidfd.h>
#include <sys/wait.h>

#include "base/os/confined.h"
#include "base/os/pid_notes.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/parts/gateway/launch.h"

constexpr int EXIT_MS = 2000;

static bool ends_within(const struct keeper *h, int ms)
{
	return TEMP_FAILURE_RETRY(poll(&(struct pollfd){ h->pidfd, POLLIN }, 1, ms)) == 1;
}

bool keeper_has_ended(const struct keeper *h)
{
	return h->pid && ends_within(h, 0);
}

/* A child that is being started may have a copy of the descriptor, so closing it would not end the watch. */
static void let_go(struct keeper *h, const struct node *node)
{
	(void)epoll_ctl(node->epfd, EPOLL_CTL_DEL, h->pidfd, NULL); /* It may not be watched. */
	close(h->pidfd);
	h->pid = 0;
}

void keeper_stop(struct keeper *h, const struct node *node)
{
	siginfo_t info;
	if (!h->pid)
		return;

	(void)pidfd_send_signal(h->pidfd, SIGKILL, NULL, 0); /* It may have ended. */
	if (ends_within(h, EXIT_MS))
		(void)waitid(P_PIDFD, (id_t)h->pidfd, &info, WEXITED | WNOHANG); /* It may be no child. */
	pid_notes_remove(h->notes, h->pid);
	let_go(h, node);
}

void keeper_init(struct keeper *h, const struct node *node)
{
	CLEAN_VEC struct noted_pids earlier = { 0 };

	*h = (struct keeper){ .notes = xasprintf("%s/vpn", node->config.run_dir) };
	pid_notes_find(h->notes, &earlier);
	VEC_EACH(&earlier, const struct noted_pid, e) {
		h->pid = e->pid;
		h->pidfd = e->pidfd;
		if (earlier.len > 1 || node_watch_fd(node, h->pidfd))
			keeper_stop(h, node);
	}
}

void keeper_fini(struct keeper *h, const struct node *node)
{
	if (h->pid)
		let_go(h, node);
	free(TAKE(h->notes));
}

/* The child inherits the namespace of the thread. */
static int start_in_new_namespace(struct confined *child)
{
	CLEAN_CLOSE int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
	if (own < 0 || unshare(CLONE_NEWNET))
		return -errno;

	int rc = confined_start(child, CONFINED_SHIM, KEEPER_PROGRAM, NULL, 0);
	netns_leave(TAKE_FD(own));
	return rc;
}

/* The process waits for its byte, so none runs that the next daemon would not find. */
int keeper_start(struct keeper *h, const struct node *node, struct mesh_err *err)
{
	struct confined child = { 0 };
	int rc = start_in_new_namespace(&child);
	if (rc)
		return mesh_fail(err, rc, "starting " KEEPER_PROGRAM);

	h->pidfd = pidfd_open(child.pid, 0);
	if (h->pidfd < 0) {
		rc = mesh_fail(err, -errno, "starting " KEEPER_PROGRAM);
		confined_stop(&child);
		return rc;
	}

	h->pid = child.pid;
	pid_notes_add(h->notes, h->pid);
	rc = channel_send(child.channel, "", 1, NULL, 0);
	close(child.channel);
	if (!rc)
		rc = node_watch_fd(node, h->pidfd);
	if (rc)
		keeper_stop(h, node);
	return rc ? mesh_fail(err, rc, "starting " KEEPER_PROGRAM) : 0;
}
