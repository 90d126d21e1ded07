/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Volumes on disk and their options. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include <sys/resource.h>
#include <sys/stat.h>
#include <fcntl.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/migrate/disk.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "tests/support/shell.h"

static struct str_map options(const char *type, const char *device, const char *o)
{
	struct str_map m = { 0 };
	if (type)
		smap_set(&m, "type", type);
	if (device)
		smap_set(&m, "device", device);
	if (o)
		smap_set(&m, "o", o);
	return m;
}

/* The examples of Docker's manual, and the options for mount(8) that they give. */
static void options_become_a_line_of_fstab(void **)
{
	static const struct {
		const char *type, *device, *o, *server, *address, *line;
	} cases[] = {
		{ "tmpfs", "tmpfs", "size=100m,uid=1000", "", "", "tmpfs /v tmpfs size=100m,uid=1000 0 0\n" },
		{ "btrfs", "/dev/sda2", NULL, "", "", "/dev/sda2 /v btrfs defaults 0 0\n" },
		{ "nfs", ":/path/to/dir", "addr=192.168.1.1,rw", "", "",
		  ":/path/to/dir /v nfs addr=192.168.1.1,rw 0 0\n" },
		{ "nfs", ":/path/to/dir", "addr=nas.lan,rw,nfsvers=4", "nas.lan", "10.1.2.3",
		  ":/path/to/dir /v nfs addr=10.1.2.3,rw,nfsvers=4 0 0\n" },
		{ "nfs4", "nas:/x", "rw", "nas", "10.1.2.3", "nas:/x /v nfs4 rw,addr=10.1.2.3 0 0\n" },
		{ "nfs", "10.1.2.3:/x", "rw", "", "", "10.1.2.3:/x /v nfs rw,addr=10.1.2.3 0 0\n" },
		{ "nfs", "[fd00::1]:/x", "rw", "", "", "[fd00::1]:/x /v nfs rw,addr=fd00::1 0 0\n" },
		{ "nfs", ":/x", "addr=fd00::1", "", "", ":/x /v nfs addr=fd00::1 0 0\n" },
		{ "cifs", "//box.example/backup", "addr=box.example,username=u,password=p w", "box.example", "10.1.2.3",
		  "//box.example/backup /v cifs addr=10.1.2.3,username=u,password=p\\040w 0 0\n" },
		{ "cifs", "//box/a b", "username=u", "box", "10.1.2.3", "//10.1.2.3/a\\040b /v cifs username=u 0 0\n" },
		{ "ext4", "/dev/x", "addr=name", "", "", "/dev/x /v ext4 addr=name 0 0\n" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct str_map m = options(cases[i].type, cases[i].device, cases[i].o);
		char server[256];
		assert_int_equal(volume_kind_of(&m), VOLUME_MOUNTED);
		assert_int_equal(volume_options_check(&m, NULL), 0);
		bool ask = volume_server(&m, server);
		assert_string_equal(ask ? server : "", cases[i].server);
		char *line = volume_fstab(&m, "/v", cases[i].address);
		assert_string_equal(line, cases[i].line);
		free(line);
		smap_clear(&m);
	}
}

static void what_is_no_option_is_refused(void **)
{
	struct mesh_err err = { 0 };
	struct str_map m = options("none", "/srv", "bind");
	assert_int_equal(volume_kind_of(&m), VOLUME_BIND);
	smap_set(&m, "size", "10g");
	assert_int_equal(volume_options_check(&m, &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "invalid option: \"size\""));
	smap_clear(&m);
	m = options("nfs", NULL, "addr=1.2.3.4");
	assert_int_equal(volume_options_check(&m, &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "missing required option: \"device\""));
	smap_clear(&m);
	assert_int_equal(volume_kind_of(&m), VOLUME_PLAIN);
}

static void half_written_ones_are_recovered(void **)
{
	struct agent_volume v;
	struct mesh_err err = { 0 };
	struct stat st;
	char dir[] = "/tmp/mesh-volumes-XXXXXX", path[128], file[128];
	assert_non_null(mkdtemp(dir));
	struct agent_volume spec = { .name = xstrdup("good"), .created_at = 1 };
	assert_int_equal(volume_make(dir, &spec, &err), 0);
	assert_int_equal(volume_make(dir, &spec, &err), 0); /* creating it again is allowed */
	str_set(&spec.name, "lost");
	assert_int_equal(volume_make(dir, &spec, &err), 0);
	sch_clear(&agent_volume_schema, &spec);
	/*
	 * An empty description, as an older release left it after a power cut, and another volume that was being
	 * created.
	 */
	snprintf(path, sizeof(path), "%s/lost/meta", dir);
	assert_int_equal(truncate(path, 0), 0);
	snprintf(file, sizeof(file), "%s/lost/_data/file", dir);
	assert_int_equal(fs_write(file, "x", 1, 0600, FS_CACHED, NULL), 0);
	snprintf(path, sizeof(path), "%s/.new-0-half/_data", dir);
	assert_int_equal(fs_make_dirs(path, 0755, NULL), 0);
	assert_int_not_equal(volume_read(dir, "lost", &v), 0);
	volumes_recover(dir);
	assert_int_equal(volume_read(dir, "lost", &v), 0);
	sch_clear(&agent_volume_schema, &v);
	assert_int_equal(stat(file, &st), 0);
	assert_int_not_equal(stat(path, &st), 0);
	/* A removed volume disappears at once; its files are deleted later. */
	assert_int_equal(volume_hide(dir, "good", &err), 0);
	assert_int_equal(volume_read(dir, "good", &v), MESH_E_NOT_FOUND);
	volumes_sweep(dir);
	assert_int_equal(volume_hide(dir, "lost", &err), 0);
	volumes_sweep(dir);
	snprintf(path, sizeof(path), "%s/.disk", dir);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(rmdir(dir), 0);
	CLEAN_FREE char *known = xasprintf("%s.known", dir);
	fs_remove_tree(known);
}

static void a_folder_that_cannot_be_read_is_not_empty(void **)
{
	struct rlimit usual;
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, usual.rlim_max }), 0);
	bool empty = volume_empty("/");
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
	assert_false(empty);
	assert_true(volume_empty("/proc/missing"));
}

