/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where an option of meshd may stand, and which place counts. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/meshd/config/options.h"
#include "control/migrate/disk.h"
#include "tests/support/test.h"

static char path[] = "/tmp/test_options.XXXXXX";
static struct options o;
static struct mesh_err err;

static void forget(void)
{
	smap_clear(&o.labels);
	err = (struct mesh_err){ 0 };
}

/* Parses with the given configuration file, and one more option if name is not NULL. */
static int parse(const char *config, const char *name, const char *value)
{
	char *argv[] = { (char *)(uintptr_t)"meshd", (char *)(uintptr_t)"--config", path,
		         (char *)(uintptr_t)name,    (char *)(uintptr_t)value,      NULL };
	forget();
	assert_int_equal(fs_write(path, config, strlen(config), 0600, FS_CACHED, &err), 0);
	return options_parse(&o, name ? 5 : 3, argv, &err);
}

static void the_first_source_counts(void **)
{
	const char *const file = "# a comment\n\n runtime = runc \r\nflows=2000\nlabel = zone=a\nlabel = disk=s s d\n";
	assert_int_equal(parse(file, NULL, NULL), 0);
	assert_string_equal(o.runtime, "runc");
	assert_string_equal(o.state, "/var/lib/mesh");
	assert_int_equal(o.flows, 2000);
	assert_int_equal(o.labels.n, 2);
	assert_string_equal(smap_get(&o.labels, "disk"), "s s d");

	setenv("MESHD_FLOWS", "3000", 1);
	setenv("MESHD_LABEL", "zone=b,rack=7", 1);
	setenv("MESHD_RUNTIME", "", 1);
	assert_int_equal(parse(file, NULL, NULL), 0);
	assert_string_equal(o.runtime, "runc");
	assert_int_equal(o.flows, 3000);
	assert_int_equal(o.labels.n, 2);
	assert_string_equal(smap_get(&o.labels, "zone"), "b");
	assert_null(smap_get(&o.labels, "disk"));

	assert_int_equal(parse(file, "--flows", "4000"), 0);
	assert_int_equal(o.flows, 4000);
	unsetenv("MESHD_FLOWS");
	unsetenv("MESHD_LABEL");
	unsetenv("MESHD_RUNTIME");
}

static void mistakes_say_where(void **)
{
	assert_int_equal(parse("flows = 2000\nflow = 3\n", NULL, NULL), MESH_E_USAGE);
	assert_non_null(strstr(err.msg, ", line 2: there is no option 'flow'"));
	assert_int_equal(parse("xdp\n", NULL, NULL), MESH_E_USAGE);
	assert_non_null(strstr(err.msg, ", line 1: 'xdp': must be NAME = VALUE"));
	assert_int_equal(parse("xdp = perhaps\n", NULL, NULL), MESH_E_USAGE);
	assert_non_null(strstr(err.msg, ", line 1: --xdp 'perhaps': must be on or off"));
	assert_int_equal(parse("config = /x\n", NULL, NULL), MESH_E_USAGE);
	setenv("MESHD_LOG_LEVEL", "loud", 1);
	assert_int_equal(parse("", NULL, NULL), MESH_E_USAGE);
	assert_non_null(strstr(err.msg, "MESHD_LOG_LEVEL: --log-level 'loud': must be"));
	unsetenv("MESHD_LOG_LEVEL");
}

