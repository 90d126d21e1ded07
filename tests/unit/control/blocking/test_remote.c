/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file system is a share only if its type is a known network one. Any FUSE server may stop answering. */
#include "control/blocking/remote.c"

#include "tests/support/test.h"

static void only_network_types_are_shares(void **)
{
	static const struct {
		const char *type, *source;
		bool is_share, has_server;
	} cases[] = {
		{ "nfs4", "nas:/export", true, true },     { "cifs", "//nas/export", true, true },
		{ "ceph", "mon:/", true, true },           { "fuse.glusterfs", "nas:/export", true, true },
		{ "fuse.sshfs", "nas:", true, true },      { "fuse.rclone", "remote:", true, true },
		{ "fuse", "https://nas/dav", true, true }, { "fuse", "mountpoint-s3", true, true },
		{ "fuse", "/dev/fuse", false, true },      { "fuse", "/srv/original", false, true },
		{ "fuse.mergerfs", "1:2", false, true },   { "fuse.gocryptfs", "/srv/cipher", false, true },
		{ "fuseblk", "/dev/sdb1", false, true },   { "ext4", "/dev/sda1", false, false },
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		const struct mntent m = { .mnt_type = (char *)cases[i].type, .mnt_fsname = (char *)cases[i].source };
		assert_int_equal(is_share(&m), cases[i].is_share);
		assert_int_equal(has_server(&m), cases[i].has_server);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_network_types_are_shares) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
