/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The sender of a copy compares its files with the index, sends what differs, and writes the next index. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/rights.h"
#include "control/features/volumes/helpers/settled.h"
#include "control/features/volumes/helpers/tree.h"
#include "control/features/volumes/helpers/unchanged.h"
#include "control/features/volumes/helpers/verbs.h"

#define PAGE 4096
#define INDEX_FILE "index"
#define FROZEN_COPY_MAX                                                                                                \
	(256 << 20) /* A still pass does not copy a larger file that earlier passes may have left out. */

/* A receiver's index may have INDEX_BASE_BYTES, and a byte more for each DISK_BYTES_PER_INDEX_BYTE of this disk. */
#define INDEX_BASE_BYTES (64u << 20)
#define DISK_BYTES_PER_INDEX_BYTE 64

static struct {
	struct index_table old;
	struct index_table seen; /* This pass has sent these pooled files. */
	FILE *index;             /* This index is written for the next pass. */
	dev_t device;            /* The top directory is on this device, whose number a reboot may change. */
	uint64_t done_bytes;
	uint8_t secret[16];
	bool still;
	bool leaves_settled;
} pass;

/* ---- the index ---- */

static FILE *create_index(int work)
{
	tree_remove(work, INDEX_FILE);
	int fd = openat(work, INDEX_FILE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	FILE *f = fd < 0 ? NULL : fdopen(fd, "w");
	if (!f)
		tree_fail("write the index of the copy");
	return f;
}

static void write_index(FILE *index, const void *p, size_t n)
{
	if (fwrite(p, 1, n, index) != n)
		tree_fail("write the index of the copy");
}

static void close_index(FILE *index)
{
	if (fclose(index))
		tree_fail("write the index of the copy");
}

/* The receiver has at most what fitted on this disk, so a much larger index is refused. */
static void fetch_index(int work, int top)
{
	struct statfs fs;
	struct message m;
	FILE *index = create_index(work);

	uint64_t left = INDEX_BASE_BYTES;
	if (!fstatfs(top, &fs))
		left += (uint64_t)fs.f_blocks * (uint64_t)fs.f_bsize / DISK_BYTES_PER_INDEX_BYTE;

	do {
		channel_get(&m);
		if (m.type != MESSAGE_INDEX || m.rest_size > left)
			channel_refuse();
		left -= m.rest_size;
		write_index(index, m.rest, m.rest_size);
	} while (m.rest_size);
	close_index(index);
}

static void load_index(int work)
{
	struct stat st;
	int fd = openat(work, INDEX_FILE, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st))
		tree_fail("read the index of the copy");

	const void *p = st.st_size ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : NULL;
	if (p == MAP_FAILED)
		tree_fail("read the index of the copy");

	if (!index_decode(&pass.old, p, (size_t)st.st_size))
		tree_stop(VOLUME_EXIT_FAILED, "the index of the copy is damaged");
	close(fd);
}

/* ---- whether a file has changed ---- */

static struct index_stamp stamp_of(const struct stat *st)
{
	return (struct index_stamp){ st->st_dev, st->st_ino, st->st_ctim.tv_sec, st->st_ctim.tv_nsec };
}

/*
 * Returns whether every change from now on gives the file another ctime. A change within the tick of the last one does
 * not. A write through mmap sets the time only if its page is clean, so the pages are written back first. That is known
 * to work on ext4, XFS and Btrfs, and it does not on tmpfs.
 */
static bool make_changes_visible(int fd, const struct stat *st)
{
	if (time(NULL) - st->st_ctim.tv_sec < SETTLED_SECONDS || !settled_is_supported(fd))
		return false;
	if (!S_ISREG(st->st_mode))
		return true;

	const unsigned all = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
	return !sync_file_range(fd, 0, 0, all);
}

/* ---- data ---- */

static void advance(uint64_t bytes)
{
	pass.done_bytes += bytes;
	if (!tree_progress_due())
		return;

	channel_put(MESSAGE_PROGRESS, &pass.done_bytes, sizeof(pass.done_bytes), NULL, 0);
	channel_flush();
}

struct file {
	const struct index_block *old; /* This is the next block that the receiver has. */
	int64_t size, old_size;
	struct message_range run; /* Adjacent blocks go in one message. */
};
static uint8_t run_data[16 * INDEX_BLOCK];

static void flush_run(struct file *f)
{
	if (f->run.size)
		channel_put(MESSAGE_DATA, &f->run, sizeof(f->run), run_data, (size_t)f->run.size);
	f->run.size = 0;
}

static void send_data(struct file *f, int64_t offset, const uint8_t *p, size_t n)
{
	bool adjacent = offset == f->run.offset + f->run.size;
	if (!adjacent || (size_t)f->run.size + n > sizeof(run_data))
		flush_run(f);

	if (!f->run.size)
		f->run.offset = offset;
	memcpy(run_data + f->run.size, p, n);
	f->run.size += (int64_t)n;
}

