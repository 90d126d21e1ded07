/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The log on disk is sealed: nothing in clear, and nothing altered, moved or under another key is read. */
#include "tests/support/wal_files.h"

/* ---- sealed ---- */

static void assert_refused(struct fix *f, const char *why)
{
	struct mesh_err err = { 0 };
	assert_int_equal(try_open(f, &err), MESH_E_CORRUPT);
	if (!strstr(err.msg, why) || !strstr(err.msg, f->dir))
		fail_msg("%s", err.msg);
}

/* Corrects a record's checksum, as after a deliberate change. */
static void resum(struct buf *b, size_t at)
{
	uint8_t *r = b->data + at;
	uint32_t n = (get32(r) + 7) & ~7u;
	put32(r + 4, crc32c(crc32c(crc32c(0, b->data, WAL_HEADER_BYTES), r, 4), r + 8, WAL_RECORD_BYTES - 8 + n));
}

static void test_nothing_in_clear(void **state)
{
	struct fix *f = *state;
	static const char text[] = "a secret nobody should read";
	char name[128];
	reopen(f);
	state_put(f, 1, 0);
	put(f, 1, 1, text);
	snap_put(f, 1, 1, text);
	assert_true(wal_sealed(f->dir));
	file_name(f, 1, name);
	struct buf log = slurp(name);
	snprintf(name, sizeof(name), "%s/snap-%016x.snap", f->dir, 1);
	struct buf snap = slurp(name);
	assert_null(memmem(log.data, log.len, text, 6));
	assert_null(memmem(snap.data, snap.len, text, 6));
	buf_fini(&log);
	buf_fini(&snap);
}

/* Every byte of a record is changed and its checksum corrected: it is refused, not taken for a torn write. */
static void test_altered_records(void **state)
{
	struct fix *f = *state;
	size_t bounds[4];
	char name[128];
	struct buf b = four_batches(f, bounds);
	file_name(f, 1, name);
	for (size_t at = 8; at < WAL_RECORD_BYTES + 5 + SEAL_BYTES; at++) {
		if (at >= 24 && at < 29)
			continue; /* batch and kind are checked before the record is decrypted */
		b.data[bounds[0] + at] ^= 0x20;
		resum(&b, bounds[0]);
		spit(name, b.data, b.len);
		assert_refused(f, at == 30 ? "" : "sealed elsewhere or altered");
		b.data[bounds[0] + at] ^= 0x20;
		resum(&b, bounds[0]);
	}
	spit(name, b.data, b.len);
	reopen(f);
	assert_int_equal(f->c.entries.len, 6);
	buf_fini(&b);
}

/* Two records of a batch are exchanged, and one is replaced by the record at the same place of another segment. */
static void test_moved_records(void **state)
{
	struct fix *f = *state;
	char name[128];
	size_t size = WAL_RECORD_BYTES + BOX(2), at = WAL_HEADER_BYTES + WAL_RECORD_BYTES + BOX(0);
	reopen(f);
	struct wal_batch batch = { 0 };
	add(&batch, 1, 1, "ab");
	add(&batch, 1, 1, "cd");
	add(&batch, 1, 1, "ef");
	write_batch(f, &batch);
	shut(f);
	file_name(f, 1, name);
	struct buf b = slurp(name), other = { 0 };
	buf_put(&other, b.data, b.len);
	memcpy(b.data + at, other.data + at + size, size);
	memcpy(b.data + at + size, other.data + at, size);
	spit(name, b.data, b.len);
	assert_refused(f, "sealed elsewhere or altered");
	/* The same place and checksums in a segment with another number. */
	struct wal_sealer s = { .key = f->key };
	wal_header_encode(&s, CLUSTER, 2, 0);
	memcpy(other.data, s.header, WAL_HEADER_BYTES);
	for (size_t off = WAL_HEADER_BYTES; off < at + 3 * size;
	     off += WAL_RECORD_BYTES + BOX(get32(other.data + off) - SEAL_BYTES))
		resum(&other, off);
	spit(name, other.data, other.len);
	assert_refused(f, "sealed elsewhere or altered");
	buf_fini(&b);
	buf_fini(&other);
}

