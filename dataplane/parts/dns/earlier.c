/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/earlier.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "dataplane/parts/dns/messages.h"

#define FILE_MAX 4096
#define START_TIME_FIELD 20 /* of /proc/PID/stat, after the name (proc_pid_stat(5)) */

/* A pid is used again, but not within one tick. Returns NULL if there is no such process. The caller frees the text. */
static char *start_time(pid_t pid)
{
	CLEAN_FREE char *path = xasprintf("/proc/%d/stat", pid);
	CLEAN_BUF struct buf text = { 0 };
	const char *at = fs_read(path, FILE_MAX, &text, NULL) ? NULL : strrchr(buf_str(&text), ')');

	for (int i = 0; at && i < START_TIME_FIELD; i++)
		at = strchr(at + 1, ' ');
	return at ? xstrndup(at + 1, strcspn(at + 1, " ")) : NULL;
}

void earlier_note(const char *dir, pid_t pid)
{
	CLEAN_FREE char *started = dir ? start_time(pid) : NULL;
	if (!started)
		return;

	CLEAN_FREE char *path = xasprintf("%s/%d", dir, pid);
	struct mesh_err err = { 0 };
	if (fs_make_dirs(dir, 0700, &err) || fs_write(path, started, strlen(started), 0600, FS_CACHED, &err))
		log_warn("the next daemon will not find this resolver reason=\"%s\"", err.msg);
}

void earlier_forget(const char *dir, pid_t pid)
{
	if (!dir)
		return;

	CLEAN_FREE char *path = xasprintf("%s/%d", dir, pid);
	(void)unlink(path); /* It may not be there. */
	(void)rmdir(dir);   /* It may have other files. */
}

static bool is_noted(const char *dir, pid_t pid)
{
	CLEAN_FREE char *path = xasprintf("%s/%d", dir, pid), *started = start_time(pid);
	CLEAN_BUF struct buf noted = { 0 };
	return started && !fs_read(path, FILE_MAX, &noted, NULL) && streq(buf_str(&noted), started);
}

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
	CLEAN_DIR DIR *all = dir ? opendir(dir) : NULL;

	for (const struct dirent *e; all && (e = readdir(all));) {
		pid_t pid = atoi(e->d_name);
		CLEAN_CLOSE int pidfd = pidfd_open(pid, 0);
		if (pidfd < 0 || !is_noted(dir, pid)) {
			earlier_forget(dir, pid);
			continue;
		}
		int memory = borrow_memory(pidfd);
		vec_push(out, ((struct earlier){ pid, TAKE_FD(pidfd), memory }));
	}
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
			earlier_forget(dir, e->pid);
		}
		close(e->pidfd);
		close(e->memory);
	}
	vec_fini(all);
}
