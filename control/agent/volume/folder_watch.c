/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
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
#include "control/agent/volume/binds.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_walk.h"
#include "control/model/volumes/volumes.h"

/* The time of this file in the state directory is that of the last round. */
#define LAST_ROUND "/folders.watched"
#define WALK_MAX 200000  /* A larger tree counts as written. */
#define EVENTS_MAX 20000 /* A round reads so many events. The kernel queues 16384. */
#define WRITES (FAN_MODIFY | FAN_CLOSE_WRITE)

/* A writer is one writable bind mount or anonymous volume in one run of a container. */
struct writer {
	char *key, *source, *target;
	int pid; /* It is 0 if the container has ended. */
	int64_t created_at;
};

/* The group has a mark on a writer's mount. */
struct mark {
	char *key, *source; /* These are the writer's. */
	char *point;        /* The names of the mount's files begin with this, as long as its container exists. */
};

struct watched {
	struct str_list keys; /* These writers have been marked, or have ended. */
	bool asked;           /* This round has asked about the folder. */
};

struct folder_watch {
	int group; /* All folders share this fanotify group, because root may have only 128. It is -1 until the first mark. */
	struct VEC(struct writer) writers;
	struct map marks;        /* This maps the id of a mount to its struct mark. */
	struct map folders;      /* This maps a name to its struct watched. */
	struct str_list written; /* This round has read of writes to these sources. */
	const char *state_dir;
	int64_t began, last_round, this_round;
};

struct folder_watch *folder_watch_new(void)
{
	struct folder_watch *w = XNEW(struct folder_watch);
	w->group = -1;
	w->began = clock_wall_ns();
	return w;
}

int folder_watch_fd(const struct folder_watch *w)
{
	return w->group;
}

static void mark_free(struct mark *m)
{
	if (!m)
		return;

	free(m->key);
	free(m->source);
	free(m->point);
	free(m);
}

static void writer_fini(struct writer *w)
{
	free(w->key);
	free(w->source);
	free(w->target);
}

static void watched_free(struct watched *f)
{
	strs_clear(&f->keys);
	free(f);
}

void folder_watch_free(struct folder_watch *w)
{
	vec_fini_with(&w->writers, writer_fini);
	map_fini_with(&w->marks, mark_free);
	map_fini_with(&w->folders, watched_free);
	strs_clear(&w->written);
	mesh_clean_close(&w->group);
	free(w);
}

/* It takes source. */
static void add_writer(struct folder_watch *w, const struct atask *t, char *source, const char *target)
{
	const struct writer writer = {
		.key = xasprintf("%s %lld %s", t->rec.task.meta.id, (long long)t->rec.started_at, target),
		.source = source,
		.target = xstrdup(target),
		.pid = t->exit_seen || t->sm.phase == TK_END ? 0 : (int)t->rec.pid,
		.created_at = t->rec.created_at,
	};
	vec_push(&w->writers, writer);
}

static void add_writers(struct folder_watch *w, const struct atask *t)
{
	LIST_EACH(&t->rec.task.spec.container->mounts, const struct md_mount, m) {
		char *source = m->read_only ? NULL : md_task_mount_path(&t->rec.task, m);
		if (source)
			add_writer(w, t, source, m->target);
	}

	LIST_EACH(&t->rec.task.status.anonymous, const struct str_pair, mounted)
		add_writer(w, t, xasprintf("%s/%s/_data", t->a->volumes_dir, mounted->value), mounted->key);
}

void folder_watch_list_writers(struct folder_watch *w, const struct agent *a)
{
	vec_fini_with(&w->writers, writer_fini);
	w->this_round = clock_wall_ns();

	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (t->rec.started_at && t->rec.task.spec.container)
			add_writers(w, t);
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

/* Returns the id of the file's mount as a key, or NULL. The caller frees it. */
static char *mount_of(int fd)
{
	struct statx st;
	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, &st) || !(st.stx_mask & STATX_MNT_ID))
		return NULL;
	return xasprintf("%llu", (unsigned long long)st.stx_mnt_id);
}

/* Returns the file's path in its container, or "". The caller frees it. */
static char *name_of(int fd)
{
	CLEAN_FREE char *link = xasprintf("/proc/self/fd/%d", fd);
	char name[PATH_MAX];
	ssize_t n = readlink(link, name, sizeof(name));
	return xstrndup(name, (size_t)MAX(n, 0));
}

static bool mark(struct folder_watch *w, const struct writer *writer)
{
	if (has_inner_mount(writer->source))
		return false;
	if (w->group < 0)
		w->group = fanotify_init(FAN_CLASS_NOTIF | FAN_CLOEXEC | FAN_NONBLOCK,
		                         O_RDONLY | O_LARGEFILE | O_NONBLOCK | O_CLOEXEC);

	CLEAN_CLOSE int fd = w->group < 0 ? -1 : open_mount(writer);
	CLEAN_FREE char *id = fd < 0 ? NULL : mount_of(fd);
	CLEAN_FREE char *path = xasprintf("/proc/self/fd/%d", fd);
	if (!id || fanotify_mark(w->group, FAN_MARK_ADD | FAN_MARK_MOUNT, WRITES, AT_FDCWD, path))
		return false;

	struct mark *m = XNEW(struct mark);
	*m = (struct mark){ xstrdup(writer->key), xstrdup(writer->source), name_of(fd) };
	mark_free(map_put(&w->marks, id, m));
	return true;
}

