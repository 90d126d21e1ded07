/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file that is read is the one that was written, or one sentence says why not. */
#include "base/core/mem.h"
#include "control/net/sealed_file.h"
#include "tests/support/test.h"

static uint8_t *content;
#define CONTENT_BYTES (3 * SEALED_PIECE_BYTES + 100)

static struct buf make(struct seal_key *key, size_t n)
{
	struct sealed_writer w;
	struct buf b = { 0 };
	sealed_writer_with(&w, key);
	buf_put(&b, w.header, sizeof(w.header));
	sealed_write(&w, content, n / 2, false, &b);
	sealed_write(&w, content + n / 2, n - n / 2, true, &b);
	sealed_writer_fini(&w);
	return b;
}

/* Reads a file in steps of so many bytes. */
static int take(const struct buf *f, size_t step, struct buf *out, struct mesh_err *err)
{
	struct sealed_reader r;
	if (f->len < SEALED_HEADER_BYTES)
		return MESH_E_CORRUPT;
	int rc = sealed_check(f->data, err);
	if (rc)
		return rc;
	sealed_reader_init(&r, f->data, seal_key_of(1));
	for (size_t at = SEALED_HEADER_BYTES, n; !rc && at < f->len; at += n) {
		n = f->len - at < step ? f->len - at : step;
		rc = sealed_read(&r, f->data + at, n, out, err);
	}
	if (!rc)
		rc = sealed_read_end(&r, err);
	sealed_reader_fini(&r);
	return rc;
}

static void what_was_written_is_read(void **)
{
	static const size_t sizes[] = { 0, 1, SEALED_PIECE_BYTES, SEALED_PIECE_BYTES * 2, CONTENT_BYTES };
	static const size_t steps[] = { 7, 4096, 1 << 20 };
	for (size_t i = 0; i < ARRAY_SIZE(sizes); i++)
		for (size_t k = 0; k < ARRAY_SIZE(steps); k++) {
			struct buf f = make(seal_key_of(1), sizes[i]), out = { 0 };
			struct mesh_err err = { 0 };
			if (take(&f, steps[k], &out, &err))
				fail_msg("%s", err.msg);
			assert_int_equal(out.len, sizes[i]);
			if (out.len)
				assert_memory_equal(out.data, content, out.len);
			buf_fini(&f);
			buf_fini(&out);
		}
}

static void a_changed_byte_is_found(void **)
{
	struct buf f = make(seal_key_of(1), 1000);
	for (size_t i = 0; i < f.len; i++) {
		struct buf out = { 0 };
		struct mesh_err err = { 0 };
		f.data[i] ^= 0x10;
		int rc = take(&f, 4096, &out, &err);
		assert_int_equal(rc, i < 8 ? MESH_E_INVALID : i < 12 ? MESH_E_VERSION : MESH_E_CORRUPT);
		assert_int_not_equal(err.msg[0], 0);
		f.data[i] ^= 0x10;
		buf_fini(&out);
	}
	buf_fini(&f);
}

static void a_missing_end_is_found(void **)
{
	struct buf f = make(seal_key_of(1), CONTENT_BYTES);
	struct mesh_err err = { 0 };
	size_t whole = f.len;
	for (f.len = SEALED_HEADER_BYTES; f.len < whole; f.len += f.len < 300 ? 1 : 4099) {
		struct buf out = { 0 };
		assert_int_equal(take(&f, 4096, &out, &err), MESH_E_CORRUPT);
		assert_non_null(strstr(err.msg, "cut short"));
		buf_fini(&out);
	}
	/* And what was put behind it. */
	f.len = whole;
	buf_put(&f, "more", 4);
	struct buf out = { 0 };
	assert_int_equal(take(&f, 4096, &out, &err), MESH_E_CORRUPT);
	assert_non_null(strstr(err.msg, "the file goes on"));
	buf_fini(&out);
	buf_fini(&f);
}

static void pieces_have_their_place(void **)
{
	struct buf f = make(seal_key_of(1), 4 * SEALED_PIECE_BYTES - 8), out = { 0 };
	struct mesh_err err = { 0 };
	size_t one = SEALED_PIECE_BYTES + SEAL_BYTES + 4;
	uint8_t *a = f.data + SEALED_HEADER_BYTES, *copy = xmemdup(a, one);
	memmove(a, a + one, one); /* the second one in the place of the first */
	memcpy(a + one, copy, one);
	assert_int_equal(take(&f, 1 << 20, &out, &err), MESH_E_CORRUPT);
	assert_non_null(strstr(err.msg, "damaged after byte 80"));
	free(copy);
	buf_fini(&f);
	buf_fini(&out);
}

static void the_passphrase_is_needed(void **)
{
	struct sealed_writer w;
	struct seal_key *key = NULL;
	struct mesh_err err = { 0 };
	assert_int_equal(sealed_writer_init(&w, "correct horse", &err), 0);
	assert_int_equal(sealed_check(w.header, &err), 0);
	assert_int_equal(sealed_key(w.header, "correct horsf", &key, &err), MESH_E_UNAUTHORIZED);
	assert_non_null(strstr(err.msg, "passphrase"));
	assert_int_equal(sealed_key(w.header, "correct horse", &key, &err), 0);
	seal_key_free(key);
	sealed_writer_fini(&w);
}

static int begin(void **)
{
	content = xrealloc(NULL, 4 * SEALED_PIECE_BYTES);
	for (size_t i = 0; i < 4 * SEALED_PIECE_BYTES; i++)
		content[i] = (uint8_t)(i * 31 >> 3);
	return 0;
}

static int end(void **)
{
	free(content);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_written_is_read), cmocka_unit_test(a_changed_byte_is_found),
		cmocka_unit_test(a_missing_end_is_found),   cmocka_unit_test(pieces_have_their_place),
		cmocka_unit_test(the_passphrase_is_needed),
	};
	return cmocka_run_group_tests(tests, begin, end);
}
