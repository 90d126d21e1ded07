/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/helpers/scan.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "control/features/volumes/helpers/blocks.h"
#include "control/features/volumes/helpers/tree.h"

enum key_source {
	KEY_FROM_PATH,
	KEY_FROM_NAME, /* In the pool, the name of a file is its key. */
};

static struct {
	uint8_t buf[64 << 10];
	size_t len;
	uint64_t bytes, total_bytes;
	struct index_table linked; /* These inodes have several names, and were seen already. */
} scan;

static void flush(void)
{
	channel_put(MESSAGE_INDEX, NULL, 0, scan.buf, scan.len);
	scan.len = 0;
}

static void append(const void *p, size_t n)
{
	if (scan.len + n > sizeof(scan.buf))
		flush();
	memcpy(scan.buf + scan.len, p, n);
	scan.len += n;
}

static void on_block(void *, const struct block *b)
{
	scan.bytes += b->n;
	if (!b->zeros)
		append(&b->hash, sizeof(b->hash));
	if (tree_progress_due())
		tree_progress(0, scan.total_bytes, 0);
}

static void scan_file(int found, const struct stat *st, struct index_key key)
{
	uint8_t sum[32];
	int fd = tree_open(found, O_RDONLY);

	append(&(struct index_file){ .key = key, .size = st->st_size }, sizeof(struct index_file));
	blocks_read(fd, st->st_size, on_block, NULL, sum);
	append(&(struct index_block){ .number = INDEX_END }, sizeof(struct index_block));
	close(fd);
}

/* A file is listed once, so the sender replaces or removes its other names. */
static bool is_first_name(const struct stat *st)
{
	struct index_key inode = { st->st_dev, st->st_ino };
	if (index_get(&scan.linked, inode))
		return false;
	if (st->st_nlink > 1 && !index_put(&scan.linked, inode, &scan))
		tree_fail("memory");
	return true;
}

static bool parse_pool_name(const char *name, struct index_key *key)
{
	return sscanf(name, "%16" SCNx64 "%16" SCNx64, &key->a, &key->b) == 2;
}

static void scan_dir(int dir, struct index_key key, enum key_source keys)
{
	struct tree_names names = tree_list(dir);
	for (size_t i = 0; i < names.n; i++) {
		struct stat st;
		struct index_key child_key = index_key_of(key, names.v[i]);
		size_t mark = tree_enter(names.v[i]);
		int found = tree_find(dir, names.v[i], &st);
		if (found < 0)
			tree_fail("open");

		if (S_ISDIR(st.st_mode)) {
			int fd = tree_open(found, O_RDONLY | O_DIRECTORY);
			scan_dir(fd, child_key, KEY_FROM_PATH);
			close(fd);
		} else if (S_ISREG(st.st_mode) && is_first_name(&st)) {
			if (keys == KEY_FROM_PATH || parse_pool_name(names.v[i], &child_key))
				scan_file(found, &st, child_key);
		}

		close(found);
		tree_leave(mark);
	}
	tree_names_free(&names);
}

uint64_t scan_send(int top, int pool, uint64_t total_bytes)
{
	scan.total_bytes = total_bytes;
	scan_dir(pool, (struct index_key){ 0 }, KEY_FROM_NAME);
	scan_dir(top, (struct index_key){ 0 }, KEY_FROM_PATH);

	if (scan.len)
		flush();
	flush(); /* An empty piece ends the index. */
	channel_flush();
	return scan.bytes;
}
