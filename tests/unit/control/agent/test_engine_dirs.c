/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which directory a container gets for a path below /var/lib/docker, on a new machine and on one that had Docker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/oci/engine_dirs.h"
#include "control/model/objects/container_spec.h"

static const struct engine_dirs dirs = { "own", "host" };

/* want NULL: the host's. */
static void expect(const struct engine_dirs *d, bool socket, const char *source, const char *want)
{
	struct md_mount m = { .type = MD_MOUNT_BIND, .source = (char *)"//var/run/docker.sock" };
	const struct md_container_spec c = { .mounts = { .v = &m, .n = socket } };
	CLEAN_FREE char *got = engine_dirs_source(d, &c, source);
	assert_string_equal(got, want ? want : source);
}

static void make(const char *path)
{
	assert_int_equal(fs_make_dirs(path, 0700, NULL), 0);
}

static void sources(void **)
{
	char dir[] = "/tmp/mesh-engine-XXXXXX";
	assert_true(mkdtemp(dir) && !chdir(dir));
	make("own/volumes/db/_data");
	make("own/containers");
	make("own/identity");
	assert_true(engine_dirs_is_root(&dirs, "/var/lib/docker/"));
	expect(&dirs, false, "/var/lib/docker/volumes/", "own/volumes");
	expect(&dirs, false, "//var/lib/docker/containers", "own/containers");
	expect(&dirs, false, "/var/lib/docker/volumes/db/_data", "own/volumes/db/_data");
	expect(&dirs, false, "/var/lib/docker/volumes/unknown/_data", NULL);
	expect(&dirs, false, "/var/lib/docker/volumes/../identity", NULL);
	expect(&dirs, false, "/var/lib/docker/volumes2", NULL);
	expect(&(struct engine_dirs){ NULL, "host" }, true, "/var/lib/docker/containers", NULL);
	make("host/volumes");
	expect(&dirs, false, "/var/lib/docker/volumes", "own/volumes");

	make("host/volumes/db/_data/rows");
	make("host/containers/old");
	assert_false(engine_dirs_is_root(&dirs, "/var/lib/docker"));
	expect(&dirs, false, "/var/lib/docker/volumes", NULL);
	expect(&dirs, true, "/var/lib/docker/volumes", "own/volumes");
	expect(&dirs, true, "/var/lib/docker/volumes/db/_data", NULL);
	expect(&dirs, false, "/var/lib/docker/containers", "own/containers");
	fs_remove_tree(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(sources) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
