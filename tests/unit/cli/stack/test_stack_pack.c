/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The parts of an archive depend on the files alone, and a change renews few of them. */
#include "cli/core/api.c"
#include "cli/core/http.c"
#include "tests/support/no_daemon.h"
#include "cli/core/program.c"
#include "cli/core/tar.c"
#include "cli/stack/ship/pack.c"

#include "base/os/fs.h"
#include "tests/support/test.h"

static void write_file(const char *dir, int number, size_t size, unsigned mode)
{
	CLEAN_FREE char *path = xasprintf("%s/%02d", dir, number), *data = xcalloc(size, 1);

	memset(data, number, size);
	assert_int_equal(fs_write(path, data, size, mode, FS_CACHED, NULL), 0);
}

static json_t *parts_of(const char *dir, const char *stack)
{
	CLEAN_CLOSE int fd = open(dir, O_RDONLY | O_CLOEXEC);
	JSON_CLEAN answer = json_object();
	struct pack p = { 0 };

	assert_int_equal(pack_add(&p, &(struct pack_source){ stack, dir, fd }, answer, NULL), 0);
	EACH(name, jo(answer, "Parts"))
		assert_in_range(json_string_length(name), 1, 64);
	json_t *parts = json_incref(p.parts);
	pack_fini(&p);
	return parts;
}

static size_t count_new(json_t *before, json_t *after)
{
	const char *name;
	json_t *data;
	size_t n = 0;

	json_object_foreach(after, name, data)
		n += !json_object_get(before, name);
	return n;
}

static void a_change_renews_one_part(void **)
{
	static const char stack[] = "a-name-of-fifty-characters-which-is-the-longest-01";
	char dir[] = "/tmp/mesh-pack-XXXXXX";

	assert_non_null(mkdtemp(dir));
	for (int i = 1; i <= 30; i++)
		write_file(dir, i, 200 << 10, 0644);
	JSON_CLEAN first = parts_of(dir, stack);
	write_file(dir, 1, 200 << 10, 0600);
	JSON_CLEAN same = parts_of(dir, stack);
	JSON_CLEAN foreign = parts_of(dir, "a-name-of-fifty-characters-which-is-the-longest-02");
	write_file(dir, 0, 1000, 0644);
	JSON_CLEAN changed = parts_of(dir, stack);
	fs_remove_tree(dir);

	assert_true(json_object_size(first) > 6);
	assert_int_equal(count_new(first, same), 0);
	assert_int_equal(count_new(first, foreign), json_object_size(first));
	assert_in_range(count_new(first, changed), 1, 2);
}

static void the_limit_is_for_all_mounts_together(void **)
{
	char dir[] = "/tmp/mesh-pack-XXXXXX";
	JSON_CLEAN answer = json_object();
	struct mesh_err err = { 0 };
	struct pack p = { 0 };

	assert_non_null(mkdtemp(dir));
	write_file(dir, 1, 5 << 20, 0644);
	CLEAN_CLOSE int fd = open(dir, O_RDONLY | O_CLOEXEC);
	int once = pack_add(&p, &(struct pack_source){ "s", "a", fd }, answer, &err);
	int again = pack_add(&p, &(struct pack_source){ "s", "a", fd }, answer, &err);
	int other = pack_add(&p, &(struct pack_source){ "s", "b", fd }, answer, &err);
	fs_remove_tree(dir);
	pack_fini(&p);

	assert_true(!once && !again && other == MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "with b/01, the mounted files of the stack are larger than 8 MiB"));
}

/* With other bytes, the first deploy after an upgrade would restart each service that has mounted files. */
static void an_archive_has_the_bytes_of_the_last_release(void **)
{
	CLEAN_BUF struct buf archive = { 0 };
	char long_name[101] = "";
	uint8_t hash[SHA256_BYTES];

	memset(long_name, 'n', 100);
	tar_put_entry(&archive, "d", S_IFDIR | 0755, NULL, 0);
	tar_put_entry(&archive, "d/f", S_IFREG | 0644, "text", 4);
	tar_put_entry(&archive, long_name, S_IFLNK | 0777, long_name, 100);
	sha256_hmac("", 0, archive.data, archive.len, hash);
	assert_memory_equal(hash, "\xbf\x26\x09\xc0", 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_change_renews_one_part),
		                            cmocka_unit_test(an_archive_has_the_bytes_of_the_last_release),
		                            cmocka_unit_test(the_limit_is_for_all_mounts_together) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
