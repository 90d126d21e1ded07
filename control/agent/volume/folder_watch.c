/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_watch.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/fanotify.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/syscalls.h"
#include "base/text/path.h"
#include "control/agent/core/agent_state.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_walk.h"
#include "control/model/volumes/volumes.h"

/* The time of this file in the state directory is that of the last round. */
#define LAST_ROUND "/folders.watched"
#define WALK_MAX 200000 /* A larger tree counts as written. */

/* A writer is one writable bind mount in one run of a container. */
struct writer {
	char *key, *source, *target;
	int pid; /* It is 0 if the container has ended. */
	int64_t created_at;
};

struct watched {
	int fd;               /* This fanotify group has a mark on the mount of each writer. It is -1 without one. */
	struct str_list keys; /* These writers have been marked, or have ended. */
	bool asked;           /* This round has asked about the folder. */
};

struct folder_watch {
	struct VEC(struct writer) writers;
	struct map folders; /* This maps a name to its struct watched. */
	int64_t last_round, this_round;
};

struct folder_watch *folder_watch_new(void)
{
	return XNEW(struct folder_watch);
}

static void writer_fini(struct writer *w)
{
	free(w->key);
	free(w->source);
	free(w->target);
}

static void watched_free(struct watched *f)
{
	mesh_clean_close(&f->fd);
	strs_clear(&f->keys);
	free(f);
}

void folder_watch_free(struct folder_watch *w)
{
	vec_fini_with(&w->writers, writer_fini);
	map_fini_with(&w->folders, watched_free);
	free(w);
}

static void add_writer(struct folder_watch *w, const struct atask *t, const struct md_mount *m)
{
	char *source = m->read_only ? NULL : md_task_mount_path(&t->rec.task, m);
	if (!source)
		return;

	const struct writer writer = {
		.key = xasprintf("%s %lld %s", t->rec.task.meta.id, (long long)t->rec.started_at, m->target),
		.source = source,
		.target = xstrdup(m->target),
		.pid = t->exit_seen || t->sm.phase == TK_END ? 0 : (int)t->rec.pid,
		.created_at = t->rec.created_at,
	};
	vec_push(&w->writers, writer);
}

void folder_watch_list_writers(struct folder_watch *w, const struct agent *a)
{
	vec_fini_with(&w->writers, writer_fini);
	w->this_round = clock_wall_ns();

	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (t->rec.started_at && t->rec.task.spec.container)
			LIST_EACH(&t->rec.task.spec.container->mounts, const struct md_mount, m)
				add_writer(w, t, m);
	}
}

/* ---- marks ---- */

/* Returns the writer's mount of its source, or -1. */
static int open_mount(const struct writer *w)
{
	CLEAN_FREE char *root_path = xasprintf("/proc/%d/root", w->pid);
	CLEAN_CLOSE int root = open(root_path, O_PATH | O_CLOEXEC);
	struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS };
	CLEAN_CLOSE int fd = root < 0 ? -1 : sys_openat2(root, w->target, &how);

	struct stat inside, outside;
	if (fd < 0 || fstat(fd, &inside) || stat(w->source, &outside))
		return -1;
	return inside.st_dev == outside.st_dev && inside.st_ino == outside.st_ino ? TAKE_FD(fd) : -1;
}

/* A mark does not cover the mounts below its own. */
static bool has_inner_mount(const char *path)
{
	CLEAN_STRS struct str_list points = { 0 };
	fs_mounts_below(path, &points);
	return points.n && !streq(points.v[points.n - 1], path);
}

static bool mark(struct watched *f, const struct writer *w)
{
	if (has_inner_mount(w->source))
		return false;
	if (f->fd < 0)
		f->fd = fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC, O_RDONLY);

	CLEAN_CLOSE int fd = f->fd < 0 ? -1 : open_mount(w);
	CLEAN_FREE char *path = xasprintf("/proc/self/fd/%d", fd);
	return fd >= 0 &&
	       !fanotify_mark(f->fd, FAN_MARK_ADD | FAN_MARK_MOUNT, FAN_MODIFY | FAN_CLOSE_WRITE, AT_FDCWD, path);
}

