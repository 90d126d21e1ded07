/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The receiver of a copy changes its tree as the sender says. Nobody else uses that tree, but the sender is not trusted. */
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/pool.h"
#include "control/features/volumes/helpers/rights.h"
#include "control/features/volumes/helpers/scan.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"

#define UNSYNCED_MAX 256 /* Beyond this many changed files, the whole file system is synced. */
#define VERIFY_STEP (256 << 10)
#define VERIFY_STEPS_MAX 256 /* A large file is verified in larger steps. */
#define ROOM_EVERY (4 << 20)

static struct {
	int pool;
	FILE *list; /* This list replaces the pool of a standby. It is NULL for other copies. */
	bool durable, sync_all, pool_changed;
	int unsynced[UNSYNCED_MAX];
	size_t unsynced_n;
	uint64_t done_bytes, total_bytes, sent_bytes, room_checked;
} pass;

static void report_progress(void)
{
	/* On a slow link, the sender's PROGRESS arrives only after much data. */
	if (tree_progress_due())
		tree_progress(MAX(pass.done_bytes, pass.sent_bytes), pass.total_bytes, pass.sent_bytes);
}

static void next_message(struct message *m)
{
	for (channel_get(m); m->type == MESSAGE_PROGRESS; channel_get(m)) {
		pass.done_bytes = m->done_bytes;
		report_progress();
	}
}

[[noreturn]] static void fail_mismatch(void)
{
	tree_stop(VOLUME_EXIT_FAILED, "%.300s: the copy differs from the original", tree_path());
}

/* ---- the disk ---- */

static void sync_later(int fd)
{
	if (!pass.durable || pass.sync_all)
		return;

	int own = pass.unsynced_n < UNSYNCED_MAX ? dup(fd) : -1;
	if (own < 0)
		pass.sync_all = true;
	else
		pass.unsynced[pass.unsynced_n++] = own;
}

static void sync_now(int work)
{
	if (pass.durable && pass.sync_all && syncfs(work))
		tree_fail("write to the disk");
	for (size_t i = 0; i < pass.unsynced_n; i++)
		if (fsync(pass.unsynced[i]))
			tree_fail("write to the disk");
}

/* ---- attributes ---- */

static bool has_owner_and_mode(const struct stat *st, const struct message_entry *e)
{
	return st->st_uid == e->uid && st->st_gid == e->gid && st->st_mode == e->mode;
}

static struct stat stat_of(int fd)
{
	struct stat st;
	if (fstat(fd, &st))
		tree_fail("stat");
	return st;
}

/* Returns whether anything has changed. The owner comes first, because chown clears set-user-ID bits and capabilities. */
static bool set_attributes(int fd, const struct message_entry *e, const uint8_t *xattrs, size_t n)
{
	struct stat st = stat_of(fd);
	bool mismatch = !has_owner_and_mode(&st, e);
	if (mismatch && fchownat(fd, "", e->uid, e->gid, AT_EMPTY_PATH))
		tree_fail("set the owner");

	bool xattrs_changed = tree_xattrs_set(fd, xattrs, n);
	if (!xattrs_changed && !mismatch)
		return false;

	if (!S_ISLNK(st.st_mode) && chmod(tree_fd_path(fd), e->mode & 07777))
		tree_fail("set the mode");
	st = stat_of(fd);
	if (!has_owner_and_mode(&st, e))
		fail_mismatch();
	return true;
}

static bool set_time(int fd, const struct message_entry *e)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_OMIT }, { e->mtime, e->mtime_nsec } };
	struct stat st = stat_of(fd);
	if (st.st_mtim.tv_sec == e->mtime && st.st_mtim.tv_nsec == e->mtime_nsec)
		return false;

	if (utimensat(AT_FDCWD, tree_fd_path(fd), times, 0))
		tree_fail("set the time");
	return true;
}

/* ---- files ---- */

static void write_at(int fd, const uint8_t *p, size_t n, int64_t offset)
{
	while (n) {
		ssize_t written = pwrite(fd, p, n, offset);
		if (written < 0)
			tree_fail("write");

		p += written;
		n -= (size_t)written;
		offset += written;
	}
}

