/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Archives as GNU tar, bsdtar and zstd write them, through mesh-shim; and headers that no honest program writes. */
#include "tests/support/images_fixture.h"

#include "control/helpers/tar/tar_read.c"
#include "control/helpers/tar/tar_sparse.c"

static struct fixture *f;

/* src has files that end with data, end with a hole, are one hole, and have more extents than a header takes. */
static int make_files(void **state)
{
	char script[1200];
	setup(state);
	f = *state;
	snprintf(script, sizeof(script),
	         "ln -s %s mesh-layer && ln -s %s mesh-files && mkdir src && cd src && long=$(printf %%0120d 7) && "
	         "at() { echo data$2 | dd of=$1 bs=4096 seek=$2 conv=notrunc; } && truncate -s 3M hole tail && "
	         "at tail 0 && at tail 9 && at $long 700 && for i in $(seq 1 3 200); do at many $i; done && echo x "
	         ">plain",
	         f->shim, f->shim);
	run("files", f, script);
	return 0;
}

static const char *const writers[] = {
	"tar -S --format=gnu",
	"tar -S --format=oldgnu",
	"tar -S --format=pax --sparse-version=0.0",
	"tar -S --format=pax --sparse-version=0.1",
	"tar -S --format=pax --sparse-version=1.0",
	"bsdtar",
};
#define SAME_WITH_HOLES "diff -r src out && test $(du -sk out | cut -f1) -lt 1000"

static void for_each_writer(const char *script)
{
	for (size_t i = 0; i < ARRAY_SIZE(writers); i++) {
		CLEAN_FREE char *all = xasprintf("rm -rf out && mkdir out && %s -C src -cf a.tar . && "
		                                 "test $(stat -c %%s a.tar) -lt 1000000 && %s",
		                                 writers[i], script);
		run(writers[i], f, all);
	}
}

static void need_setns(void)
{
	if (getenv("MESH_EMULATED")) {
		print_message("needs setns() to a mount namespace, which qemu-user's own thread prevents\n");
		skip();
	}
}

static void sparse_files_are_copied_in(void **)
{
	need_setns();
	for_each_writer("./mesh-files put $PWD/out pid $$ <a.tar && " SAME_WITH_HOLES);
}

static void sparse_files_are_in_a_build_context(void **)
{
	for_each_writer("zstd -f a.tar && PATH= ./mesh-layer extract a.tar.zst out && " SAME_WITH_HOLES);
}

static void directories_without_entries_are_made(void **)
{
	run("deep", f,
	    "deep=$(printf d/%.0s $(seq 1900)) && rm -rf out && mkdir -p out tree/${deep}e tree/d/f && "
	    "touch tree/${deep}1 tree/d/f/2 tree/${deep}e/3 && tar -C tree -cf a.tar ${deep}1 d/f/2 ${deep}e/3 && "
	    "./mesh-layer extract a.tar out && ls out/${deep}1 out/d/f/2 out/${deep}e/3 >/dev/null && rm -rf out tree");
}

static void a_layer_with_sparse_files_keeps_its_digest(void **)
{
	for_each_writer(
		"h=$(sha256sum <a.tar | cut -c-64) && ./mesh-layer unpack a.tar 0 -1 out recipe $h && " SAME_WITH_HOLES
		" && ./mesh-layer tar out recipe $h >b.tar && cmp a.tar b.tar && "
		"./mesh-layer save c.tar layer l out recipe $h && tar -xOf c.tar l | cmp - a.tar");
}

static void the_members_of_an_image_archive_may_be_sparse(void **)
{
	char path[128];
	run("archive", f,
	    "mkdir box && tar -C src -cf box/l.tar . && h=$(sha256sum <box/l.tar | cut -c-64) && fallocate -d "
	    "box/l.tar && "
	    "echo '{\"rootfs\":{\"diff_ids\":[\"sha256:'$h'\"]}}' >box/c && "
	    "echo '[{\"Config\":\"c\",\"Layers\":[\"l.tar\"]}]' >box/manifest.json && "
	    "bsdtar -C src -cf box.tar many -C ../box l.tar c manifest.json && test $(stat -c %s box.tar) -lt 2000000");
	snprintf(path, sizeof(path), "%s/box.tar", f->dir);
	load(f, path);
	if (f->code)
		fail_msg("%s", f->err.msg);
	run("files", f, "diff -r src images/layers/1");
}

