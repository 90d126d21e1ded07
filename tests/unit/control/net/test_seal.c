/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/net/seal.h"
#include "tests/support/test.h"

static int setup(void **state)
{
	char *dir = xstrdup("/tmp/mesh-seal-XXXXXX");
	assert_non_null(mkdtemp(dir));
	*state = dir;
	return 0;
}

static int teardown(void **state)
{
	fs_remove_tree(*state);
	free(*state);
	return 0;
}

static void test_boxes(void **)
{
	struct seal_key *k = seal_key_of(1), *other = seal_key_of(2);
	struct seal_nonce nonce;
	uint8_t box[5 + SEAL_BYTES], copy[sizeof(box)], empty[SEAL_BYTES], p[8];
	seal_nonce_init(&nonce);
	seal_close(k, &nonce, "ad", 2, "hello", 5, box);
	assert_true(seal_open(k, "ad", 2, box, sizeof(box), p));
	assert_memory_equal(p, "hello", 5);
	assert_false(seal_open(k, "aD", 2, box, sizeof(box), p));
	assert_false(seal_open(k, "ad", 1, box, sizeof(box), p));
	assert_false(seal_open(other, "ad", 2, box, sizeof(box), p));
	for (size_t i = 0; i < sizeof(box); i++) {
		assert_false(seal_open(k, "ad", 2, box, i, p));
		memcpy(copy, box, sizeof(box));
		copy[i] ^= 1;
		assert_false(seal_open(k, "ad", 2, copy, sizeof(copy), p));
	}
	seal_close(k, &nonce, "ad", 2, "hello", 5, copy);
	assert_memory_not_equal(copy, box, SEAL_NONCE_BYTES);
	seal_close(k, &nonce, "ad", 2, NULL, 0, empty);
	assert_true(seal_open(k, "ad", 2, empty, sizeof(empty), p));
	empty[30] ^= 1;
	assert_false(seal_open(k, "ad", 2, empty, sizeof(empty), p));
	seal_key_free(k);
	seal_key_free(other);
}

/* A sealed box from another implementation (XChaCha20-Poly1305 of the RFCs and the XChaCha draft). */
static void test_another_implementation(void **)
{
	static const uint8_t box[] = { 0x40, 0x41, 0x42, 0x43, 0x44, 0x45, 0x46, 0x47, 0x48, 0x49, 0x4a, 0x4b,
		                       0x4c, 0x4d, 0x4e, 0x4f, 0x50, 0x51, 0x52, 0x53, 0x54, 0x55, 0x56, 0x57,
		                       0x16, 0x51, 0xf0, 0x36, 0x29, 0xe4, 0x76, 0x49, 0x47, 0x3f, 0x65, 0xd9,
		                       0x88, 0x73, 0xdc, 0x4a, 0xaa, 0x16, 0x94, 0x62, 0x96 };
	uint8_t p[sizeof(box)];
	struct seal_key *k = seal_key_of(1);
	assert_true(seal_open(k, "bound", 5, box, sizeof(box), p));
	assert_memory_equal(p, "meshd", 5);
	seal_key_free(k);
}

static const struct bytes none;

