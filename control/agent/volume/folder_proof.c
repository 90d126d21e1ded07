/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_proof.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/text/path.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_walk.h"
#include "control/blocking/fstab.h"

#define SAMPLE_AMONG 2000   /* The sample is chosen among so many entries. */
#define NEWEST_AMONG 20000  /* The newest file is sought among so many entries. */
#define SAMPLE_NAME_MAX 255 /* A description must fit into its block on a full disk. */
#define DISKS_MAX 4

#define T folder_proof
SCHEMA(SF(1, BOOL, "file", file, 0),
       SF(2, BOOL, "had_files", had_files, 0),
       SF(3, BOOL, "written", written, 0),
       SF(4, BOOL, "watched", watched, 0),
       SF(5, STR, "moved_from", moved_from, 0),
       SF(6, U64, "inode", inode, 0),
       SF(7, U64, "file_system", file_system, 0),
       SF(8, I64, "born_at", born_at, 0),
       SF(9, STR, "sample", sample, 0),
       SF(10, I64, "sample_size", sample_size, 0),
       SF(11, I64, "sample_modified_s", sample_modified_s, 0),
       SF(12, STRS, "disks", disks, 0),
       SF(21, STR, "newest", newest, 0),
       SF(22, I64, "newest_modified_s", newest_modified_s, 0));
#undef T

/* A file system reuses the number of an inode, but then gives it another time of birth. */
struct identity {
	bool is_directory;
	uint64_t inode;
	int64_t born_at; /* It is 0 if the file system does not keep it. */
};

static bool identify(const char *path, struct identity *out)
{
	struct statx st;
	if (statx(AT_FDCWD, path, 0, STATX_TYPE | STATX_INO | STATX_BTIME, &st))
		return false;

	*out = (struct identity){ S_ISDIR(st.stx_mode), st.stx_ino };
	if (st.stx_mask & STATX_BTIME)
		out->born_at = folder_time((struct timespec){ st.stx_btime.tv_sec, st.stx_btime.tv_nsec });
	return true;
}

/* Returns the id of the file system that has the path, or the nearest directory above it. */
static uint64_t file_system_at(const char *path)
{
	CLEAN_FREE char *at = xstrdup(path);
	struct statvfs fs;

	while (statvfs(*at ? at : "/", &fs)) {
		char *slash = strrchr(at, '/');
		if (!slash)
			return 0;
		*slash = '\0';
	}
	return fs.f_fsid;
}

/* ---- the sample ---- */

/* Archives keep whole seconds. */
static bool has_sample(const struct folder_proof *p, const char *path)
{
	if (!p->sample)
		return false;

	CLEAN_FREE char *file = xasprintf("%s/%s", path, p->sample);
	struct stat st;
	return !lstat(file, &st) && st.st_size == p->sample_size && st.st_mtim.tv_sec == p->sample_modified_s;
}

struct sampling {
	struct folder_proof *proof;
	int64_t since_ns;
};

/* The oldest file is the least likely to change again. One from before the first task may be in every release's archive. */
static bool offer_sample(void *arg, const char *name, const struct stat *st)
{
	const struct sampling *s = arg;
	struct folder_proof *p = s->proof;
	if (!st->st_size || folder_time(st->st_ctim) < s->since_ns || strlen(name) > SAMPLE_NAME_MAX)
		return true;
	if (p->sample && p->sample_modified_s <= st->st_mtim.tv_sec)
		return true;

	str_set(&p->sample, name);
	p->sample_size = st->st_size;
	p->sample_modified_s = st->st_mtim.tv_sec;
	return true;
}

static void drop_sample(struct folder_proof *p)
{
	free(TAKE(p->sample));
	p->sample_size = p->sample_modified_s = 0;
}

/* ---- the age ---- */

struct newest_search {
	struct folder_proof *proof;
	int64_t now_s;
};

/* A file with a time in the future would hide all later writes. */
static bool offer_newest(void *arg, const char *name, const struct stat *st)
{
	const struct newest_search *s = arg;
	struct folder_proof *p = s->proof;
	if (st->st_mtim.tv_sec > s->now_s || strlen(name) > SAMPLE_NAME_MAX)
		return true;
	if (p->newest && st->st_mtim.tv_sec <= p->newest_modified_s)
		return true;

	str_set(&p->newest, name);
	p->newest_modified_s = st->st_mtim.tv_sec;
	return true;
}

static void drop_newest(struct folder_proof *p)
{
	free(TAKE(p->newest));
	p->newest_modified_s = 0;
}

