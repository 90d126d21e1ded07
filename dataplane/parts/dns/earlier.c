/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/earlier.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/core/mem.h"
#include "base/os/pid_notes.h"
#include "dataplane/parts/dns/messages.h"

/* The process may have put any file in that place. */
static int borrow_memory(int pidfd)
{
	CLEAN_CLOSE int fd = pidfd_getfd(pidfd, DNS_SHARED_FD, 0);
	int seals = fcntl(fd, F_GET_SEALS);
	struct stat st;

	if (seals < 0 || !(seals & F_SEAL_SHRINK) || fstat(fd, &st) || (size_t)st.st_size < sizeof(struct dns_memory))
		return -1;
	return TAKE_FD(fd);
}

void earlier_find(const char *dir, struct earlier_list *out)
{
	CLEAN_VEC struct noted_pids found = { 0 };

	pid_notes_find(dir, &found);
	VEC_EACH(&found, const struct noted_pid, p)
		vec_push(out, ((struct earlier){ p->pid, p->pidfd, borrow_memory(p->pidfd) }));
}

void earlier_signal(const struct earlier_list *all, int signal)
{
	VEC_EACH(all, const struct earlier, e)
		(void)pidfd_send_signal(e->pidfd, signal, NULL, 0); /* It may have ended. */
}

static bool has_ended(const struct earlier *e)
{
	return poll(&(struct pollfd){ e->pidfd, POLLIN }, 1, 0) == 1;
}

bool earlier_have_ended(const struct earlier_list *all)
{
	VEC_EACH(all, const struct earlier, e)
		if (!has_ended(e))
			return false;
	return true;
}

void earlier_fini(const char *dir, struct earlier_list *all)
{
	VEC_EACH(all, const struct earlier, e) {
		siginfo_t info;
		if (has_ended(e)) {
			/* It is a child only if this process has had another data plane before. */
			(void)waitid(P_PIDFD, (id_t)e->pidfd, &info, WEXITED | WNOHANG);
			pid_notes_remove(dir, e->pid);
		}
		close(e->pidfd);
		close(e->memory);
	}
	vec_fini(all);
}