static void punch_hole(int fd, struct message_range r)
{
	static const uint8_t zeros[INDEX_BLOCK];
	if (!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, r.offset, r.size))
		return;
	if (errno != EOPNOTSUPP)
		tree_fail("write");

	while (r.size > 0) {
		write_at(fd, zeros, (size_t)MIN(r.size, INDEX_BLOCK), r.offset);
		r.size -= INDEX_BLOCK;
		r.offset += INDEX_BLOCK;
	}
}

static void on_verified(void *, const struct block *)
{
	report_progress();
}

static void verify_to(struct blocks *reader, int fd, int64_t end)
{
	if (end >= VERIFY_STEP && end > reader->at) /* Writeback starts early. sync_now reports its errors. */
		(void)sync_file_range(fd, reader->at, end - reader->at, SYNC_FILE_RANGE_WRITE);
	blocks_read_to(reader, fd, end, on_verified, NULL);
}

static void write_range(int fd, int64_t size, const struct message *m)
{
	if (m->type != MESSAGE_DATA && m->type != MESSAGE_HOLE)
		channel_refuse();
	if (m->range.offset + m->range.size > size)
		channel_refuse();

	if (m->type == MESSAGE_HOLE)
		punch_hole(fd, m->range);
	else
		write_at(fd, m->rest, m->rest_size, m->range.offset);

	pass.sent_bytes += m->rest_size;
	report_progress();
}

static void check_room_if_due(int fd)
{
	if (pass.sent_bytes - pass.room_checked < ROOM_EVERY)
		return;

	pass.room_checked = pass.sent_bytes;
	tree_check_room(fd, 0);
}

/*
 * Returns whether the file has changed. If so, it is read again as a whole, and compared with what the sender has read.
 * Data comes in ascending order, so the part before it is read while the sender goes on.
 */
static bool receive_data(int fd, int64_t size)
{
	bool changed = stat_of(fd).st_size != size;
	if (changed && ftruncate(fd, size))
		tree_fail("write");

	struct message m;
	struct blocks reader;
	int64_t verify_step = VERIFY_STEP + size / VERIFY_STEPS_MAX;
	blocks_init(&reader);
	for (next_message(&m); m.type != MESSAGE_CLOSE; next_message(&m)) {
		write_range(fd, size, &m);
		changed = true;

		if (pass.durable && m.type == MESSAGE_DATA && m.range.offset - reader.at >= verify_step)
			verify_to(&reader, fd, m.range.offset - m.range.offset % INDEX_BLOCK);
		check_room_if_due(fd);
	}
	if (!changed || !pass.durable)
		return changed;

	uint8_t sum[32];
	verify_to(&reader, fd, size);
	blocks_sum(&reader, sum);
	if (memcmp(sum, m.close.sum, sizeof(sum)))
		fail_mismatch();
	return true;
}

static void create(int dir, const char *name, const struct message *m)
{
	const struct message_entry *e = &m->entry;
	tree_remove(dir, name);

	int rc;
	if (S_ISLNK(e->mode))
		rc = symlinkat(m->link, dir, name);
	else
		rc = mknodat(dir, name, (e->mode & S_IFMT) | 0600, makedev(e->major, e->minor));
	if (rc)
		tree_fail("create");
}

static void change_file(int found, const struct message *m)
{
	static uint8_t xattrs[MESSAGE_MAX]; /* The next message overwrites m->rest. */
	const struct message_entry *e = &m->entry;
	memcpy(xattrs, m->rest, m->rest_size);

	if (!S_ISREG(e->mode)) {
		/* Such a file is new, and syncing its directory syncs it. */
		(void)set_attributes(found, e, xattrs, m->rest_size);
		(void)set_time(found, e);
		return;
	}

	int fd = tree_open(found, O_RDWR);
	bool data_changed = receive_data(fd, e->size);
	bool attributes_changed = set_attributes(fd, e, xattrs, m->rest_size);
	bool time_changed = set_time(fd, e);

	if ((e->flags & ENTRY_FRESH) || data_changed || attributes_changed || time_changed)
		sync_later(fd);
	close(fd);
}

