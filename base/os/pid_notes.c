/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/pid_notes.h"

#include <sys/pidfd.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "base/os/log.h"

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

void pid_notes_add(const char *dir, pid_t pid)
{
	CLEAN_FREE char *started = dir ? start_time(pid) : NULL;
	if (!started)
		return;

	CLEAN_FREE char *path = xasprintf("%s/%d", dir, pid);
	struct mesh_err err = { 0 };
	if (fs_make_dirs(dir, 0700, &err) || fs_write(path, started, strlen(started), 0600, FS_CACHED, &err))
		log_warn("the next daemon will not find this process pid=%d reason=\"%s\"", pid, err.msg);
}

void pid_notes_remove(const char *dir, pid_t pid)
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

void pid_notes_find(const char *dir, struct noted_pids *out)
{
	CLEAN_DIR DIR *all = dir ? opendir(dir) : NULL;

	for (const struct dirent *e; all && (e = readdir(all));) {
		pid_t pid = atoi(e->d_name);
		CLEAN_CLOSE int pidfd = pidfd_open(pid, 0);
		if (pidfd >= 0 && is_noted(dir, pid))
			vec_push(out, ((struct noted_pid){ pid, TAKE_FD(pidfd) }));
		else
			pid_notes_remove(dir, pid);
	}
}