static void send_hole(const struct file *f, uint32_t first, uint32_t last)
{
	int64_t from = (int64_t)first * INDEX_BLOCK;
	int64_t to = ((int64_t)last + 1) * INDEX_BLOCK;
	struct message_range hole = { .offset = from, .size = MIN(to, f->size) - from };
	if (hole.size > 0)
		channel_put(MESSAGE_HOLE, &hole, sizeof(hole), NULL, 0);
}

/* The receiver's blocks before this one are holes now. */
static void drop_before(struct file *f, uint32_t number)
{
	uint32_t first = f->old->number;
	while (f->old->number < number)
		f->old++;
	if (first < number)
		send_hole(f, first, f->old[-1].number);
}

/* old is the receiver's block at the same place, or NULL if its index has none there. */
static bool receiver_has(const struct file *f, const struct block *b, const struct index_block *old)
{
	/* Zeros that are new to the receiver are sent, so that space which a program has reserved stays reserved. */
	if (b->zeros)
		return !old && b->offset < f->old_size;
	return old && !memcmp(old, &b->hash, sizeof(*old));
}

static void on_block(void *arg, const struct block *b)
{
	struct file *f = arg;
	const struct index_block *old = NULL;
	drop_before(f, b->hash.number);
	if (f->old->number == b->hash.number)
		old = f->old++;

	if (!b->zeros)
		write_index(pass.index, &b->hash, sizeof(b->hash));
	advance(b->n);
	if (receiver_has(f, b, old))
		return;

	if (b->has_holes && old)
		send_hole(f, old->number, old->number);
	for (size_t at = 0; at < b->n; at += PAGE) {
		size_t n = MIN(b->n - at, PAGE);
		if (!b->has_holes || !index_zeros(b->p + at, n))
			send_data(f, b->offset + (int64_t)at, b->p + at, n);
	}
}

static const struct index_block end_of_blocks = { .number = INDEX_END };

static void send_blocks(int fd, int64_t size, const struct index_file *old)
{
	struct file f = { .old = &end_of_blocks, .size = size };
	struct index_block *known = NULL;
	if (old) {
		f.old = index_blocks(old);
		f.old_size = old->size;
		if (pass.still)
			known = unchanged_find(fd, size, old, pass.secret);
	}

	struct message_close end;
	struct blocks reader;
	blocks_init(&reader);
	reader.known = known;
	blocks_read_to(&reader, fd, size, on_block, &f);
	blocks_sum(&reader, end.sum);
	free(known);

	drop_before(&f, INDEX_END);
	flush_run(&f);
	channel_put(MESSAGE_CLOSE, &end, sizeof(end), NULL, 0);
}

/* ---- names ---- */

/* Also sends the link target and the extended attributes of fd, unless fd is -1. */
static void send_entry(const char *name, const struct stat *st, struct index_key key, uint32_t flags, int fd)
{
	static uint8_t rest[NAME_MAX + 1 + PATH_MAX + TREE_XATTRS_MAX];
	struct message_entry e = { .key = key,
		                   .size = S_ISREG(st->st_mode) ? st->st_size : 0,
		                   .mtime = st->st_mtim.tv_sec,
		                   .mtime_nsec = (uint32_t)st->st_mtim.tv_nsec,
		                   .mode = st->st_mode,
		                   .uid = st->st_uid,
		                   .gid = st->st_gid,
		                   .major = major(st->st_rdev),
		                   .minor = minor(st->st_rdev),
		                   .flags = flags };

	size_t n = strlen(name) + 1;
	memcpy(rest, name, n);

	if (fd >= 0 && S_ISLNK(st->st_mode)) {
		ssize_t link_len = readlinkat(fd, "", (char *)rest + n, PATH_MAX - 1);
		if (link_len < 0)
			tree_fail("read");
		n += (size_t)link_len;
	}
	rest[n++] = 0;

	if (fd >= 0)
		n += tree_xattrs_get(fd, rest + n);
	channel_put(MESSAGE_ENTRY, &e, sizeof(e), rest, n);
}

static void send_same(const char *name, const struct stat *st, const struct index_file *old, uint32_t flags)
{
	size_t n = 0;
	while (index_blocks(old)[n].number != INDEX_END)
		n++;

	send_entry(name, st, old->key, flags | ENTRY_SAME, -1);
	write_index(pass.index, old, sizeof(*old) + (n + 1) * sizeof(end_of_blocks));
	if (S_ISREG(st->st_mode))
		advance(tree_file_bytes(st));
}