static void adopt(int dir, const char *name, const char *pooled)
{
	tree_remove(pass.pool, pooled);
	if (linkat(dir, name, pass.pool, pooled, 0))
		tree_fail("link");
}

/* Returns whether the receiver's file is what the sender takes it to be. */
static bool is_as_expected(const struct stat *st, const struct message_entry *e)
{
	bool same_type = (st->st_mode & S_IFMT) == (e->mode & S_IFMT);
	if (!same_type && !(e->flags & ENTRY_AGAIN))
		return false;
	if (!(e->flags & ENTRY_SAME))
		return true;

	if (S_ISREG(st->st_mode) && st->st_size != e->size)
		return false;
	return has_owner_and_mode(st, e);
}

/* Brings an existing file up to date, and returns its inode. */
static ino_t update_file(int dir, const char *name, const struct message *m)
{
	struct stat st;
	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) || !is_as_expected(&st, &m->entry))
		fail_mismatch();

	if (!(m->entry.flags & (ENTRY_SAME | ENTRY_AGAIN))) {
		int found = tree_find(dir, name, &st);
		change_file(found, m);
		close(found);
	}
	return st.st_ino;
}

/* Updates the file in the pool, and makes name a link to it. Returns whether dir has changed. */
static bool receive_pooled_file(int dir, const char *name, const struct message *m)
{
	char pooled[POOL_NAME];
	pool_name(m->entry.key, pooled);

	bool fresh = m->entry.flags & ENTRY_FRESH;
	if (fresh) {
		create(pass.pool, pooled, m);
		pass.pool_changed = true;
	} else if (m->entry.flags & ENTRY_ADOPT) {
		adopt(dir, name, pooled);
	}
	ino_t inode = update_file(pass.pool, pooled, m);

	struct stat st;
	if (!fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) && st.st_ino == inode)
		return fresh;

	tree_remove(dir, name);
	if (linkat(pass.pool, pooled, dir, name, 0))
		tree_fail("link");
	return true;
}

/* Returns whether dir has changed. */
static bool receive_file(int dir, const char *name, const struct message *m, struct index_key dir_key)
{
	const struct message_entry *e = &m->entry;
	if (e->flags & ENTRY_POOLED) {
		if (pass.list && !(e->flags & ENTRY_AGAIN))
			pool_list_add(pass.list, index_key_of(dir_key, name), e->key);
		return receive_pooled_file(dir, name, m);
	}

	bool fresh = e->flags & ENTRY_FRESH;
	if (fresh)
		create(dir, name, m);
	update_file(dir, name, m);
	return fresh;
}

/* ---- directories ---- */

/* A walk compares the names that a directory had before the pass with those that the sender lists. */
struct walk {
	int dir;
	struct tree_names old;
	size_t next; /* The sender has not reached this old name yet. */
	bool changed;
};

static void remove_name(struct walk *w, const char *name)
{
	tree_remove(w->dir, name);
	w->changed = true;
}

/* Removes the old names that the sender has skipped before name, and steps over name itself. */
static void remove_before(struct walk *w, const char *name)
{
	for (; w->next < w->old.n; w->next++) {
		int order = strcmp(w->old.v[w->next], name);
		if (order > 0)
			return;
		if (order < 0)
			remove_name(w, w->old.v[w->next]);
	}
}

static void remove_rest(struct walk *w)
{
	for (; w->next < w->old.n; w->next++)
		remove_name(w, w->old.v[w->next]);
}

