/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shim/merge.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <nettle/sha2.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/io.h"
#include "control/helpers/shared/manifest.h"

#define PART ".mesh-part" /* A file is written under this name first. */
#define LOCK_TRIES 500
#define LOCK_PAUSE_US 10000

struct merge {
	int from, to;
	/* This maps each path of the last merge that this one has not met to its struct manifest_entry. */
	struct map before;
	struct buf list; /* This is the next manifest. */
	bool changed;
	char failed[PATH_MAX];
};

/* A task may hold a lock on its own directory for ever, so the merge goes on without one in the end. */
bool merge_lock(int folder)
{
	for (int i = 0; i < LOCK_TRIES && flock(folder, LOCK_EX | LOCK_NB); i++) {
		if (errno != EWOULDBLOCK)
			return errno == ENOLCK || errno == EBADF; /* A file server may have no locks for directories. */
		(void)usleep(LOCK_PAUSE_US);
	}
	return true;
}

static uint64_t hash_of(const struct buf *contents, mode_t mode)
{
	struct sha256_ctx sha;
	uint64_t hash;

	sha256_init(&sha);
	sha256_update(&sha, sizeof(mode), (const uint8_t *)&mode);
	sha256_update(&sha, contents->len, contents->data);
	sha256_digest(&sha, sizeof(hash), (uint8_t *)&hash);
	return hash;
}

/* ---- one name; these return false with errno ---- */

static bool set_aside(const struct merge *m, const char *path)
{
	for (unsigned n = 1;; n++) {
		CLEAN_FREE char *aside =
			n == 1 ? xasprintf("%s" MERGE_ASIDE, path) : xasprintf("%s" MERGE_ASIDE ".%u", path, n);
		struct stat st;
		if (fstatat(m->to, aside, &st, AT_SYMLINK_NOFOLLOW))
			return !renameat(m->to, path, m->to, aside);
	}
}

