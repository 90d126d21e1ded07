/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The link at the engine's usual socket path: created when nothing is there, left alone when another engine has it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/oci/engine_socket.h"

#define OWN "/run/mesh/mesh.sock"

static char dir[] = "/tmp/mesh-engine-XXXXXX", at[64];

static int begin(void **)
{
	strcpy(dir + sizeof(dir) - 7, "XXXXXX");
	if (!mkdtemp(dir))
		return -1;
	snprintf(at, sizeof(at), "%s/docker.sock", dir);
	return 0;
}

static int end(void **)
{
	fs_remove_tree(dir);
	return 0;
}

static void free_path_leads_here(void **)
{
	char to[PATH_MAX] = "";
	assert_false(engine_socket_foreign(at, OWN));
	assert_int_equal(engine_socket_link(at, OWN), 0);
	assert_true(readlink(at, to, sizeof(to) - 1) > 0);
	assert_string_equal(to, OWN);
	assert_false(engine_socket_foreign(at, OWN));
	assert_int_equal(engine_socket_link(at, OWN), 0); /* as at the daemon's next start */
	assert_int_equal(engine_socket_link("/nonexistent/docker.sock", OWN), -ENOENT);
}

static void another_engine_stays(void **)
{
	char to[PATH_MAX] = "";
	assert_int_equal(symlink("/run/podman/podman.sock", at), 0);
	assert_int_equal(engine_socket_link(at, OWN), 1);
	assert_true(engine_socket_foreign(at, OWN));
	assert_true(readlink(at, to, sizeof(to) - 1) > 0);
	assert_string_equal(to, "/run/podman/podman.sock");
	assert_int_equal(unlink(at), 0);
	struct mesh_err err = { 0 };
	assert_int_equal(fs_write(at, "", 0, 0600, FS_CACHED, &err),
	                 0); /* not a link: the file or socket of another engine */
	assert_int_equal(engine_socket_link(at, OWN), 1);
	assert_true(engine_socket_foreign(at, OWN));
	assert_int_equal(access(at, F_OK), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(free_path_leads_here, begin, end),
		cmocka_unit_test_setup_teardown(another_engine_stays, begin, end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