static void send_file(int found, const char *name, const struct stat *st, struct index_key path)
{
	bool regular = S_ISREG(st->st_mode);
	bool pooled = st->st_nlink > 1 || (regular && st->st_size >= INDEX_POOLED_BYTES);
	struct index_key key = path;
	uint32_t flags = 0;

	if (pooled) {
		flags = ENTRY_POOLED;
		key = (struct index_key){ st->st_dev ^ pass.device, st->st_ino };
		if (index_get(&pass.seen, key)) {
			send_entry(name, st, key, flags | ENTRY_AGAIN, -1);
			return;
		}
		if (!index_put(&pass.seen, key, &pass))
			tree_fail("memory");
	}

	struct index_file now = { .key = key, .stamp = stamp_of(st), .size = regular ? st->st_size : -1 };
	const struct index_file *old = index_get(&pass.old, key);
	if (old && !memcmp(old, &now, sizeof(now))) {
		send_same(name, st, old, flags);
		return;
	}

	/* A file that is new to the pool may be known by its path. Only a regular file is changed in place. */
	if (!old && pooled)
		old = index_get(&pass.old, path);
	if (old && (!regular || old->size < 0))
		old = NULL;

	if (!old && pass.still && pass.leaves_settled && tree_file_bytes(st) > FROZEN_COPY_MAX)
		tree_vanished();

	if (!old)
		flags |= ENTRY_FRESH;
	else if (memcmp(&old->key, &key, sizeof(key)))
		flags |= ENTRY_ADOPT;

	int fd = regular ? tree_open(found, O_RDONLY) : found;
	if (pass.still || !make_changes_visible(fd, st))
		now.stamp = (struct index_stamp){ 0 };

	write_index(pass.index, &now, sizeof(now));
	send_entry(name, st, key, flags, fd);
	if (regular) {
		send_blocks(fd, st->st_size, old);
		close(fd);
	}
	write_index(pass.index, &end_of_blocks, sizeof(end_of_blocks));
}

static void send_dir(int dir, const char *name, const struct stat *own, struct index_key key, int depth)
{
	if (depth == TREE_DEPTH_MAX)
		tree_stop(VOLUME_EXIT_FAILED, "%.300s: is more than %d directories deep", tree_path(), TREE_DEPTH_MAX);

	struct tree_names names = tree_list(dir);
	send_entry(name, own, key, 0, dir);

	for (size_t i = 0; i < names.n; i++) {
		struct stat st;
		size_t mark = tree_enter(names.v[i]);
		int found = tree_find(dir, names.v[i], &st);
		if (found < 0) {
			tree_vanished();
		} else if (settled_note(&st)) {
			close(found);
		} else if (S_ISDIR(st.st_mode)) {
			int fd = tree_open(found, O_RDONLY | O_DIRECTORY);
			close(found);
			send_dir(fd, names.v[i], &st, index_key_of(key, names.v[i]), depth + 1);
			close(fd);
		} else {
			send_file(found, names.v[i], &st, index_key_of(key, names.v[i]));
			tree_check_still(found);
			close(found);
		}
		tree_leave(mark);
		advance(0);
	}

	tree_check_still(dir);
	tree_names_free(&names);
	channel_put(MESSAGE_UP, NULL, 0, NULL, 0);
}

static void fill_randomly(uint8_t p[16])
{
	if (getrandom(p, 16, 0) != 16)
		tree_fail("getrandom");
}

/* Answers HELLO, and loads the index of what the receiver has. */
static void begin_pass(int work, int top, struct pass *last)
{
	uint64_t copied_bytes = 0;
	pass.leaves_settled = settled_begin(work, top, pass.still ? READ_STILL : READ_LIVE, &copied_bytes);

	struct message m;
	channel_get(&m);
	if (m.type != MESSAGE_HELLO || m.hello.version < MESSAGE_VERSION)
		channel_refuse();

	bool has_last = pass_take(work, last);
	bool scan = !has_last || memcmp(last->token, m.hello.token, MESSAGE_TOKEN);
	if (scan) {
		fill_randomly(last->secret);
		last->total_bytes = pass.leaves_settled ? copied_bytes : tree_bytes(top);
	}
	memcpy(pass.secret, last->secret, sizeof(pass.secret));
	index_hash_init(last->secret);

	struct message_begin begin = { .total_bytes = last->total_bytes, .scan = scan };
	memcpy(begin.secret, last->secret, sizeof(begin.secret));
	channel_put(MESSAGE_BEGIN, &begin, sizeof(begin), NULL, 0);
	channel_flush();

	if (scan)
		fetch_index(work, top);
	load_index(work);
	pass.index = create_index(work); /* The old index stays mapped. */
}

static void end_pass(int work, struct pass *last)
{
	close_index(pass.index);
	fill_randomly(last->token);
	last->total_bytes = pass.done_bytes;
	pass_save(work, last);

	channel_put(MESSAGE_PROGRESS, &pass.done_bytes, sizeof(pass.done_bytes), NULL, 0);
	channel_put(MESSAGE_END, last->token, sizeof(last->token), NULL, 0);
	channel_flush();
}

void copy_send(const char *data, int work, enum read_mode mode)
{
	int top = tree_open_data(data);
	rights_for_reading();
	pass.still = mode == READ_STILL;
	if (pass.still)
		tree_begin_still();

	struct pass last;
	begin_pass(work, top, &last);

	struct stat st;
	if (fstat(top, &st))
		tree_fail(data);
	pass.device = st.st_dev;
	(void)settled_note(&st); /* A directory is never left out. */
	send_dir(top, "", &st, (struct index_key){ 0 }, 0);

	settled_end();
	end_pass(work, &last);
}
