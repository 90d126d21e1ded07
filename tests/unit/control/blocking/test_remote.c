/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A file system is a share only if its type is a known network one. Any FUSE server may stop answering. */
#include "control/blocking/remote.c"

#include "tests/support/test.h"

static void only_network_types_are_shares(void **)
{
	static const char *const shares[] = { "nfs4", "cifs", "ceph", "fuse.glusterfs", "fuse.sshfs", "fuse.rclone" };
	static const char *const local[] = { "fuse.mergerfs", "fuse.gocryptfs", "fuse.bindfs", "fuseblk" };

	for (size_t i = 0; i < ARRAY_SIZE(shares); i++)
		assert_true(is_share(shares[i]) && has_server(shares[i]));
	for (size_t i = 0; i < ARRAY_SIZE(local); i++)
		assert_true(!is_share(local[i]) && has_server(local[i]));
	assert_false(has_server("ext4"));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_network_types_are_shares) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