/* Opens a directory. It is created if the name is missing, or is that of another kind of file. */
static int open_subdir(struct walk *w, const char *name)
{
	struct stat st;
	if (fstatat(w->dir, name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISDIR(st.st_mode))
		remove_name(w, name);
	return tree_make_dir(w->dir, name);
}

static void receive_dir(int dir, const struct message *own, struct index_key key, int depth)
{
	struct walk walk = { .dir = dir, .old = tree_list(dir) };
	walk.changed = set_attributes(dir, &own->entry, own->rest, own->rest_size);

	char name[NAME_MAX + 1] = "";
	struct message m;
	for (next_message(&m); m.type != MESSAGE_UP; next_message(&m)) {
		if (m.type != MESSAGE_ENTRY || strcmp(m.name, name) <= 0 || depth == TREE_DEPTH_MAX)
			channel_refuse();
		strcpy(name, m.name);
		remove_before(&walk, name);

		size_t mark = tree_enter(name);
		if (S_ISDIR(m.entry.mode)) {
			int fd = open_subdir(&walk, name);
			receive_dir(fd, &m, index_key_of(key, name), depth + 1);
			close(fd);
		} else if (receive_file(dir, name, &m, key)) {
			walk.changed = true;
		}
		tree_leave(mark);
	}

	remove_rest(&walk);
	tree_names_free(&walk.old);

	bool time_changed = set_time(dir, &own->entry);
	if (time_changed || walk.changed)
		sync_later(dir);
}

/* Deletes the files that have no name in the tree any more. */
static void sweep_pool(void)
{
	struct tree_names names = tree_list(pass.pool);
	struct stat st;
	for (size_t i = 0; i < names.n; i++)
		if (!fstatat(pass.pool, names.v[i], &st, AT_SYMLINK_NOFOLLOW) && st.st_nlink == 1)
			tree_remove(pass.pool, names.v[i]);
	tree_names_free(&names);

	if (pass.pool_changed)
		sync_later(pass.pool);
}

static void send_hello(const struct pass *last)
{
	struct message_hello hello = { .version = MESSAGE_VERSION };
	memcpy(hello.token, last->token, sizeof(hello.token));
	channel_put(MESSAGE_HELLO, &hello, sizeof(hello), NULL, 0);
	channel_flush();
}

static void begin_pass(int work, int top, enum receive_mode mode)
{
	struct message m;
	channel_get(&m);
	if (m.type != MESSAGE_BEGIN)
		channel_refuse();

	index_hash_init(m.begin.secret);
	pass.total_bytes = m.begin.total_bytes;
	pass.sync_all = m.begin.scan; /* A pass that was interrupted has synced nothing. */

	if (m.begin.scan) {
		channel_record(-1); /* A pass that follows a scan cannot be replayed on another tree. */
		uint64_t present_bytes = scan_send(top, pass.pool, pass.total_bytes);
		tree_check_room(work, pass.total_bytes > present_bytes ? pass.total_bytes - present_bytes : 0);
	} else if (mode == RECEIVE_STANDBY) {
		pool_rebuild(work, top, pass.pool);
	}

	if (mode == RECEIVE_STANDBY)
		pass.list = pool_list_open(work);
}

static void end_pass(int work, struct pass *last)
{
	struct message m;
	next_message(&m);
	if (m.type != MESSAGE_END)
		channel_refuse();

	if (pass.list)
		pool_list_close(pass.list, work);
	else
		sweep_pool();
	sync_now(work);

	memcpy(last->token, m.token, sizeof(last->token));
	pass_save(work, last);
	tree_progress(pass.done_bytes, pass.done_bytes, pass.sent_bytes);
}

void copy_receive(int work, int top, enum receive_mode mode)
{
	rights_for_receiving();
	pass.pool = tree_make_dir(work, VOLUME_POOL);
	pass.durable = mode != RECEIVE_CACHED;

	struct pass last;
	(void)pass_take(work, &last); /* Without a last pass the token is zeros, which no sender has. */
	send_hello(&last);
	begin_pass(work, top, mode);

	struct message m;
	next_message(&m);
	if (m.type != MESSAGE_ENTRY || !S_ISDIR(m.entry.mode))
		channel_refuse();
	receive_dir(top, &m, (struct index_key){ 0 }, 0);

	end_pass(work, &last);
}
