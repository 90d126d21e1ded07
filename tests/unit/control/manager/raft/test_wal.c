/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The log on disk: batches, segments and snapshots; writes that were cut off, and damage. */
#include "tests/support/wal_files.h"

static void test_crc(void **)
{
	assert_int_equal(crc32c(0, "123456789", 9), 0xe3069283u);
	assert_int_equal(crc32c(crc32c(0, "1234", 4), "56789", 5), 0xe3069283u);
	uint8_t zeros[32] = { 0 };
	assert_int_equal(crc32c(0, zeros, 32), 0x8a9136aau);
}

static void test_round_trip(void **state)
{
	struct fix *f = *state;
	reopen(f);
	assert_true(f->c.empty);
	state_put(f, 3, 9);
	put(f, 1, 1, "a");
	struct wal_batch b = { 0 };
	add(&b, 2, 1, "b");
	add(&b, 3, 2, "c");
	write_batch(f, &b);
	reopen(f);
	assert_false(f->c.empty);
	assert_int_equal(f->c.term, 3);
	assert_int_equal(f->c.vote, 9);
	assert_string_equal(text_of(&f->c), "1.1:a 2.1:b 3.2:c");
	/* An entry replaces all entries from its index on. */
	put(f, 2, 3, "B");
	reopen(f);
	assert_string_equal(text_of(&f->c), "1.1:a 2.3:B");
	put(f, 3, 3, "d");
	reopen(f);
	assert_string_equal(text_of(&f->c), "1.1:a 2.3:B 3.3:d");
}

/* After a power cut the file ends anywhere. Whole batches stay, a part of one is removed, and writing continues. */
static void test_cut_anywhere(void **state)
{
	struct fix *f = *state;
	static const char *const left[] = { "", "1.1:first", "1.1:first 2.1:second 3.1:2b",
		                            "1.1:first 2.1:second 3.1:2b 4.1:third 5.1:3b 6.1:3c" };
	size_t bounds[4];
	char name[128];
	struct buf b = four_batches(f, bounds);
	file_name(f, 1, name);
	for (size_t n = 0; n <= bounds[3]; n++) {
		spit(name, b.data, n);
		reopen(f);
		int whole = -1;
		for (int i = 0; i < 4; i++)
			if (n >= bounds[i])
				whole = i;
		assert_string_equal(text_of(&f->c), whole < 0 ? "" : left[whole]);
		assert_int_equal(f->c.term, whole < 0 ? 0 : 5);
		if (whole < 0)
			state_put(f, 6, 0);
		uint64_t next = f->c.entries.len + 1;
		put(f, next, 5, "more");
		reopen(f);
		assert_int_equal(f->c.entries.len, next);
	}
	buf_fini(&b);
}

/* Only some pages of the last write reached the disk: the batch is removed, whatever follows the missing page. */
static void test_holes_in_the_last_batch(void **state)
{
	struct fix *f = *state;
	size_t bounds[4];
	char name[128];
	struct buf b = four_batches(f, bounds);
	file_name(f, 1, name);
	for (size_t from = bounds[2]; from < bounds[3]; from += 8) {
		struct buf copy = { 0 };
		buf_put(&copy, b.data, b.len);
		memset(copy.data + from, 0, 8);
		bool same = memcmp(copy.data, b.data, b.len) == 0;
		spit(name, copy.data, copy.len);
		reopen(f);
		assert_int_equal(f->c.entries.len, same ? 6 : 3);
		/* Old records after the missing page are not found again when new ones are written. */
		put(f, f->c.entries.len + 1, 5, "x");
		reopen(f);
		assert_int_equal(f->c.entries.len, same ? 7 : 4);
		buf_fini(&copy);
	}
	buf_fini(&b);
}

