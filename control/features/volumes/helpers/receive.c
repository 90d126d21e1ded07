/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The receiver of a copy changes its tree as the sender says. Nobody else uses that tree, but the sender is not trusted. */
#include <fcntl.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/pool.h"
#include "control/features/volumes/helpers/rights.h"
#include "control/features/volumes/helpers/scan.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/verbs.h"

#define UNSYNCED_MAX 256 /* beyond this many changed files, the whole file system is synced */
#define VERIFY_STEP (256 << 10)
#define ROOM_EVERY (4 << 20)

static struct {
	int pool;
	FILE *list; /* of the pool; NULL: the pool stays */
	bool durable, sync_all, pool_changed;
	int unsynced[UNSYNCED_MAX];
	size_t unsynced_n;
	uint64_t done_bytes, total_bytes, sent_bytes, room_checked;
} pass;

static void report(void)
{
	if (tree_progress_due()) /* on a slow link, the sender's word comes after much data */
		tree_progress(pass.done_bytes > pass.sent_bytes ? pass.done_bytes : pass.sent_bytes, pass.total_bytes,
		              pass.sent_bytes);
}

static void next(struct message *m)
{
	for (channel_get(m); m->type == MESSAGE_PROGRESS; channel_get(m)) {
		pass.done_bytes = m->done_bytes;
		report();
	}
}

static _Noreturn void differs(void)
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

static struct stat status_of(int fd)
{
	struct stat st;
	if (fstat(fd, &st))
		tree_fail("stat");
	return st;
}

/* The owner comes first, because chown clears set-user-ID bits and capabilities. False: nothing had to change. */
static bool set_attributes(int fd, const struct message_entry *e, const uint8_t *xattrs, size_t n)
{
	struct stat st = status_of(fd);
	bool other = !has_owner_and_mode(&st, e);
	if (other && fchownat(fd, "", e->uid, e->gid, AT_EMPTY_PATH))
		tree_fail("set the owner");
	if (!tree_xattrs_set(fd, xattrs, n) && !other)
		return false;
	if (!S_ISLNK(st.st_mode) && chmod(tree_fd_path(fd), e->mode & 07777))
		tree_fail("set the mode");
	st = status_of(fd);
	if (!has_owner_and_mode(&st, e))
		differs();
	return true;
}

static bool set_time(int fd, const struct message_entry *e)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_OMIT }, { e->mtime, e->mtime_nsec } };
	struct stat st = status_of(fd);
	if (st.st_mtim.tv_sec == e->mtime && st.st_mtim.tv_nsec == e->mtime_nsec)
		return false;
	if (utimensat(AT_FDCWD, tree_fd_path(fd), times, 0))
		tree_fail("set the time");
	return true;
}

/* ---- files ---- */

static void write_at(int fd, const uint8_t *p, size_t n, int64_t offset)
{
	for (ssize_t put; n; p += put, n -= (size_t)put, offset += put)
		if ((put = pwrite(fd, p, n, offset)) < 0)
			tree_fail("write");
}

static void punch(int fd, struct message_range r)
{
	static const uint8_t zeros[INDEX_BLOCK];
	if (!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, r.offset, r.size))
		return;
	if (errno != EOPNOTSUPP)
		tree_fail("write");
	for (; r.size > 0; r.size -= INDEX_BLOCK, r.offset += INDEX_BLOCK)
		write_at(fd, zeros, r.size < INDEX_BLOCK ? (size_t)r.size : INDEX_BLOCK, r.offset);
}

static void on_verified(void *arg, const struct block *b)
{
	(void)arg, (void)b;
	report();
}

static void verify_to(struct blocks *read, int fd, int64_t end)
{
	if (end >= VERIFY_STEP && end > read->at) /* the disk works meanwhile; sync_now reports its errors */
		(void)sync_file_range(fd, read->at, end - read->at, SYNC_FILE_RANGE_WRITE);
	blocks_read_to(read, fd, end, on_verified, NULL);
}

/*
 * A file that has changed is read again as a whole, and compared with what the sender has read. Data comes in ascending
 * order, so the part before it is read while the sender goes on. False: no change.
 */
