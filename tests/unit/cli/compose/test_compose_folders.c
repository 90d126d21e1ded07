/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the loader makes of bind mounts that may be folders for data. */
#include "tests/support/compose.h"
#include "tests/support/test.h"

/* This stands in for the cluster and for the release, which has files at each path that ends with "tracked". */
struct site {
	bool is_docker;
	bool readme_is_gone;
	const char *written;
	json_t *plan; /* The last plan that has succeeded counts as deployed. */
	json_t *service;
	struct mesh_err err;
};

static const char *no_variable(void *, const char *)
{
	return NULL;
}

static int no_file(void *, const char *path, size_t, struct buf *, struct mesh_err *err)
{
	return mesh_fail(err, -ENOENT, "%s", path);
}

static int site_ship(void *arg, const char *, const char *path, bool, json_t **out, struct mesh_err *)
{
	const struct site *s = arg;
	if (streq(path, "/shop/tracked") && !s->readme_is_gone)
		*out = json_pack("{s[s]sb}", "Parts", "part", "Folder", true);
	else if (streq(path, "/shop/file.tracked"))
		*out = json_pack("{s[s]}", "Parts", "part");
	return 0;
}

static const json_t *spec_of(const struct site *s, const char *key)
{
	return jo(list_find(jo(s->plan, "services"), "key", key), "body");
}

static const json_t *site_deployed(void *arg, const char *name)
{
	struct site *s = arg;
	const json_t *spec = spec_of(s, name + strlen("s_"));
	if (!spec)
		return NULL;

	json_decref(s->service);
	s->service = json_pack("{sO}", "Spec", spec);
	return s->service;
}

static bool site_keeps_folders(void *arg)
{
	return !((const struct site *)arg)->is_docker;
}

static const char *site_written(void *arg, const json_t *, const char *)
{
	return ((const struct site *)arg)->written;
}

static int deploy(struct site *s, const char *services)
{
	const struct compose_opts opts = {
		.env.get = no_variable, .read = no_file, .ship = site_ship, .arg = s, .workdir = "/shop"
	};
	CLEAN_FREE char *text = xasprintf("services: {%s}", services);
	struct compose c = { 0 };
	JSON_CLEAN plan = NULL; /* A failure leaves a part of the plan. */
	if (compose_load(&c, &(struct compose_file){ "stack.yml", text, strlen(text) }, 1, &opts, &s->err))
		fail_msg("%s", s->err.msg);

	c.deployed = site_deployed;
	c.keeps_folders = site_keeps_folders;
	c.keeps_files = site_keeps_folders;
	c.written = site_written;
	c.deployed_arg = s;
	int rc = compose_plan(&c, "s", &plan, &s->err);
	compose_fini(&c);
	if (rc)
		return rc;

	json_decref(s->plan);
	s->plan = TAKE(plan);
	return 0;
}

static void site_fini(struct site *s)
{
	json_decref(s->plan);
	json_decref(s->service);
}

/* Compares the source of the mount at /d, its label for backups, and its label for shipped files. */
static void assert_mount(const struct site *s, const char *key, const char *expected)
{
	const json_t *spec = spec_of(s, key);
	const json_t *container = jo(spec, "TaskTemplate.ContainerSpec");
	CLEAN_FREE char *found = xasprintf("%s|%s|%s", js(list_find(jo(container, "Mounts"), "Target", "/d"), "Source"),
	                                   js(json_object_get(jo(spec, "Labels"), FOLDER_LABEL "/d"), ""),
	                                   js(json_object_get(jo(container, "Labels"), SHIPPED_LABEL "/d"), ""));
	assert_string_equal(found, expected);
}