/* Reads the bytes of a file, or the target of a link. */
static bool read_entry(int dir, const char *path, const struct stat *st, struct buf *out)
{
	size_t size = (size_t)st->st_size;
	char *to = (char *)buf_reserve(out, size + 1);
	ssize_t n;

	if (S_ISLNK(st->st_mode)) {
		n = readlinkat(dir, path, to, size);
	} else {
		CLEAN_CLOSE int fd = openat(dir, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		n = fd < 0 ? -1 : read(fd, to, size);
	}
	out->len = n > 0 ? (size_t)n : 0;
	return n >= 0;
}

/* A reader sees the old file or the new one, and never a part. */
static bool write_entry(struct merge *m, const char *path, const struct stat *st, struct buf *contents)
{
	const struct timespec times[2] = { st->st_mtim, st->st_mtim };
	const char *slash = strrchr(path, '/');
	CLEAN_FREE char *part = xasprintf("%.*s" PART, slash ? (int)(slash + 1 - path) : 0, path);

	m->changed = true;
	(void)unlinkat(m->to, part, 0); /* Only a merge that was killed leaves one. */
	if (S_ISLNK(st->st_mode)) {
		if (symlinkat(buf_str(contents), m->to, part))
			return false;
	} else {
		CLEAN_CLOSE int fd = openat(m->to, part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, st->st_mode & 0777);
		if (fd < 0 || write_all(fd, contents->data, contents->len))
			return false;
	}
	return !utimensat(m->to, part, times, AT_SYMLINK_NOFOLLOW) && !renameat(m->to, part, m->to, path);
}

/* The user, a merge that was killed, or one into a folder above this one may have written the release's file. */
static bool has_contents(const struct merge *m, const char *path, const struct stat *found, const struct buf *contents)
{
	CLEAN_BUF struct buf there = { 0 };
	if (!S_ISREG(found->st_mode) || (size_t)found->st_size != contents->len)
		return false;
	if (!read_entry(m->to, path, found, &there) || there.len != contents->len)
		return false;
	return memcmp(there.data, contents->data, there.len) == 0;
}

/* Merges the release's file `source` into path. */
static bool merge_file(struct merge *m, const char *source, const char *path, const struct stat *st)
{
	CLEAN_BUF struct buf contents = { 0 };
	if (!read_entry(m->from, source, st, &contents))
		return false;

	const struct manifest_entry next = { hash_of(&contents, st->st_mode), st->st_size, st->st_mtim.tv_sec };
	CLEAN_FREE struct manifest_entry *last = map_del(&m->before, path);
	struct stat found;
	bool exists = !fstatat(m->to, path, &found, AT_SYMLINK_NOFOLLOW);
	if (exists && last && last->hash == next.hash) {
		manifest_put(&m->list, path, last);
		return true;
	}

	manifest_put(&m->list, path, &next);
	if (exists && !manifest_matches(last, &found) && !has_contents(m, path, &found, &contents)) {
		/* A directory that the release has emptied is no work of a task. */
		bool was_empty = !unlinkat(m->to, path, AT_REMOVEDIR);
		if (!was_empty && !set_aside(m, path))
			return false;
	}
	return write_entry(m, path, st, &contents);
}

static bool make_directory(const struct merge *m, const char *path)
{
	struct stat found;
	if (!fstatat(m->to, path, &found, AT_SYMLINK_NOFOLLOW)) {
		if (S_ISDIR(found.st_mode))
			return true;
		if (!set_aside(m, path))
			return false;
	}
	return !mkdirat(m->to, path, 0755);
}

/* ---- all names ---- */

static bool merge_directory(struct merge *m, const char *prefix);

static bool merge_entries(struct merge *m, DIR *d, const char *prefix)
{
	for (const struct dirent *e; (e = readdir(d));) {
		if (streq(e->d_name, ".") || streq(e->d_name, ".."))
			continue;

		CLEAN_FREE char *path = xasprintf("%s%s", prefix, e->d_name);
		CLEAN_FREE char *below = xasprintf("%s/", path);
		struct stat st;
		snprintf(m->failed, sizeof(m->failed), "%s", path);
		if (fstatat(m->from, path, &st, AT_SYMLINK_NOFOLLOW))
			return false;

		bool merged = S_ISDIR(st.st_mode) ? make_directory(m, path) && merge_directory(m, below)
		                                  : merge_file(m, path, path, &st);
		if (!merged)
			return false;
	}
	return true;
}

/* prefix is "", or the path of a directory with a slash at its end. */
static bool merge_directory(struct merge *m, const char *prefix)
{
	DIR *d = fdopendir(openat(m->from, *prefix ? prefix : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	if (!d)
		return false;

	bool merged = merge_entries(m, d, prefix);
	int cause = errno;
	closedir(d);
	errno = cause;
	return merged;
}

/* Does the release have a file or a link at the path? */
static bool is_shipped(const struct merge *m, const char *path)
{
	struct stat st;
	return !fstatat(m->from, path, &st, AT_SYMLINK_NOFOLLOW) && !S_ISDIR(st.st_mode);
}

/* Deletes the unchanged files that the release has dropped, and the directories that this leaves empty. */
static void remove_dropped(struct merge *m)
{
	MAP_FOREACH(&m->before, e) {
		struct stat st;
		if (is_shipped(m, e->key))
			continue;

		m->changed = true;
		bool unchanged = !fstatat(m->to, e->key, &st, AT_SYMLINK_NOFOLLOW) && manifest_matches(e->value, &st);
		if (!unchanged || unlinkat(m->to, e->key, 0))
			continue;

		CLEAN_FREE char *parent = xstrdup(e->key);
		for (char *slash; (slash = strrchr(parent, '/'));) {
			*slash = '\0';
			if (unlinkat(m->to, parent, AT_REMOVEDIR))
				break;
		}
	}
}

/* The files are on the disk before the list says so. Only root reads it, because a server may offer the folder to all. */
static bool write_manifest(struct merge *m, const char *name)
{
	const struct stat private = { .st_mode = S_IFREG | 0600, .st_mtim.tv_nsec = UTIME_NOW };

	snprintf(m->failed, sizeof(m->failed), "%s", name);
	return !syncfs(m->to) && write_entry(m, name, &private, &m->list);
}

/* Frees what the merge has, and returns its status. */
static int finish(struct merge *m, bool merged, char *why, size_t why_size)
{
	if (!merged)
		snprintf(why, why_size, "%.150s: %s", m->failed, strerror(errno));

	map_free_values(&m->before);
	buf_fini(&m->list);
	return merged ? 0 : 1;
}

int merge_files(int from, int to, char *why, size_t why_size)
{
	struct merge m = { .from = from, .to = to };
	umask(0);
	manifest_read(to, &m.before);

	remove_dropped(&m);
	bool merged = merge_directory(&m, "") && (!m.changed || write_manifest(&m, MANIFEST_NAME));
	return finish(&m, merged, why, why_size);
}

/* A move or a restore brings a single file without its list. The file is data then, and stays until the release changes. */
static bool adopt_file(struct merge *m, const char *source, const char *name, const struct stat *st)
{
	CLEAN_BUF struct buf contents = { 0 };
	if (!read_entry(m->from, source, st, &contents))
		return false;

	manifest_put(&m->list, name,
	             &(struct manifest_entry){ hash_of(&contents, st->st_mode), st->st_size, st->st_mtim.tv_sec });
	m->changed = true;
	return true;
}

static bool merge_or_adopt(struct merge *m, const char *source, const char *name)
{
	struct stat st, found;
	if (fstatat(m->from, source, &st, AT_SYMLINK_NOFOLLOW))
		return false;

	bool is_listed = map_has(&m->before, name);
	bool is_file = !fstatat(m->to, name, &found, AT_SYMLINK_NOFOLLOW) && S_ISREG(found.st_mode);
	if (is_file && found.st_size && !is_listed)
		return adopt_file(m, source, name, &st);

	/* The node makes an empty file for a mount whose source is missing. */
	if (is_file && !found.st_size && (st.st_size || !is_listed) && unlinkat(m->to, name, 0))
		return false;
	return merge_file(m, source, name, &st);
}

int merge_single(int from, const char *source, int to, const char *name, char *why, size_t why_size)
{
	struct merge m = { .from = from, .to = to };
	CLEAN_FREE char *list = manifest_beside(name);
	umask(0);
	manifest_read_at(to, list, &m.before);

	snprintf(m.failed, sizeof(m.failed), "%s", name);
	bool merged = merge_or_adopt(&m, source, name) && (!m.changed || write_manifest(&m, list));
	return finish(&m, merged, why, why_size);
}