static void attributes_and_old_times_are_copied_in(void **)
{
	need_setns();
	run("attributes", f,
	    "rm -rf out; mkdir out && touch -d @-1000 old && /usr/bin/python3 -c 'import os; os.setxattr(\"old\", "
	    "\"user.a\", "
	    "b\"b\")' && "
	    "tar --format=gnu -c old | ./mesh-files put $PWD/out pid $$ && test $(stat -c %Y out/old) = -1000 && "
	    "bsdtar -c old | ./mesh-files put $PWD/out pid $$ && test $(stat -c %Y out/old) = -1000 && "
	    "/usr/bin/python3 -c 'import os; assert os.getxattr(\"out/old\", \"user.a\") == b\"b\"'");
}

/* ---- compression: with an empty PATH, no program is found ---- */

static void zstd_needs_no_program(void **)
{
	static const char *const forms[] = {
		"zstd <p.tar",
		"head -c 70000 p.tar | zstd; tail -c +70001 p.tar | zstd",
		"printf '\\137\\052\\115\\030\\3\\0\\0\\0abc'; zstd <p.tar; printf '\\120\\052\\115\\030\\0\\0\\0\\0'",
		"cat p.tar | zstd -1 --long=30",
		"gzip -1 <p.tar",
	};
	run("plain", f, "tar -C src -cf p.tar .");
	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		CLEAN_FREE char *script =
			xasprintf("{ %s; } >z && PATH= ./mesh-layer decompress z plain && cmp plain p.tar && rm -rf "
		                  "out && mkdir out && "
		                  "PATH= ./mesh-layer unpack z 0 -1 out recipe - && diff -r src out && "
		                  "head -c -2 z >cut && ! ./mesh-layer decompress cut plain",
		                  forms[i]);
		run(forms[i], f, script);
	}
}

static void a_missing_program_is_named_with_its_package(void **)
{
	run("xz", f, "echo x | xz >z && PATH= ./mesh-layer decompress z plain 2>&1 | grep 'apt install xz-utils'");
	run("bzip2", f,
	    "rm -rf out; mkdir out; echo x | bzip2 >z && "
	    "PATH= ./mesh-layer unpack z 0 -1 out recipe - 2>&1 | grep 'apt install bzip2'");
}

/* ---- single headers ---- */

static struct buf made;
static struct tar_entry entry;
static char said[TAR_WHY];

static void add_header(struct tar_header h, const char *data, size_t n)
{
	unsigned sum = 0;
	snprintf(h.size, sizeof(h.size), "%zo", n);
	memset(h.sum, ' ', sizeof(h.sum));
	for (size_t i = 0; i < TAR_BLOCK; i++)
		sum += ((const unsigned char *)&h)[i];
	snprintf(h.sum, sizeof(h.sum), "%06o", sum);
	buf_put(&made, &h, TAR_BLOCK);
	buf_put(&made, data, n);
	while (made.len % TAR_BLOCK)
		buf_put_u8(&made, 0);
}

/* records: "KEY=VALUE", with spaces between them; each has 6 to 95 characters. */
static void add_pax(const char *records)
{
	struct buf b = { 0 };
	for (size_t n; (n = strcspn(records, " ")); records += n + (records[n] == ' '))
		buf_printf(&b, "%zu %.*s\n", n + 4, (int)n, records);
	add_header((struct tar_header){ .type = 'x' }, buf_str(&b), b.len);
	buf_fini(&b);
}

static ssize_t give(const char **piece)
{
	size_t n = made.len;
	*piece = (const char *)made.data;
	made.len = 0;
	return (ssize_t)n;
}

static int read_first(void)
{
	tar_skip();
	tar_from(give, NULL);
	return tar_next(&entry, said);
}

static const struct tar_header file = { .name = "file", .type = '0', .uid = "1750", .magic = "ustar" };