/* Only the last unlock key opens the file, and none is needed once the lock is taken off. */
static void test_unlock_key(void **state)
{
	const char *dir = *state;
	struct mesh_err err = { 0 };
	struct seal_key *k = NULL, *back = NULL;
	struct bytes first = { 0 }, second = { 0 }, was = { 0 };
	const struct bytes kept = { (uint8_t *)(uintptr_t)"a certificate's key", 19 };
	struct seal_nonce nonce;
	uint8_t box[SEAL_BYTES + 1], p;
	struct buf b = { 0 };
	CLEAN_FREE char *path = xasprintf("%s/data.key", dir);
	seal_unlock_make(&first);
	seal_unlock_make(&second);
	assert_int_equal(first.n, SEAL_UNLOCK_BYTES);
	assert_memory_not_equal(first.p, second.p, first.n);
	assert_int_equal(seal_key_make(dir, &k, &err), 0);
	assert_int_equal(fs_read(path, 4096, &b, &err), 0);
	bytes_set(&was, b.data, b.len);
	seal_nonce_init(&nonce);
	seal_close(k, &nonce, "", 0, "x", 1, box);
	assert_int_equal(seal_key_lock(k, dir, &first, &kept, &err), 0);
	assert_int_equal(seal_key_load(dir, &none, &back, &err), MESH_E_LOCKED);
	assert_int_equal(seal_key_load(dir, &second, &back, &err), MESH_E_UNAUTHORIZED);
	assert_int_equal(seal_key_load(dir, &first, &back, &err), 0);
	assert_true(seal_open(back, "", 0, box, sizeof(box), &p));
	assert_int_equal(seal_key_lock(back, dir, &second, &kept, &err), 0);
	buf_clear(&b);
	assert_int_equal(fs_read(path, 4096, &b, &err), 0);
	for (size_t i = 0; i + 16 <= was.n; i++)
		assert_null(i > 8 + 12 ? memmem(b.data, b.len, was.p + i, 16) : NULL);
	seal_key_free(back);
	assert_int_equal(seal_key_load(dir, &first, &back, &err), MESH_E_UNAUTHORIZED);
	assert_int_equal(seal_key_load(dir, &second, &back, &err), 0);
	assert_true(seal_key_opens(back, &second));
	assert_true(bytes_equal(seal_key_kept(back), &kept));
	assert_null(memmem(b.data, b.len, kept.p, kept.n));
	assert_int_equal(seal_key_lock(back, dir, &none, &none, &err), 0);
	seal_key_free(back);
	assert_int_equal(seal_key_load(dir, &none, &back, &err), 0);
	assert_true(seal_open(back, "", 0, box, sizeof(box), &p));
	seal_key_free(back);
	seal_key_free(k);
	buf_fini(&b);
	bytes_set(&first, NULL, 0);
	bytes_set(&second, NULL, 0);
	bytes_set(&was, NULL, 0);
}

static void test_key_file(void **state)
{
	const char *dir = *state;
	struct mesh_err err = { 0 };
	struct seal_key *k = NULL, *back = NULL;
	struct stat st;
	CLEAN_FREE char *path = xasprintf("%s/data.key", dir);
	assert_int_equal(seal_key_load(dir, &none, &k, &err), -ENOENT);
	assert_non_null(strstr(err.msg, path));
	assert_int_equal(seal_key_make(dir, &k, &err), 0);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_mode & 07777, 0600);
	assert_int_equal(seal_key_load(dir, &none, &back, &err), 0);
	assert_true(seal_key_settled(back));
	assert_memory_equal(seal_key_id(k), seal_key_id(back), SEAL_ID_BYTES);
	struct seal_nonce nonce;
	uint8_t box[SEAL_BYTES + 1], p;
	seal_nonce_init(&nonce);
	seal_close(k, &nonce, "", 0, "x", 1, box);
	assert_true(seal_open(back, "", 0, box, sizeof(box), &p));
	seal_key_free(k);
	seal_key_free(back);
	/* A truncated key file, and one locked by a later version. */
	struct buf b = { 0 };
	assert_int_equal(fs_read(path, 4096, &b, &err), 0);
	for (size_t n = 0; n < b.len; n++) {
		int rc;
		assert_int_equal(fs_write(path, b.data, n, 0600, FS_CACHED, &err), 0);
		rc = seal_key_load(dir, &none, &k, &err);
		if (!rc) {
			seal_key_free(k); /* only the last field is missing, which says that all files are sealed */
			assert_true(n + 2 >= b.len);
			continue;
		}
		assert_int_equal(rc, MESH_E_CORRUPT);
		assert_non_null(strstr(err.msg, path));
	}
	buf_put(&b, "\x18\x02", 2); /* wrap: 2 */
	assert_int_equal(fs_write(path, b.data, b.len, 0600, FS_CACHED, &err), 0);
	assert_int_equal(seal_key_load(dir, &none, &k, &err), MESH_E_VERSION);
	assert_non_null(strstr(err.msg, "use the meshd that wrote it"));
	buf_fini(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_boxes),
		cmocka_unit_test(test_another_implementation),
		cmocka_unit_test_setup_teardown(test_key_file, setup, teardown),
		cmocka_unit_test_setup_teardown(test_unlock_key, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
