// SPDX-License-Identifier: GPL-2.0-or-later
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "dataplane/drivers/ebpf/tables/cgroup.h"

static char root[] = "/tmp/mesh-cgroup-XXXXXX";

static void set(const char *group, const char *name, const char *text)
{
	CLEAN_FREE char *dir = xasprintf("%s/%s", root, group), *path = xasprintf("%s/%s", dir, name);

	assert_int_equal(fs_make_dirs(dir, 0700, NULL), 0);
	assert_int_equal(fs_write(path, text, strlen(text), 0600, FS_CACHED, NULL), 0);
}

static void the_smallest_limit_on_the_way_up_counts(void **)
{
	const char *membership = "0::/system.slice/meshd.service\n";

	set("system.slice/meshd.service", "memory.max", "max\n");
	assert_int_equal(cgroup_memory_limit_of(membership, root), UINT64_MAX);
	set("system.slice", "memory.max", "3000\n");
	assert_int_equal(cgroup_memory_limit_of(membership, root), 3000);
	set("system.slice/meshd.service", "memory.high", "2000\n");
	assert_int_equal(cgroup_memory_limit_of(membership, root), 2000);
}

static void hybrid_cgroups_have_the_limit_in_their_own_tree(void **)
{
	set("memory", "memory.limit_in_bytes", "9223372036854771712\n");
	set("memory/a:b", "memory.limit_in_bytes", "134217728\n");
	assert_int_equal(cgroup_memory_limit_of("0::/system.slice\n5:cpu,cpuacct:/\n4:memory:/a:b\n", root), 128 << 20);
	assert_int_equal(cgroup_memory_limit_of("", root), UINT64_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_smallest_limit_on_the_way_up_counts),
		cmocka_unit_test(hybrid_cgroups_have_the_limit_in_their_own_tree),
	};

	if (!mkdtemp(root))
		return 1;

	int failed = cmocka_run_group_tests_name("cgroup", tests, NULL, NULL);

	fs_remove_tree(root);
	return failed;
}