static void wrong_records_are_refused(void **)
{
	static const char *const wrong[] = {
		"uid=alice",
		"uid=4294967296",
		"gid=-1",
		"size=4x",
		"mtime=noon",
		"GNU.sparse.major=2 GNU.sparse.minor=0 GNU.sparse.realsize=9",
		"GNU.sparse.major=1 GNU.sparse.minor=0 GNU.sparse.realsize=9",
		"GNU.sparse.map=0,4",
		"GNU.sparse.size=9 GNU.sparse.map=0,3",
		"GNU.sparse.size=9 GNU.sparse.map=6,4",
		"GNU.sparse.size=9 GNU.sparse.map=0,2,1,2",
		"GNU.sparse.size=9 GNU.sparse.map=0,4,8",
		"GNU.sparse.size=9 GNU.sparse.map=9223372036854775807,4",
		"GNU.sparse.size=9 GNU.sparse.numblocks=2 GNU.sparse.map=0,4",
		"GNU.sparse.size=9 GNU.sparse.numbytes=4 GNU.sparse.offset=4",
	};
	add_pax("GNU.sparse.size=9 GNU.sparse.map=5,4");
	add_header(file, "data", 4);
	assert_int_equal(read_first(), 1);
	assert_int_equal(entry.size, 9);
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		add_pax(wrong[i]);
		add_header(file, "data", 4);
		if (read_first() != -1 || !strstr(said, "\"file\""))
			fail_msg("%s: %s", wrong[i], said);
	}
}

static void headers_mean_what_they_do_in_go(void **)
{
	struct tar_header h = file;
	add_pax("uid=777");
	add_pax("linkpath= mtime=-1.25");
	add_header(file, "", 0);
	assert_int_equal(read_first(), 1);
	assert_int_equal(entry.uid, 1000);
	assert_int_equal(entry.mtime, -2);
	assert_int_equal(entry.mtime_nsec, 750000000);

	add_header((struct tar_header){ .type = 'x' }, "7 uid=\n8 path=\n", 15);
	add_header(file, "", 0);
	assert_int_equal(read_first(), 1);
	assert_int_equal(entry.uid, 1000);
	assert_string_equal(entry.name, "file");

	memcpy(h.uid,
	       "\0\0"
	       "1750",
	       7);
	memcpy(h.magic, "ustar ", 6);
	strcpy(h.prefix, "of/old/go");
	add_header(h, "", 0);
	assert_int_equal(read_first(), 1);
	assert_int_equal(entry.uid, 1000);
	assert_string_equal(entry.name, "of/old/go/file");

	strcpy(h.mode, "rwx");
	add_header(h, "", 0);
	assert_int_equal(read_first(), -1);

	add_header((struct tar_header){ .type = 'x' }, "12 path=a\0b\n", 12);
	add_header(file, "", 0);
	assert_int_equal(read_first(), -1);

	add_header((struct tar_header){ .name = "with data/", .type = '0' }, "data", 4);
	add_header(file, "", 0);
	buf_put(&made, &(struct tar_header){ 0 }, TAR_BLOCK);
	add_header(file, "", 0);
	assert_int_equal(read_first(), 1);
	assert_int_equal(tar_next(&entry, said), 1);
	assert_string_equal(entry.name, "file");
	assert_int_equal(tar_next(&entry, said), -1);
	assert_non_null(strstr(said, "zeros"));
	buf_fini(&made);
}

/* Go's reader takes an archive that ends in the padding of its last file, and none that ends in the file. */
static void the_last_padding_may_be_missing(void **)
{
	run("padding", f,
	    "rm -rf out && mkdir out && tar -C src -cf - plain | head -c 514 >a.tar && ./mesh-layer extract a.tar out "
	    "&& "
	    "cmp src/plain out/plain && truncate -s 513 a.tar && ! ./mesh-layer extract a.tar out");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sparse_files_are_copied_in),
		cmocka_unit_test(sparse_files_are_in_a_build_context),
		cmocka_unit_test(a_layer_with_sparse_files_keeps_its_digest),
		cmocka_unit_test(the_members_of_an_image_archive_may_be_sparse),
		cmocka_unit_test(attributes_and_old_times_are_copied_in),
		cmocka_unit_test(directories_without_entries_are_made),
		cmocka_unit_test(zstd_needs_no_program),
		cmocka_unit_test(a_missing_program_is_named_with_its_package),
		cmocka_unit_test(wrong_records_are_refused),
		cmocka_unit_test(the_last_padding_may_be_missing),
		cmocka_unit_test(headers_mean_what_they_do_in_go),
	};
	return cmocka_run_group_tests(tests, make_files, teardown);
}