/* A flipped bit before the last batch is an error with file and offset: no acknowledged entry is dropped silently. */
static void test_damage_is_refused(void **state)
{
	struct fix *f = *state;
	size_t bounds[4];
	char name[128];
	struct buf b = four_batches(f, bounds);
	file_name(f, 1, name);
	for (size_t at = 0; at < bounds[2]; at++) {
		struct mesh_err err = { 0 };
		b.data[at] ^= 1u << (at % 8);
		spit(name, b.data, b.len);
		int rc = try_open(f, &err);
		if (rc != MESH_E_CORRUPT && rc != MESH_E_VERSION)
			fail_msg("byte %zu: %d %s", at, rc, err.msg);
		assert_non_null(strstr(err.msg, "wal-0000000000000001.log"));
		if (rc == MESH_E_CORRUPT && at >= WAL_HEADER_BYTES)
			assert_non_null(strstr(err.msg, "damaged at offset"));
		b.data[at] ^= 1u << (at % 8);
	}
	/* A damaged last batch looks like one that was never acknowledged, so it is removed. */
	b.data[bounds[2] + 9] ^= 4;
	spit(name, b.data, b.len);
	reopen(f);
	assert_int_equal(f->c.entries.len, 3);
	buf_fini(&b);
}

static void test_other_layouts_and_clusters(void **state)
{
	struct fix *f = *state;
	struct mesh_err err = { 0 };
	size_t bounds[4];
	char name[128];
	struct buf b = four_batches(f, bounds);
	file_name(f, 1, name);
	b.data[8] = 3;
	spit(name, b.data, b.len);
	assert_int_equal(try_open(f, &err), MESH_E_VERSION);
	b.data[8] = WAL_VERSION;
	spit(name, b.data, b.len);
	assert_int_equal(wal_open(f->dir, CLUSTER + 1, f->key, &f->w, &f->c, &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "another cluster"));
	buf_fini(&b);
}

/* The linker takes this one before the C library's. */
static unsigned syncs;

int fdatasync(int fd)
{
	syncs++;
	return fsync(fd);
}

static void test_each_batch_is_synced(void **state)
{
	struct fix *f = *state;
	reopen(f);
	put(f, 1, 1, "a");
	for (uint64_t i = 2; i < 5; i++) {
		unsigned before = syncs;
		put(f, i, 1, "b");
		assert_true(syncs > before);
	}
}

static void test_lock(void **state)
{
	struct fix *f = *state;
	struct wal *w = NULL;
	struct wal_content c = { 0 };
	struct mesh_err err = { 0 };
	reopen(f);
	assert_int_equal(wal_open(f->dir, CLUSTER, f->key, &w, &c, &err), -EBUSY);
	assert_non_null(strstr(err.msg, "another meshd uses this state directory"));
}

static void fill(struct fix *f, uint64_t from, uint64_t to)
{
	char *big = xcalloc(1, 200001);
	memset(big, 'x', 200000);
	for (uint64_t i = from; i <= to; i++)
		put(f, i, 1, big);
	free(big);
}

static void test_segments_and_snapshots(void **state)
{
	struct fix *f = *state;
	reopen(f);
	state_put(f, 4, 2);
	fill(f, 1, 70);
	assert_int_equal(count_files(f, ".log"), 4);
	reopen(f);
	assert_int_equal(f->c.entries.len, 70);
	snap_put(f, 30, 1, "old");
	snap_put(f, 45, 1, "state");
	assert_int_equal(count_files(f, ".snap"), 1);
	wal_compact(f->w, 45);
	assert_int_equal(count_files(f, ".log"), 2);
	reopen(f);
	assert_int_equal(f->c.snap.index, 45);
	assert_int_equal(f->c.snap.conf.m[0].id, 7);
	assert_string_equal(buf_str(&f->c.snap.data), "state");
	assert_int_equal(f->c.entries.len, 25);
	assert_int_equal(f->c.entries.data[0]->index, 46);
	/* Each segment has the term and the vote. */
	assert_int_equal(f->c.term, 4);
	assert_int_equal(f->c.vote, 2);
	char part[8];
	size_t n = 3;
	uint64_t total;
	assert_int_equal(wal_snapshot_read(f->w, 45, 2, part, &n, &total), 0);
	assert_int_equal(total, 5);
	assert_int_equal(n, 3);
	assert_memory_equal(part, "ate", 3);
	assert_int_equal(wal_snapshot_read(f->w, 44, 0, part, &n, &total), -ESTALE);
}

