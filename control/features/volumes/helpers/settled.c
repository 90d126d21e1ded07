/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/settled.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <nettle/sha2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/tree.h"

#define TIMES_FILE "times"
#define LIST_FILE "settled"

/*
 * A file that has changed recently is likely to change again. So the newest files of the last RECENT_NS are copied too,
 * while they take less than RECENT_BYTES. Each counts with at least FILE_BYTES, because many files take time.
 */
#define RECENT_NS (7 * 86400 * NS_PER_SEC)
#define RECENT_BYTES (32 << 20)
#define FILE_BYTES (32 << 10)

/* The first pass of a snapshot chooses these for all passes. */
struct times {
	int64_t visible_before; /* A file with an earlier ctime gets another one by each change. */
	int64_t settled_before; /* A file with an earlier ctime is left out. */
	uint64_t copied_bytes;
};

static struct {
	int seconds;
	struct times times;
	dev_t device;
	FILE *list; /* Only the still pass writes the list. */
	struct sha256_ctx digest;
	bool has_digest;
} pass;

int64_t settled_time(struct timespec t)
{
	const int64_t limit = INT64_MAX / NS_PER_SEC - 1; /* A task can set any mtime. */
	return MAX(MIN((int64_t)t.tv_sec, limit), -limit) * NS_PER_SEC + t.tv_nsec;
}

bool settled_is_supported(int fd)
{
	struct statfs fs;
	if (fstatfs(fd, &fs))
		return false;

	uint32_t kind = (uint32_t)fs.f_type;
	return kind == EXT4_SUPER_MAGIC || kind == XFS_SUPER_MAGIC || kind == BTRFS_SUPER_MAGIC;
}

/* ---- which files are copied ---- */

struct recent {
	int64_t ctime_ns;
	uint64_t bytes;
};
static struct {
	struct recent *v;
	size_t n, cap;
} recent;

static void add_recent(const struct stat *st)
{
	if (recent.n == recent.cap) {
		recent.cap = 2 * recent.cap + 1024;
		recent.v = tree_alloc(recent.v, recent.cap * sizeof(*recent.v));
	}
	recent.v[recent.n++] = (struct recent){ settled_time(st->st_ctim), tree_file_bytes(st) };
}