static bool take_data(int fd, int64_t size)
{
	struct message m;
	struct blocks read;
	uint8_t sum[32];
	blocks_init(&read);
	bool changed = status_of(fd).st_size != size;
	if (changed && ftruncate(fd, size))
		tree_fail("write");
	for (next(&m); m.type != MESSAGE_CLOSE; next(&m)) {
		if ((m.type != MESSAGE_DATA && m.type != MESSAGE_HOLE) || m.range.offset + m.range.size > size)
			channel_refuse();
		if (m.type == MESSAGE_HOLE)
			punch(fd, m.range);
		write_at(fd, m.rest, m.rest_size, m.range.offset);
		pass.sent_bytes += m.rest_size;
		changed = true;
		report();
		if (pass.durable && m.type == MESSAGE_DATA && m.range.offset - read.at >= VERIFY_STEP + size / 256)
			verify_to(&read, fd, m.range.offset - m.range.offset % INDEX_BLOCK);
		if (pass.sent_bytes - pass.room_checked >= ROOM_EVERY) {
			pass.room_checked = pass.sent_bytes;
			tree_check_room(fd, 0);
		}
	}
	if (!changed || !pass.durable)
		return changed;
	verify_to(&read, fd, size);
	blocks_sum(&read, sum);
	if (memcmp(sum, m.close.sum, sizeof(sum)))
		differs();
	return true;
}

static void create(int dir, const char *name, const struct message *m)
{
	const struct message_entry *e = &m->entry;
	tree_remove(dir, name);
	if (S_ISLNK(e->mode) ? symlinkat(m->link, dir, name)
	                     : mknodat(dir, name, (e->mode & S_IFMT) | 0600, makedev(e->major, e->minor)))
		tree_fail("create");
}

static void change_file(int found, const struct message *m)
{
	static uint8_t xattrs[MESSAGE_MAX]; /* the next message overwrites those of m */
	const struct message_entry *e = &m->entry;
	bool regular = S_ISREG(e->mode), changed = e->flags & ENTRY_FRESH;
	memcpy(xattrs, m->rest, m->rest_size);
	int fd = regular ? tree_open(found, O_RDWR) : found;
	changed |= regular && take_data(fd, e->size);
	changed |= set_attributes(fd, e, xattrs, m->rest_size);
	changed |= set_time(fd, e);
	if (!regular)
		return; /* it is new, and syncing its directory syncs it */
	if (changed)
		sync_later(fd);
	close(fd);
}

static void adopt(int dir, const char *name, const char *pooled)
{
	tree_remove(pass.pool, pooled);
	if (linkat(dir, name, pass.pool, pooled, 0))
		tree_fail("link");
}

/* Returns whether dir has changed. */
static bool take_file(int dir, const char *name, const struct message *m)
{
	const struct message_entry *e = &m->entry;
	char pooled[POOL_NAME];
	struct stat st, named;
	bool in_pool = e->flags & ENTRY_POOLED, fresh = e->flags & ENTRY_FRESH;
	if (in_pool)
		pool_name(e->key, pooled);
	int home = in_pool ? pass.pool : dir;
	const char *at = in_pool ? pooled : name;
	if (fresh)
		create(home, at, m);
	else if (in_pool && e->flags & ENTRY_ADOPT)
		adopt(dir, name, pooled);
	pass.pool_changed |= fresh && in_pool;
	if (fstatat(home, at, &st, AT_SYMLINK_NOFOLLOW))
		differs();
	if (!(e->flags & ENTRY_AGAIN) && (st.st_mode & S_IFMT) != (e->mode & S_IFMT))
		differs();
	if (e->flags & ENTRY_SAME && (!has_owner_and_mode(&st, e) || (S_ISREG(st.st_mode) && st.st_size != e->size)))
		differs();
	if (!(e->flags & (ENTRY_SAME | ENTRY_AGAIN))) {
		int found = tree_find(home, at, &st);
		change_file(found, m);
		close(found);
	}
	if (!in_pool || (!fstatat(dir, name, &named, AT_SYMLINK_NOFOLLOW) && named.st_ino == st.st_ino))
		return fresh;
	tree_remove(dir, name);
	if (linkat(home, at, dir, name, 0))
		tree_fail("link");
	return true;
}