/* The time may fall, because a task may delete its newest file, and a power cut may undo writes. */
static void note_newest(struct folder_proof *p, const char *path)
{
	struct newest_search search = { p, clock_wall_ns() / NS_PER_SEC + 1 };
	drop_newest(p);
	(void)folder_walk(path, NEWEST_AMONG, offer_newest, &search); /* A part still shows most writes. */
}

struct age_search {
	int64_t since_s;
	bool found;
};

static bool seek_later_file(void *arg, const char *, const struct stat *st)
{
	struct age_search *s = arg;
	s->found = st->st_mtim.tv_sec >= s->since_s;
	return !s->found;
}

static bool is_older(const struct folder_proof *p, const char *path)
{
	if (!p->newest)
		return false;

	CLEAN_FREE char *file = xasprintf("%s/%s", path, p->newest);
	struct stat st;
	if (!lstat(file, &st))
		return st.st_mtim.tv_sec < p->newest_modified_s;

	/* A task may have renamed or deleted that file since the node has seen it. */
	struct age_search search = { p->newest_modified_s };
	(void)folder_walk(path, NEWEST_AMONG, seek_later_file, &search); /* What was not seen proves nothing. */
	return !search.found;
}

/* ---- disks inside the folder ---- */

/* The owner has given a disk up if its mount point is gone, or has files of its own. */
static bool lacks_disk(const struct folder_proof *p, const char *path)
{
	for (size_t i = 0; i < p->disks.n; i++) {
		CLEAN_FREE char *point = xasprintf("%s%s", path, p->disks.v[i]);
		struct statx st;
		if (folder_is_shared(point) || statx(AT_FDCWD, point, AT_NO_AUTOMOUNT, STATX_TYPE, &st))
			continue;
		if (!(st.stx_attributes & STATX_ATTR_MOUNT_ROOT) && folder_is_empty(point))
			return true;
	}
	return false;
}

static void note_disks(struct folder_proof *p, const char *path)
{
	CLEAN_STRS struct str_list points = { 0 };
	fs_mounts_below(path, &points);
	strs_clear(&p->disks);

	for (size_t i = 0; i < points.n && p->disks.n < DISKS_MAX; i++) {
		const char *below = path_below(points.v[i], path);
		if (below && *below && strlen(below) <= SAMPLE_NAME_MAX && folder_is_local(points.v[i]) &&
		    folder_has_files(points.v[i]))
			strs_add_once(&p->disks, below);
	}
}

/* ---- the proof ---- */

bool folder_proof_is_at(const struct folder_proof *p, const char *path)
{
	struct identity found;
	if (!p->inode || folder_is_shared(path) || !identify(path, &found))
		return false;
	return found.inode == p->inode && found.born_at == p->born_at;
}

bool folder_proof_matches(const struct folder_proof *p, const char *path)
{
	if (folder_proof_is_at(p, path))
		return true;
	return p->inode && !folder_is_shared(path) && has_sample(p, path) && !is_older(p, path);
}

bool folder_proof_missing(const struct folder_proof *p, const char *path)
{
	struct identity found;
	if (!p->inode || (!p->had_files && !p->written) || folder_is_shared(path))
		return false;
	if (!identify(path, &found))
		return true;

	/* Editors save a file under a new inode. */
	if (p->file)
		return found.is_directory;
	if (folder_proof_matches(p, path))
		return lacks_disk(p, path);

	/* The owner may replace what no task has written, such as the pages of a site. */
	return p->written || !folder_has_files(path);
}

bool folder_proof_deleted(const struct folder_proof *p, const char *path)
{
	CLEAN_FREE char *unmounted = fstab_missing(path, false);
	return !unmounted && !folder_proof_matches(p, path) && file_system_at(path) == p->file_system;
}

void folder_proof_update(struct folder_proof *p, const char *path, int64_t since_ns)
{
	struct identity found;
	if (!folder_is_local(path) || !identify(path, &found))
		return;

	p->file = !found.is_directory;
	p->inode = found.inode;
	p->born_at = found.born_at;
	p->file_system = file_system_at(path);
	p->had_files = p->had_files || folder_has_files(path);
	if (p->written)
		note_disks(p, path);
	if (!p->written || p->file)
		return;

	note_newest(p, path);
	if (has_sample(p, path))
		return;

	drop_sample(p);
	(void)folder_walk(path, SAMPLE_AMONG, offer_sample, &(struct sampling){ p, since_ns }); /* Any part will do. */
	if (!p->sample)
		(void)folder_walk(path, SAMPLE_AMONG, offer_sample, &(struct sampling){ p, 0 });
}

void folder_proof_reset(struct folder_proof *p)
{
	drop_sample(p);
	drop_newest(p);
	strs_clear(&p->disks);
	p->inode = p->file_system = 0;
	p->born_at = 0;
	p->had_files = false;
	p->watched = true;
}