/* Marks the new writers of the folder. Returns since when one of them may have written unwatched, or INT64_MAX. */
static int64_t mark_writers(const struct folder_watch *w, struct watched *f, const char *path)
{
	struct str_list keys = { 0 };
	int64_t since = INT64_MAX;

	VEC_EACH(&w->writers, const struct writer, writer) {
		if (!path_below(writer->source, path))
			continue;

		bool known = strs_has(&f->keys, writer->key);
		if (!known)
			since = MIN(since, writer->created_at);
		if (known || !writer->pid || mark(f, writer))
			strs_add(&keys, writer->key);
	}

	strs_clear(&f->keys);
	f->keys = keys;
	return since;
}

/* ---- a round ---- */

void folder_watch_begin(struct folder_watch *w, const char *state_dir)
{
	CLEAN_FREE char *path = xasprintf("%s" LAST_ROUND, state_dir);
	struct stat st;

	if (!w->last_round && !stat(path, &st))
		w->last_round = folder_time(st.st_mtim);
	if (w->last_round > w->this_round) /* The clock was set back. */
		w->last_round = 0;
}

struct unwatched {
	const char *path;
	int64_t since;
};

/* The runtime makes empty files as mount points, and chown in an entrypoint changes only the ctime. */
static bool is_older(void *arg, const char *name, const struct stat *st)
{
	const struct unwatched *u = arg;
	if (!st->st_size || folder_time(st->st_ctim) < u->since)
		return true;

	CLEAN_FREE char *file = xasprintf("%s%s%s", u->path, *name ? "/" : "", name);
	struct statx born;
	if (folder_time(st->st_mtim) >= u->since || statx(AT_FDCWD, file, 0, STATX_BTIME, &born))
		return false;
	return (born.stx_mask & STATX_BTIME) &&
	       folder_time((struct timespec){ born.stx_btime.tv_sec, born.stx_btime.tv_nsec }) < u->since;
}

static bool has_event(const struct watched *f)
{
	struct pollfd ready = { .fd = f->fd, .events = POLLIN };
	return f->fd >= 0 && poll(&ready, 1, 0) > 0;
}

bool folder_watch_written(struct folder_watch *w, const struct agent_volume *v)
{
	struct watched *f = map_get(&w->folders, v->name);
	if (!f) {
		f = XNEW(struct watched);
		f->fd = -1;
		map_put(&w->folders, v->name, f);
	}
	f->asked = true;

	if (has_event(f)) {
		/* The task may still write the directory after it was renamed. */
		if (!folder_proof_matches(&v->proof, v->path) || folder_has_files(v->path))
			return true;
		mesh_clean_close(&f->fd);
		f->fd = -1;
		strs_clear(&f->keys);
	}

	int64_t since = mark_writers(w, f, v->path);
	if (!v->proof.watched)
		since = MIN(since, v->created_at);
	else if (v->proof.inode)
		since = MAX(since, w->last_round - NS_PER_SEC / 10); /* The times of files lag behind the clock. */

	if (since == INT64_MAX || folder_walk(v->path, WALK_MAX, is_older, &(struct unwatched){ v->path, since }))
		return false;
	return folder_has_files(v->path);
}

void folder_watch_end(struct folder_watch *w, const char *state_dir)
{
	MAP_FOREACH(&w->folders, e) {
		struct watched *f = e->value;
		if (f->asked)
			f->asked = false;
		else
			watched_free(map_del(&w->folders, e->key));
	}
	w->last_round = w->this_round;
	if (!w->folders.count)
		return;

	CLEAN_FREE char *path = xasprintf("%s" LAST_ROUND, state_dir);
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const struct timespec at = { w->this_round / NS_PER_SEC, w->this_round % NS_PER_SEC };
	if (fd >= 0)
		(void)futimens(fd, (const struct timespec[]){ at, at }); /* With an earlier time, more files count. */
}