/* Marks the new writers of the folder. Returns since when one of them may have written unwatched, or INT64_MAX. */
static int64_t mark_writers(struct folder_watch *w, struct watched *f, const char *path)
{
	struct str_list keys = { 0 };
	int64_t since = INT64_MAX;

	VEC_EACH(&w->writers, const struct writer, writer) {
		if (!path_below(writer->source, path))
			continue;

		bool known = strs_has(&f->keys, writer->key);
		if (!known)
			since = MIN(since, writer->created_at);
		if (known || !writer->pid || mark(w, writer))
			strs_add(&keys, writer->key);
	}

	strs_clear(&f->keys);
	f->keys = keys;
	return since;
}

static bool is_marked(const struct folder_watch *w, const struct writer *writer)
{
	MAP_FOREACH(&w->marks, e)
		if (streq(((const struct mark *)e->value)->key, writer->key))
			return true;
	return false;
}

bool folder_watch_mark_volume(struct folder_watch *w, const struct agent_volume *v)
{
	bool any_new = false;
	VEC_EACH(&w->writers, const struct writer, writer)
		if (writer->pid && streq(writer->source, v->mountpoint) && !is_marked(w, writer))
			any_new |= mark(w, writer);
	return any_new;
}

/* The kernel drops the mark of a mount that is gone. */
static void forget_marks_of_deleted_tasks(struct folder_watch *w)
{
	CLEAN_MAP struct map keys = { 0 };
	VEC_EACH(&w->writers, const struct writer, writer)
		map_put(&keys, writer->key, w);

	MAP_FOREACH(&w->marks, e)
		if (!map_has(&keys, ((const struct mark *)e->value)->key))
			mark_free(map_del(&w->marks, e->key));
}

/* ---- events ---- */

static bool is_cached(const struct mark *m, int file)
{
	CLEAN_FREE char *name = name_of(file);
	/* The names in a mount whose container is gone begin at that mount. */
	return folder_file_is_cached(m->source, path_below(name, m->point) ?: name);
}

/* The first write of data is all that matters, so the mark goes then. */
static void note_write(struct folder_watch *w, int file)
{
	CLEAN_FREE char *id = mount_of(file);
	const struct mark *m = id ? map_get(&w->marks, id) : NULL;
	if (m && is_cached(m, file))
		return;

	/* It fails if an earlier event has removed the mark. */
	(void)fanotify_mark(w->group, FAN_MARK_REMOVE | FAN_MARK_MOUNT, WRITES, file, NULL);
	if (!m)
		return;
	strs_add_once(&w->written, m->source);
	mark_free(map_del(&w->marks, id));
}

/* Returns false if an event was lost. A read of several events would not tell of one whose file cannot be opened. */
static bool read_events(struct folder_watch *w)
{
	bool whole = true;

	for (size_t n = 0; w->group >= 0 && n < EVENTS_MAX; n++) {
		struct fanotify_event_metadata event;
		ssize_t got = read(w->group, &event, sizeof(event));
		if (got < 0 && errno == EAGAIN)
			break;

		CLEAN_CLOSE int file = got == sizeof(event) ? event.fd : FAN_NOFD;
		if (file >= 0)
			note_write(w, file);
		else
			whole = false;
	}
	return whole;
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

	w->state_dir = state_dir;
	strs_clear(&w->written);
	if (!read_events(w))
		MAP_FOREACH(&w->folders, e)
			strs_clear(&((struct watched *)e->value)->keys);
	forget_marks_of_deleted_tasks(w);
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

static bool has_event(const struct folder_watch *w, const char *path)
{
	for (size_t i = 0; i < w->written.n; i++)
		if (path_below(w->written.v[i], path))
			return true;
	return false;
}

/* Returns since when services of an earlier daemon may have written a path that is new to the watch, or INT64_MAX. */
static int64_t earlier_use(const struct folder_watch *w, const char *path)
{
	int64_t first = binds_first_use(w->state_dir, path);
	return first < w->began ? first : INT64_MAX;
}

bool folder_watch_written(struct folder_watch *w, const struct agent_volume *v)
{
	if (folder_is_system(w->state_dir, v->path))
		return false;

	struct watched *f = MAP_ENSURE(&w->folders, v->name, struct watched);
	f->asked = true;

	if (has_event(w, v->path)) {
		/* The task may still write the directory after it was renamed. */
		if (!folder_proof_matches(&v->proof, v->path) || folder_has_files(v->path))
			return true;
		strs_clear(&f->keys);
	}

	int64_t since = mark_writers(w, f, v->path);
	if (!v->proof.watched)
		since = MIN(since, v->created_at);
	else if (v->proof.inode)
		since = MAX(since, w->last_round - NS_PER_SEC / 10); /* The times of files lag behind the clock. */
	else if (!v->stamp.generation)
		since = MIN(since, earlier_use(w, v->path));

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