static void test_missing_segment(void **state)
{
	struct fix *f = *state;
	struct mesh_err err = { 0 };
	char name[128];
	reopen(f);
	state_put(f, 1, 0);
	fill(f, 1, 70);
	shut(f);
	file_name(f, 2, name);
	assert_int_equal(unlink(name), 0);
	assert_int_equal(try_open(f, &err), MESH_E_CORRUPT);
	assert_non_null(strstr(err.msg, "missing"));
	/* The first segment is missing, and no snapshot covers it. */
	file_name(f, 1, name);
	assert_int_equal(unlink(name), 0);
	assert_int_equal(try_open(f, &err), MESH_E_CORRUPT);
	assert_non_null(strstr(err.msg, "the log begins after"));
}

static void test_snapshot_replaces_the_log(void **state)
{
	struct fix *f = *state;
	reopen(f);
	state_put(f, 5, 0);
	put(f, 1, 1, "a");
	put(f, 2, 1, "b");
	put(f, 3, 1, "c");
	/* A crash between the snapshot and its record: entry 2 has another term, so later ones are invalid. */
	snap_put(f, 2, 4, "s");
	reopen(f);
	assert_int_equal(f->c.entries.len, 0);
	struct wal_batch b = { 0 };
	wal_batch_reset(&b, 9, 5);
	add(&b, 10, 5, "x");
	snap_put(f, 9, 5, "t");
	write_batch(f, &b);
	reopen(f);
	assert_int_equal(f->c.snap.index, 9);
	assert_string_equal(text_of(&f->c), "10.5:x");
}

/* What is written after a crash between the snapshot and its reset is read by all later starts. */
static void test_a_snapshot_without_its_reset(void **state)
{
	struct fix *f = *state;
	reopen(f);
	state_put(f, 5, 0);
	put(f, 1, 1, "a");
	put(f, 2, 1, "b");
	put(f, 3, 1, "c");
	snap_put(f, 2, 4, "s"); /* within the log */
	reopen(f);
	put(f, 3, 5, "x");
	reopen(f);
	assert_string_equal(text_of(&f->c), "3.5:x");
	snap_put(f, 9, 5, "t"); /* beyond it */
	reopen(f);
	put(f, 10, 5, "y");
	reopen(f);
	assert_string_equal(text_of(&f->c), "10.5:y");
}

static void test_damaged_snapshot(void **state)
{
	struct fix *f = *state;
	struct wal_snapshot s = snap_of(9, 2, "hello"), back;
	struct buf b = { 0 };
	struct mesh_err err = { 0 };
	wal_snapshot_encode(&s, CLUSTER, f->key, &b);
	assert_int_equal(wal_snapshot_decode(file_of(f, &b, b.len), &back, &err), 0);
	assert_string_equal(buf_str(&back.data), "hello");
	buf_fini(&back.data);
	for (size_t i = 0; i < b.len; i++) {
		assert_int_not_equal(wal_snapshot_decode(file_of(f, &b, i), &back, &err), 0);
		b.data[i] ^= 0x10;
		assert_int_not_equal(wal_snapshot_decode(file_of(f, &b, b.len), &back, &err), 0);
		b.data[i] ^= 0x10;
	}
	buf_fini(&s.data);
	buf_fini(&b);
}