/* Version 0.5.0 has taken a folder with code for written, after a task had run the command in it. */
static bool stays_written(const char *command)
{
	char dir[] = "/tmp/mesh-binds-XXXXXX";
	assert_non_null(mkdtemp(dir));
	assert_int_equal(shell("cd %s && mkdir -p binds volumes app/__pycache__ && echo code >app/main.py && "
	                       "until touch now && [ now -nt app/main.py ]; do :; done && "
	                       "ln -s web:$PWD/app binds/1 && cd app && echo 1 >__pycache__/main.pyc && %s",
	                       dir, command),
	                 0);

	CLEAN_FREE char *volumes = xasprintf("%s/volumes", dir);
	CLEAN_FREE char *path = xasprintf("%s/app", dir);
	CLEAN_FREE char *name = folder_name(path);
	struct agent_volume old = {
		.name = name, .driver = (char[]){ "local" }, .created_at = INT64_MAX, .path = path
	};
	folder_proof_update(&old.proof, path, 0);
	old.proof.written = true;
	old.proof.sample = (char[]){ "__pycache__/main.pyc" };
	assert_int_equal(volume_make(volumes, &old, NULL), 0);

	SCH_LOCAL(agent_volume, now);
	assert_int_equal(migrate_disk(dir, NULL), 0);
	assert_int_equal(volume_read(volumes, name, &now), 0);
	fs_remove_tree(dir);
	return now.proof.written;
}

static void a_cache_of_an_earlier_release_is_no_write(void **)
{
	assert_false(stays_written("true"));
	assert_true(stays_written("echo row >rows && touch -d @1 rows"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(options_become_a_line_of_fstab),
		cmocka_unit_test(what_is_no_option_is_refused),
		cmocka_unit_test(a_folder_that_cannot_be_read_is_not_empty),
		cmocka_unit_test(half_written_ones_are_recovered),
		cmocka_unit_test(a_cache_of_an_earlier_release_is_no_write),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