static void find_recent(int dir, int64_t since, int depth)
{
	struct tree_names names = tree_list(dir);

	for (size_t i = 0; i < names.n; i++) {
		struct stat st;
		if (fstatat(dir, names.v[i], &st, AT_SYMLINK_NOFOLLOW))
			continue;
		if (S_ISREG(st.st_mode) && settled_time(st.st_ctim) >= since)
			add_recent(&st);

		if (!S_ISDIR(st.st_mode) || depth == TREE_DEPTH_MAX)
			continue;
		int fd = openat(dir, names.v[i], O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (fd >= 0) {
			find_recent(fd, since, depth + 1);
			close(fd);
		}
	}
	tree_names_free(&names);
}

static int newest_first(const void *x, const void *y)
{
	const struct recent *a = x;
	const struct recent *b = y;

	if (a->ctime_ns == b->ctime_ns)
		return 0;
	return a->ctime_ns > b->ctime_ns ? -1 : 1;
}

/* Moves t->settled_before back over the recent files that are cheap to copy, and counts what is copied. */
static void include_recent(int top, int64_t now, struct times *t)
{
	uint64_t spent = 0;

	find_recent(top, MIN(t->settled_before, now - RECENT_NS), 0);
	if (recent.n)
		qsort(recent.v, recent.n, sizeof(*recent.v), newest_first);

	int64_t asked = t->settled_before;
	for (size_t i = 0; i < recent.n; i++) {
		const struct recent *f = &recent.v[i];
		if (f->ctime_ns < asked) {
			spent += MAX(f->bytes, (uint64_t)FILE_BYTES);
			if (spent > RECENT_BYTES) {
				t->settled_before = MAX(t->settled_before, f->ctime_ns + 1);
				break;
			}
			t->settled_before = f->ctime_ns;
		}
		t->copied_bytes += f->bytes;
	}
	free(recent.v);
}

/* A write through mmap sets the ctime only if its page is clean, so all pages are written back first. */
static struct times choose_times(int top)
{
	int64_t now = clock_wall_ns();
	if (!settled_is_supported(top) || syncfs(top))
		return (struct times){ 0 };

	struct times t = {
		.visible_before = now - SETTLED_SECONDS * NS_PER_SEC,
		.settled_before = now - MAX(pass.seconds, SETTLED_SECONDS) * NS_PER_SEC,
	};
	if (t.settled_before > 0)
		include_recent(top, now, &t);
	return t;
}

/* ---- a pass ---- */

void settled_enable(int seconds)
{
	pass.seconds = seconds;
}

static void create_list(int work)
{
	tree_remove(work, LIST_FILE);
	int fd = openat(work, LIST_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	pass.list = fd < 0 ? NULL : fdopen(fd, "w");
	if (!pass.list)
		tree_fail("write the list of settled files");
}

/* After a crash a file may have its ctime and size, and lack its last writes. So a digest holds for one boot. */
static void begin_digest(void)
{
	const char *boot = pass_boot();

	sha256_init(&pass.digest);
	sha256_update(&pass.digest, strlen(boot), (const uint8_t *)boot);
	pass.has_digest = *boot != '\0';
}

bool settled_begin(int work, int top, enum read_mode mode, uint64_t *bytes)
{
	struct stat st;
	if (!pass.seconds)
		return false;
	if (fstat(top, &st))
		tree_fail("stat");
	pass.device = st.st_dev;

	if (!state_read(work, TIMES_FILE, &pass.times, sizeof(pass.times))) {
		pass.times = choose_times(top);
		state_write(work, TIMES_FILE, &pass.times, sizeof(pass.times));
	}
	if (mode == READ_STILL) {
		create_list(work);
		begin_digest();
	}

	*bytes = pass.times.copied_bytes;
	return pass.times.settled_before > 0;
}

static void add_to_digest(const struct stat *st, const char *path)
{
	const int64_t facts[] = { (int64_t)st->st_ino, settled_time(st->st_ctim), st->st_size };

	if (st->st_dev != pass.device || settled_time(st->st_ctim) >= pass.times.visible_before)
		pass.has_digest = false;
	sha256_update(&pass.digest, sizeof(facts), (const uint8_t *)facts);
	sha256_update(&pass.digest, strlen(path) + 1, (const uint8_t *)path);
}

static void add_to_list(const struct stat *st, const char *path)
{
	struct settled_file f;

	memset(&f, 0, sizeof(f));
	f.inode = st->st_ino;
	f.ctime_ns = settled_time(st->st_ctim);
	f.mtime_ns = settled_time(st->st_mtim);
	f.size = st->st_size;
	f.path_bytes = (uint32_t)strlen(path) + 1;
	if (fwrite(&f, sizeof(f), 1, pass.list) != 1 || fwrite(path, f.path_bytes, 1, pass.list) != 1)
		tree_fail("write the list of settled files");
}

bool settled_note(const struct stat *st)
{
	const char *path = tree_path();
	if (!pass.seconds)
		return false;
	if (pass.list)
		add_to_digest(st, path);

	bool is_cut_off = strlen(path) >= PATH_MAX - 1;
	if (!S_ISREG(st->st_mode) || st->st_dev != pass.device || is_cut_off)
		return false;
	if (pass.times.settled_before <= 0 || settled_time(st->st_ctim) >= pass.times.settled_before)
		return false;

	if (pass.list)
		add_to_list(st, path + strlen("./"));
	return true;
}

void settled_end(void)
{
	uint8_t sum[SHA256_DIGEST_SIZE];
	char text[2 * sizeof(sum) + 1];

	if (!pass.list)
		return;
	if (fclose(pass.list))
		tree_fail("write the list of settled files");
	if (!pass.has_digest)
		return;

	sha256_digest(&pass.digest, sizeof(sum), sum);
	for (size_t i = 0; i < sizeof(sum); i++)
		snprintf(text + 2 * i, 3, "%02x", sum[i]);
	dprintf(STDERR_FILENO, "digest %s\n", text);
}

/* ---- the archive ---- */

void settled_each(int work, void (*fn)(const struct settled_file *f, char *path))
{
	int fd = openat(work, LIST_FILE, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	FILE *list = fdopen(fd, "r"); /* It fails for -1 too. */
	if (!list)
		tree_fail("read the list of settled files");

	struct settled_file f;
	while (fread(&f, sizeof(f), 1, list) == 1) {
		if (f.path_bytes < 2 || f.path_bytes > PATH_MAX)
			tree_stop(VOLUME_EXIT_FAILED, "the list of settled files is damaged");

		char *path = tree_alloc(NULL, f.path_bytes);
		if (fread(path, f.path_bytes, 1, list) != 1 || path[f.path_bytes - 1])
			tree_stop(VOLUME_EXIT_FAILED, "the list of settled files is damaged");
		fn(&f, path);
	}

	if (ferror(list))
		tree_fail("read the list of settled files");
	(void)fclose(list); /* It was only read. */
}

bool settled_is_same(const struct settled_file *f, const struct stat *st)
{
	return S_ISREG(st->st_mode) && st->st_ino == f->inode && st->st_size == f->size &&
	       settled_time(st->st_ctim) == f->ctime_ns;
}