/* The disk is full at any byte of a batch or a new segment: nothing of the write stays, and the next one succeeds. */
static void test_no_space(void **state)
{
	struct fix *f = *state;
	struct mesh_err err = { 0 };
	wal_test_space = 10;
	reopen(f);
	struct wal_batch b = { 0 };
	wal_batch_state(&b, 1, 0);
	assert_int_equal(wal_write(f->w, &b, &err), -ENOSPC);
	assert_int_equal(count_files(f, ".log"), 0);
	wal_batch_fini(&b);
	wal_test_space = -1;
	state_put(f, 1, 0);
	uint64_t index = 0;
	for (int64_t space = 0; space < 2 * (WAL_RECORD_BYTES + BOX(2)); space++) {
		add(&b, index + 1, 1, "ab");
		add(&b, index + 2, 1, "cd");
		wal_test_space = space;
		assert_int_equal(wal_write(f->w, &b, &err), -ENOSPC);
		assert_non_null(strstr(err.msg, f->dir));
		wal_test_space = -1;
		if (space % 3 == 0) {
			write_batch(f, &b);
			index += 2;
		}
		wal_batch_fini(&b);
		reopen(f);
		assert_int_equal(f->c.entries.len, index);
	}
	fill(f, index + 1, index + 20);
	index += 20;
	for (int64_t space = 0; space < 200040; space += 20000) {
		char *big = xcalloc(1, 200001);
		memset(big, 'y', 200000);
		add(&b, index + 1, 1, big);
		free(big);
		wal_test_space = space;
		assert_int_equal(wal_write(f->w, &b, &err), -ENOSPC);
		wal_test_space = -1;
		wal_batch_fini(&b);
		reopen(f);
		assert_int_equal(f->c.entries.len, index);
	}
	struct wal_snapshot s = snap_of(3, 1, "text");
	wal_test_space = 20;
	assert_int_equal(wal_snapshot_write(f->w, &s, &err), -ENOSPC);
	wal_test_space = -1;
	assert_int_equal(count_files(f, ".snap") + count_files(f, ".tmp"), 0);
	buf_fini(&s.data);
}

/* The next segment is made before it is needed; a crash leaves it as rubbish. */
static void test_spare_segment(void **state)
{
	struct fix *f = *state;
	char *big = xcalloc(1, 1000001), name[128];
	uint64_t i = 1;
	memset(big, 'b', 1000000);
	reopen(f);
	state_put(f, 1, 0);
	assert_false(wal_spare_wanted(f->w));
	while (!wal_spare_wanted(f->w))
		put(f, i++, 1, big);
	int fd = wal_spare_make(f->w);
	assert_true(fd > 0);
	wal_spare_take(f->w, fd);
	assert_false(wal_spare_wanted(f->w));
	snprintf(name, sizeof(name), "%s/spare.tmp", f->dir);
	assert_int_equal(access(name, F_OK), 0);
	while (access(name, F_OK) == 0)
		put(f, i++, 1, big);
	put(f, i++, 1, "last");
	reopen(f);
	assert_int_equal(f->c.entries.len, i - 1);
	assert_memory_equal(f->c.entries.data[i - 2]->p, "last", 4);
	/* One that was made and not needed goes with the log, or at the next start. */
	fd = wal_spare_make(f->w);
	wal_spare_take(f->w, fd);
	reopen(f);
	assert_int_equal(access(name, F_OK), -1);
	close(wal_spare_make(f->w));
	reopen(f);
	assert_int_equal(access(name, F_OK), -1);
	free(big);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_crc),
		T(test_round_trip),
		T(test_cut_anywhere),
		T(test_holes_in_the_last_batch),
		T(test_damage_is_refused),
		T(test_other_layouts_and_clusters),
		T(test_each_batch_is_synced),
		T(test_lock),
		T(test_segments_and_snapshots),
		T(test_missing_segment),
		T(test_snapshot_replaces_the_log),
		T(test_a_snapshot_without_its_reset),
		T(test_damaged_snapshot),
		T(test_no_space),
		T(test_spare_segment),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
