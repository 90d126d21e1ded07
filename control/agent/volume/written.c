/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/written.h"

#include <fcntl.h>
#include <fts.h>
#include <string.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_options.h"

#define ENTRIES_MAX 200000        /* A larger tree counts as written. */
#define FILLED_AT "/../filled-at" /* This empty file is beside _data. */

void volume_note_filled(const char *data)
{
	CLEAN_FREE char *path = xasprintf("%s" FILLED_AT, data);
	(void)unlink(path);
	(void)mknod(path, S_IFREG | 0600, 0); /* Without it, only the times of modification count. */
}

/* ---- one volume ---- */

static bool is_after(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

struct moments {
	struct timespec created;
	struct timespec filled; /* It is zero if it was not noted. */
};

static bool is_born_after(const FTSENT *e, struct timespec moment)
{
	struct statx st;
	if (!is_after(e->fts_statp->st_ctim, moment))
		return false;
	if (statx(AT_FDCWD, e->fts_path, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) || !(st.stx_mask & STATX_BTIME))
		return true;
	return is_after((struct timespec){ st.stx_btime.tv_sec, st.stx_btime.tv_nsec }, moment);
}

/* The image's files keep their times of modification in the volume, but so do those that a task unpacks from an archive. */
static bool is_new_file(const FTSENT *e, const struct moments *at)
{
	const struct stat *st = e->fts_statp;
	if (e->fts_info != FTS_F && e->fts_info != FTS_SL)
		return false;
	/* The runtime makes an empty, executable file as the mount point of a single file. */
	if (!st->st_size && st->st_mode & S_IXUSR)
		return false;
	return is_after(st->st_mtim, at->created) || (at->filled.tv_sec && is_born_after(e, at->filled));
}

/* A task may be making its cache just now: the tag is empty at first, and may come after the walk has entered the directory. */
static bool is_of_cache(const FTSENT *e, const char *top)
{
	return streq(e->fts_name, "CACHEDIR.TAG") || folder_file_is_cached(top, e->fts_path + strlen(top));
}

static struct moments moments_of(const struct agent_volume *v)
{
	struct moments at = { .created = { v->created_at / NS_PER_SEC, v->created_at % NS_PER_SEC } };
	CLEAN_FREE char *note = xasprintf("%s" FILLED_AT, v->mountpoint);
	struct stat st;
	if (!stat(note, &st))
		at.filled = st.st_mtim;
	return at;
}

static bool has_new_file(const struct work *w, const struct agent_volume *v)
{
	const struct moments at = moments_of(v);
	char *paths[] = { v->mountpoint, NULL };
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR | FTS_XDEV, NULL);
	if (!tree)
		return true;

	bool found = false;
	FTSENT *e;
	for (size_t n = 0; !found && (e = fts_read(tree)); n++) {
		if (e->fts_info == FTS_D && folder_is_cache(e->fts_path))
			(void)fts_set(tree, e, FTS_SKIP); /* It fails only for an unknown instruction. */
		found = n >= ENTRIES_MAX || work_cancelled(w) ||
		        (is_new_file(e, &at) && !is_of_cache(e, v->mountpoint));
	}
	(void)fts_close(tree); /* It was only read. */
	return found;
}

bool volume_is_written(struct work *w, const struct agent_volume *v)
{
	if (volume_kind_of(&v->options) != VOLUME_PLAIN || volume_remote(agent_of(w), v->mountpoint))
		return false;

	/* The times of files that a restore or a move has brought say nothing. */
	if (v->restored || v->stamp.services.n || v->stamp.role != COPY_CURRENT)
		return !volume_empty(v->mountpoint);
	return has_new_file(w, v);
}

/* ---- on a thread ---- */

struct search {
	struct work w;
	struct str_list volumes, written;
	agent_written_fn cb;
	void *arg;
};

static void search_run(struct work *w)
{
	struct search *s = CONTAINER_OF(w, struct search, w);
	for (size_t i = 0; i < s->volumes.n; i++) {
		SCH_LOCAL(agent_volume, v);
		if (!volume_read(agent_of(w)->volumes_dir, s->volumes.v[i], &v) && volume_is_written(w, &v))
			strs_add(&s->written, s->volumes.v[i]);
	}
}

static void search_done(struct work *w, int status)
{
	CLEAN_FREE struct search *s = CONTAINER_OF(w, struct search, w);
	s->cb(s->arg, status ? &s->volumes : &s->written);
	strs_clear(&s->volumes);
	strs_clear(&s->written);
}

void agent_find_written(struct agent *a, const struct str_list *volumes, agent_written_fn cb, void *arg)
{
	struct search *s = XNEW(struct search);
	*s = (struct search){ .cb = cb, .arg = arg };
	strs_add_all(&s->volumes, volumes);
	work_group_start(&a->work, &s->w, WORK_DISK, search_run, search_done);
}

struct removal {
	struct work w;
	char *name;
	bool is_unwritten;
};

static void removal_run(struct work *w)
{
	struct removal *r = CONTAINER_OF(w, struct removal, w);
	SCH_LOCAL(agent_volume, v);
	r->is_unwritten = !volume_read(agent_of(w)->volumes_dir, r->name, &v) && !volume_is_written(w, &v);
}

static void removal_done(struct work *w, int status)
{
	CLEAN_FREE struct removal *r = CONTAINER_OF(w, struct removal, w);
	CLEAN_FREE char *name = r->name;
	if (status || !r->is_unwritten || agent_volume_in_use(agent_of(w), name))
		return;

	struct mesh_err err = { 0 };
	if (agent_volume_remove(agent_of(w), name, true, &err))
		log_warn("an anonymous volume stays volume=%s reason=\"%s\"", name, err.msg);
}

void volume_remove_unwritten(struct agent *a, const char *name)
{
	struct removal *r = XNEW(struct removal);
	r->name = xstrdup(name);
	work_group_start(&a->work, &r->w, WORK_DISK, removal_run, removal_done);
}