static void test_another_key(void **state)
{
	struct fix *f = *state;
	reopen(f);
	state_put(f, 1, 0);
	put(f, 1, 1, "a");
	shut(f);
	seal_key_free(f->key);
	f->key = seal_key_of(2);
	assert_refused(f, "sealed with data key 0100000000000000, but identity/data.key is 0200000000000000");
	seal_key_free(f->key);
	f->key = seal_key_of(1);
	reopen(f);
	snap_put(f, 1, 1, "s");
	shut(f);
	seal_key_free(f->key);
	f->key = seal_key_of(2);
	assert_refused(f, ".snap: sealed with data key 01");
}

/* The same data, written again after a crash, never gets the same nonce. */
static void test_rewritten_tail(void **state)
{
	struct fix *f = *state;
	char name[128];
	uint8_t seen[40][SEAL_NONCE_BYTES];
	size_t at = WAL_HEADER_BYTES + WAL_RECORD_BYTES + BOX(0);
	file_name(f, 1, name);
	for (size_t i = 0; i < ARRAY_SIZE(seen); i++) {
		reopen(f);
		put(f, 1, 1, "ab");
		struct buf b = slurp(name);
		memcpy(seen[i], b.data + at + WAL_RECORD_BYTES, SEAL_NONCE_BYTES);
		for (size_t k = 0; k < i; k++)
			assert_memory_not_equal(seen[k], seen[i], SEAL_NONCE_BYTES);
		shut(f);
		spit(name, b.data, i % 2 ? at : 0); /* without its last bytes the batch is removed */
		buf_fini(&b);
	}
}

/* A snapshot of several pieces: reading from any offset, and a piece in another's place. */
static void test_snapshot_in_pieces(void **state)
{
	struct fix *f = *state;
	struct mesh_err err = { 0 };
	struct wal_snapshot s = snap_of(3, 1, "");
	size_t sizes[] = { 1, WAL_PIECE_BYTES - 1, WAL_PIECE_BYTES, WAL_PIECE_BYTES + 1, 3 * WAL_PIECE_BYTES + 777 };
	reopen(f);
	state_put(f, 1, 0);
	for (size_t k = 0; k < ARRAY_SIZE(sizes); k++) {
		while (s.data.len < sizes[k])
			buf_put_u32(&s.data, (uint32_t)s.data.len * 2654435761u);
		s.data.len = sizes[k];
		assert_int_equal(wal_snapshot_write(f->w, &s, &err), 0);
		reopen(f);
		assert_int_equal(f->c.snap.data.len, sizes[k]);
		assert_memory_equal(f->c.snap.data.data, s.data.data, sizes[k]);
		for (size_t off = 0; off <= sizes[k]; off += 30001) {
			static uint8_t part[100000];
			size_t n = sizeof(part);
			uint64_t total;
			assert_int_equal(wal_snapshot_read(f->w, 3, off, part, &n, &total), 0);
			assert_int_equal(total, sizes[k]);
			assert_int_equal(n, sizes[k] - off < sizeof(part) ? sizes[k] - off : sizeof(part));
			assert_memory_equal(part, s.data.data + off, n);
		}
	}
	struct buf b = { 0 };
	struct wal_snap_layout l;
	size_t size;
	wal_snapshot_encode(&s, CLUSTER, f->key, &b);
	assert_int_equal(wal_snap_layout(b.data, b.len, &l), 0);
	uint64_t first = wal_snap_piece(&l, 0, &size), second = wal_snap_piece(&l, 1, &size);
	memcpy(b.data + first, b.data + second, WAL_PIECE_BYTES + SEAL_BYTES);
	put32(b.data + 12, crc32c(0, b.data + 16, b.len - 16));
	struct wal_snapshot back;
	assert_int_equal(wal_snapshot_decode(file_of(f, &b, b.len), &back, &err), MESH_E_CORRUPT);
	assert_non_null(strstr(err.msg, "sealed elsewhere or altered"));
	buf_fini(&b);
	buf_fini(&s.data);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_nothing_in_clear), T(test_altered_records), T(test_moved_records),
		T(test_another_key),      T(test_rewritten_tail),  T(test_snapshot_in_pieces),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