static void quotes_and_comments_are_no_part_of_a_value(void **)
{
	static const char *const rows[][2] = {
		{ "hostname = \"n 1\"\n", "n 1" },
		{ "hostname='n1'", "n1" },
		{ "hostname = n1 # mine\n", "n1" },
		{ "hostname\t=\tn1\t#it's mine\r\n", "n1" },
		{ "hostname = \" n # 1\"# a \"b\"\n", " n # 1" },
		{ "hostname = 'say \"1\"'\n", "say \"1\"" },
		{ "hostname = n#1\n", "n#1" },
		{ "hostname = o'brien\n", "o'brien" },
		{ "hostname = k=\"a # b\" # c\n", "k=a # b" },
		{ "hostname = k=\"a\"b # c\n", "k=\"a\"b" },
		{ "hostname = k=#fff\n", "k=#fff" },
		{ "hostname = # none\n", "" },
		{ "\xef\xbb\xbfhostname = n1\n", "n1" },
		{ "# one file\n\xef\xbb\xbfhostname\xc2\xa0=\xc2\xa0n1\xc2\xa0\n", "n1" },
		{ "# K\xf6ln, in Latin-1\rhostname = n1\r", "n1" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		if (parse(rows[i][0], NULL, NULL))
			fail_msg("%s: %s", rows[i][0], err.msg);
		assert_string_equal(o.hostname, rows[i][1]);
	}
}

static void utf16_is_read_and_nul_refused(void **)
{
	static const char wide[] = "\xff\xfen\0a\0m\0e\0=\0\xe4\0\r\0\n", cut[] = "xdp = on\n\0\0\0";
	char *argv[] = { (char *)(uintptr_t)"meshd", (char *)(uintptr_t)"--config", path, NULL };
	forget();
	assert_int_equal(fs_write(path, wide, sizeof(wide), 0600, FS_CACHED, &err), 0);
	assert_int_equal(options_parse(&o, 3, argv, &err), 0);
	assert_string_equal(o.name, "\xc3\xa4");
	assert_int_equal(fs_write(path, cut, sizeof(cut) - 1, 0600, FS_CACHED, &err), 0);
	assert_int_equal(options_parse(&o, 3, argv, &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, ":2: a NUL character"));
}

static void limits_of_the_disk_have_units(void **)
{
	static const char *const bad[] = { "min-free = 10\n", "min-free = 100%\n", "min-free = -1GB\n",
		                           "min-free = GB\n", "keep-images = 0\n", "keep-images = 7\n" };
	assert_int_equal(parse("", NULL, NULL), 0);
	assert_true(!o.min_free.given && o.keep_images_ns == INT64_C(168) * 3600 * 1000000000);
	assert_int_equal(parse("min-free = 10%\nkeep-images = forever\n", NULL, NULL), 0);
	assert_true(o.min_free.given && o.min_free.percent == 10 && !o.keep_images_ns);
	assert_int_equal(parse("min-free = 2GB\n", NULL, NULL), 0);
	assert_true(!o.min_free.percent && o.min_free.bytes == 2000000000);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_equal(parse(bad[i], NULL, NULL), MESH_E_USAGE);
}

static void acme_is_public_unless_it_is_switched_off(void **)
{
	assert_int_equal(parse("", NULL, NULL), 0);
	assert_true(o.public_acme && !o.acme_dns_program);
	assert_int_equal(parse("public-acme = off\n", NULL, NULL), 0);
	assert_false(o.public_acme);
	assert_int_equal(parse("public-acme = no\n", NULL, NULL), MESH_E_USAGE);
	assert_int_equal(parse("acme-dns-program = hook\n", NULL, NULL), MESH_E_USAGE);
}

static void mirrors_are_urls(void **)
{
	static const char *const bad[] = { "registry-mirror = mirror.example.com\n",
		                           "registry-mirror = https://\n",
		                           "registry-mirror = ftp://m\n",
		                           "registry-mirror = https://m/?a\n",
		                           "registry-mirror = https:///m\n",
		                           "registry-mirror = https://a:b@m\n" };
	assert_int_equal(parse("registry-mirror = https://m.example.com/\nregistry-mirror = http://[::1]:5000/hub\n",
	                       NULL, NULL),
	                 0);
	assert_int_equal(o.mirrors.n, 2);
	assert_string_equal(o.mirrors.v[0], "https://m.example.com");
	assert_string_equal(o.mirrors.v[1], "http://[::1]:5000/hub");
	strs_clear(&o.mirrors);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_equal(parse(bad[i], NULL, NULL), MESH_E_USAGE);
}

static void doubtful_values_are_refused(void **)
{
	static const char *const rows[][2] = {
		{ "state = \"/srv/mesh\n", "line 1: \"/srv/mesh: the quote is not closed" },
		{ "\nstate = '/srv/mesh\" # x\n", "line 2: '/srv/mesh\" # x: the quote is not closed" },
		{ "state = \"/srv\"/mesh\n", "only a # comment may follow" },
		{ "state = \xe2\x80\x9c/srv/mesh\xe2\x80\x9d\n", "these quotes are typographic" },
		{ "state = # /srv/mesh\n", "state has no value" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(parse(rows[i][0], NULL, NULL), MESH_E_USAGE);
		if (!strstr(err.msg, rows[i][1]))
			fail_msg("%s", err.msg);
	}
}

static void put_file(const char *dir, const char *name)
{
	CLEAN_FREE char *file = xasprintf("%s/%s", dir, name);
	assert_int_equal(fs_make_dirs(dir, 0700, &err), 0);
	assert_int_equal(fs_write(file, "x", 1, 0600, FS_CACHED, &err), 0);
}

/* Version 0.1.0 kept the state under the name with its quotes or its comment. */
static void a_node_keeps_the_state_that_it_ran_with(void **)
{
	static const char *const around[][2] = { { "\"", "\"" }, { "", "  # the big disk" } };
	char top[] = "/tmp/test_options.XXXXXX";
	CLEAN_FREE char *was = getcwd(NULL, 0);
	assert_int_equal(chdir(mkdtemp(top)), 0);
	for (size_t i = 0; i < ARRAY_SIZE(around); i++) {
		CLEAN_FREE char *meant = xasprintf("%s/%zu", top, i);
		CLEAN_FREE char *odd = xasprintf("%s%s%s", around[i][0], meant, around[i][1]);
		CLEAN_FREE char *line = xasprintf("state = %s \r\n", odd);
		put_file(odd, "format"); /* an empty node */
		assert_int_equal(parse(line, NULL, NULL) || migrate_state_name(&o, &err), 0);
		assert_string_equal(o.state, meant);
		put_file(odd, "swarm");
		assert_int_equal(parse(line, NULL, NULL) || migrate_state_name(&o, &err), 0);
		assert_string_equal(o.state, odd);
		assert_int_equal(parse(line, "--state", "/other") || migrate_state_name(&o, &err), 0);
		assert_string_equal(o.state, "/other");
		put_file(meant, "swarm");
		assert_int_equal(parse(line, NULL, NULL), 0);
		assert_int_equal(migrate_state_name(&o, &err), MESH_E_USAGE);
		assert_non_null(strstr(err.msg, "both hold a node's data"));
	}
	assert_int_equal(chdir(was), 0);
	fs_remove_tree(top);
}

static void a_named_file_must_be_there(void **)
{
	char *argv[] = { (char *)(uintptr_t)"meshd", (char *)(uintptr_t)"--config=/nonexistent/x", NULL };
	forget();
	assert_int_equal(options_parse(&o, 2, argv, &err), -ENOENT);
	setenv("MESHD_CONFIG", "", 1);
	assert_int_equal(options_parse(&o, 1, argv, &err), 0);
	unsetenv("MESHD_CONFIG");
}

/* Every option is in the example, and what it shows as a default is valid. */
static void the_example_is_a_configuration(void **)
{
	struct buf text = { 0 };
	options_example(&text);
	assert_int_equal(parse(buf_str(&text), NULL, NULL), 0);
	for (size_t i = 1; i < OPTION_ROWS; i++) {
		const struct option_row *r = &option_rows[i];
		CLEAN_FREE char *line = xasprintf("\n#%s = %s\n", r->name, r->value ? r->value : r->arg);
		char *at = strstr((char *)(uintptr_t)buf_str(&text), line);
		assert_non_null(at);
		if (r->value)
			at[1] = ' ';
	}
	assert_int_equal(parse(buf_str(&text), NULL, NULL), 0);
	assert_int_equal(o.flows, 0);
	buf_fini(&text);
}

static int setup(void **)
{
	int fd = mkstemp(path);
	return fd < 0 || close(fd);
}

static int teardown(void **)
{
	forget();
	return unlink(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_source_counts),
		cmocka_unit_test(mistakes_say_where),
		cmocka_unit_test(quotes_and_comments_are_no_part_of_a_value),
		cmocka_unit_test(utf16_is_read_and_nul_refused),
		cmocka_unit_test(limits_of_the_disk_have_units),
		cmocka_unit_test(acme_is_public_unless_it_is_switched_off),
		cmocka_unit_test(mirrors_are_urls),
		cmocka_unit_test(doubtful_values_are_refused),
		cmocka_unit_test(a_node_keeps_the_state_that_it_ran_with),
		cmocka_unit_test(a_named_file_must_be_there),
		cmocka_unit_test(the_example_is_a_configuration),
	};
	return cmocka_run_group_tests_name("options", tests, setup, teardown);
}