/* ---- directories ---- */

/* Removes the names that the sender has passed over: those before name, or all for NULL. False: there are none. */
static bool remove_before(int dir, const struct tree_names *had, size_t *at, const char *name)
{
	size_t first = *at;
	for (; *at < had->n && (!name || strcmp(had->v[*at], name) < 0); ++*at)
		tree_remove(dir, had->v[*at]);
	bool removed = *at > first;
	*at += name && *at < had->n && !strcmp(had->v[*at], name);
	return removed;
}

static void take_dir(int dir, const struct message *own, struct index_key key, int depth)
{
	char name[NAME_MAX + 1] = "";
	struct message m;
	struct tree_names had = tree_list(dir);
	size_t at = 0;
	bool changed = set_attributes(dir, &own->entry, own->rest, own->rest_size);
	for (next(&m); m.type != MESSAGE_UP; next(&m)) {
		if (m.type != MESSAGE_ENTRY || strcmp(m.name, name) <= 0 || depth == TREE_DEPTH_MAX)
			channel_refuse();
		strcpy(name, m.name);
		changed |= remove_before(dir, &had, &at, name);
		size_t mark = tree_enter(name);
		if (S_ISDIR(m.entry.mode)) {
			struct stat st;
			if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISDIR(st.st_mode)) {
				tree_remove(dir, name);
				changed = true;
			}
			int fd = tree_make_dir(dir, name);
			take_dir(fd, &m, index_key_of(key, name), depth + 1);
			close(fd);
		} else {
			if (pass.list && (m.entry.flags & (ENTRY_POOLED | ENTRY_AGAIN)) == ENTRY_POOLED)
				pool_list_add(pass.list, index_key_of(key, name), m.entry.key);
			changed |= take_file(dir, name, &m);
		}
		tree_leave(mark);
	}
	changed |= remove_before(dir, &had, &at, NULL);
	tree_names_free(&had);
	if (set_time(dir, &own->entry) || changed)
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

void copy_receive(int work, int top, enum receive_mode mode)
{
	struct message_hello hello = { .version = MESSAGE_VERSION };
	struct message m;
	struct pass last;
	rights_for_copy(true);
	pass.pool = tree_make_dir(work, VOLUME_POOL);
	pass.durable = mode != RECEIVE_CACHED;
	(void)pass_take(work, &last); /* without one the token is zeros, which no sender has */
	memcpy(hello.token, last.token, sizeof(hello.token));
	channel_put(MESSAGE_HELLO, &hello, sizeof(hello), NULL, 0);
	channel_flush();
	channel_get(&m);
	if (m.type != MESSAGE_BEGIN)
		channel_refuse();
	index_hash_init(m.begin.secret);
	pass.total_bytes = m.begin.total_bytes;
	pass.sync_all = m.begin.scan; /* a pass that was interrupted has synced nothing */
	if (m.begin.scan) {
		channel_record(-1); /* such a pass applies to no other tree */
		uint64_t has = scan_send(top, pass.pool, pass.total_bytes);
		tree_check_room(work, pass.total_bytes > has ? pass.total_bytes - has : 0);
	} else if (mode == RECEIVE_STANDBY) {
		pool_rebuild(work, top, pass.pool);
	}
	if (mode == RECEIVE_STANDBY)
		pass.list = pool_list_open(work);
	next(&m);
	if (m.type != MESSAGE_ENTRY || !S_ISDIR(m.entry.mode))
		channel_refuse();
	take_dir(top, &m, (struct index_key){ 0 }, 0);
	next(&m);
	if (m.type != MESSAGE_END)
		channel_refuse();
	if (pass.list)
		pool_list_close(pass.list, work);
	else
		sweep_pool();
	sync_now(work);
	memcpy(last.token, m.token, sizeof(last.token));
	pass_save(work, &last);
	tree_progress(pass.done_bytes, pass.done_bytes, pass.sent_bytes);
}