static void each_kind_of_mount_gets_its_labels(void **)
{
	static const char *const cases[][2] = {
		{ "volumes: ['./data:/d']", "/shop/data|true|" },
		{ "volumes: ['./data:/d:ro']", "/shop/data|" FOLDER_READ_ONLY "|" },
		{ "volumes: ['/mnt/data:/d']", "/mnt/data||" },
		{ "volumes: [{type: bind, source: /mnt/data, target: /d, bind: {create_host_path: true}}]",
		  "/mnt/data||" },
		{ "volumes: ['./file.tracked:/d:ro']", "||ro part" },
		{ "volumes: ['./data:/d'], deploy: {labels: [mesh.backup./d=false]}", "/shop/data|false|" },
		{ "volumes: ['./data:/d'], deploy: {labels: [mesh.volumes=disposable]}", "/shop/data||" },
		{ "volumes: ['./tracked:/d']", "/srv/mesh/s/tracked|true|folder part" },
		{ "volumes: ['./tracked:/d:ro']", "||ro part" },
		{ "volumes: ['./tracked:/d'], deploy: {labels: [mesh.volumes=disposable]}", "||rw part" },
		{ "volumes: ['./file.tracked:/d']", "/srv/mesh/s/file.tracked|true|file part" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct site s = { 0 };
		CLEAN_FREE char *service = xasprintf("db: {image: x, %s}", cases[i][0]);
		assert_int_equal(deploy(&s, service), 0);
		assert_mount(&s, "db", cases[i][1]);
		site_fini(&s);
	}
}

static void a_reader_gets_the_folder_of_its_writer(void **)
{
	static const char tracked[] = "a: {image: x, volumes: ['./tracked:/d:ro']},"
				      "db: {image: x, volumes: ['./tracked:/d']},"
				      "z: {image: x, volumes: ['./tracked:/d:ro']}";
	struct site s = { 0 };
	assert_int_equal(deploy(&s, tracked), 0);
	assert_mount(&s, "a", "/srv/mesh/s/tracked|true|folder part");
	assert_mount(&s, "z", "/srv/mesh/s/tracked|true|folder part");

	/* The second deploy has no label left from which to tell where the data is. */
	s.readme_is_gone = true;
	for (int i = 0; i < 2; i++) {
		assert_int_equal(deploy(&s, tracked), 0);
		assert_mount(&s, "a", "/srv/mesh/s/tracked|true|");
		assert_mount(&s, "db", "/srv/mesh/s/tracked|true|");
		assert_mount(&s, "z", "/srv/mesh/s/tracked|true|");
	}

	assert_int_equal(deploy(&s, "b: {image: x, volumes: ['./data:/d:ro']}, c: {image: x, volumes: ['./data:/d']}"),
	                 0);
	assert_mount(&s, "b", "/shop/data|true|");
	site_fini(&s);
}

static void a_copy_with_writes_is_not_replaced(void **)
{
	static const char db[] = "db: {image: x, volumes: ['./tracked:/d']}";
	struct site s = { .is_docker = true };
	assert_int_equal(deploy(&s, db), 0);
	assert_mount(&s, "db", "||rw part");

	s.is_docker = false;
	s.written = "1f:/d/rows";
	assert_int_not_equal(deploy(&s, db), 0);
	assert_non_null(strstr(s.err.msg, "meshctl cp 1f:/d DIRECTORY && meshctl service scale "));

	/* Without its last tracked file, the mount would become an empty folder. */
	s.readme_is_gone = true;
	assert_int_not_equal(deploy(&s, db), 0);

	s.readme_is_gone = false;
	s.written = NULL;
	assert_int_equal(deploy(&s, db), 0);
	assert_mount(&s, "db", "/srv/mesh/s/tracked|true|folder part");
	site_fini(&s);
}

static void data_in_the_work_tree_is_not_left_behind(void **)
{
	static const char db[] = "db: {image: x, volumes: ['./tracked:/d']}";
	struct site s = { .readme_is_gone = true };
	assert_int_equal(deploy(&s, db), 0);
	s.readme_is_gone = false;
	assert_int_not_equal(deploy(&s, db), 0);
	assert_non_null(strstr(s.err.msg, "have their data for /d in /shop/tracked"));
	site_fini(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_of_mount_gets_its_labels),
		cmocka_unit_test(a_reader_gets_the_folder_of_its_writer),
		cmocka_unit_test(a_copy_with_writes_is_not_replaced),
		cmocka_unit_test(data_in_the_work_tree_is_not_left_behind),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
