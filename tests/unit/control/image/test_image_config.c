/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Texts about images: references, platforms, configurations, lines of a Dockerfile, credentials. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/image/images_int.h"
#include "control/api/images/images.h"
#include "tests/support/test.h"

static void references_read_as_docker_reads_them(void **)
{
	static const struct {
		const char *ref, *full; /* full NULL: refused */
	} cases[] = {
		{ "nginx", "docker.io/library/nginx:latest" },
		{ "nginx:1.19", "docker.io/library/nginx:1.19" },
		{ "voyager/app", "docker.io/voyager/app:latest" },
		{ "localhost/x", "localhost/x:latest" },
		{ "localhost:5000/x:2", "localhost:5000/x:2" },
		{ "reg.example.com/a/b/c", "reg.example.com/a/b/c:latest" },
		{ "a/b@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
		  "docker.io/a/b@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" },
		{ "Nginx", NULL },
		{ "", NULL },
		{ "a b", NULL },
		{ "x:", NULL },
		{ "x:bad tag", NULL },
		{ "x@sha256:12", NULL },
		{ "-x", NULL },
		{ "a//b", NULL },
		{ "../etc", NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		char out[512];
		int rc = image_ref_normalize(cases[i].ref, out, NULL);
		if (cases[i].full)
			assert_string_equal(rc ? "refused" : out, cases[i].full);
		else
			assert_int_equal(rc, MESH_E_INVALID);
	}
	char familiar[512];
	image_ref_familiar("docker.io/library/nginx:1", familiar);
	assert_string_equal(familiar, "nginx:1");
}

static void only_the_loopback_needs_no_tls(void **)
{
	assert_true(image_ref_on_loopback("localhost/a:1"));
	assert_true(image_ref_on_loopback("localhost:5000/a:1"));
	assert_true(image_ref_on_loopback("127.0.0.9:5000/a:1"));
	assert_false(image_ref_on_loopback("localhost.example.org/a:1"));
	assert_false(image_ref_on_loopback("127.example.org:5000/a:1"));
	assert_false(image_ref_on_loopback("127.0.0.1.example.org/a:1"));
	assert_false(image_ref_on_loopback("example.org/localhost:1"));
}

static void a_config_is_read_whole(void **)
{
	static const char json[] =
		"{\"created\":\"2024-01-01T00:00:00Z\",\"architecture\":\"amd64\",\"os\":\"linux\",\"config\":{"
		"\"Entrypoint\":[\"/a\"],\"Cmd\":[\"b\"],\"Env\":[\"X=1\"],\"User\":\"u\",\"WorkingDir\":\"/w\","
		"\"StopSignal\":\"SIGQUIT\",\"Labels\":{\"l\":\"1\"},\"Volumes\":{\"/data\":{}},\"Healthcheck\":{"
		"\"Test\":[\"CMD\",\"true\"],\"Interval\":2000000000,\"Retries\":3}}}";
	struct image_config c = { 0 };
	assert_int_equal(image_config_parse(json, sizeof(json) - 1, &c, NULL), 0);
	assert_string_equal(c.entrypoint.v[0], "/a");
	assert_string_equal(c.volumes.v[0], "/data");
	assert_int_equal(c.health->retries, 3);
	assert_string_equal(smap_get(&c.labels, "l"), "1");
	image_config_clear(&c);
	for (size_t n = 0; n < sizeof(json) - 1; n++) {
		assert_int_not_equal(image_config_parse(json, n, &c, NULL), 0);
		image_config_clear(&c);
	}
	static const char triggers[] = "{\"config\":{\"OnBuild\":[\"RUN a\",1]}}";
	assert_int_equal(image_config_parse(triggers, sizeof(triggers) - 1, &c, NULL), 0);
	assert_int_equal(c.on_build.n, 0);
	image_config_clear(&c);
	static const char odd[] = "{\"config\":{\"Env\":\"not a list\",\"Cmd\":[1]}}";
	assert_int_not_equal(image_config_parse(odd, sizeof(odd) - 1, &c, NULL), 0);
	image_config_clear(&c);
}

static void platforms_are_taken_apart(void **)
{
	static const struct {
		const char *text, *parts; /* parts NULL: refused */
	} cases[] = { { "linux/arm64/v8", "linux arm64 v8" },
		      { "linux/amd64", "linux amd64 " },
		      { "arm64", "linux arm64 " },
		      { "linux", "linux  " },
		      { "macos", NULL },
		      { "", NULL },
		      { "linux/", NULL },
		      { "/amd64", NULL },
		      { "a/b/c/d", NULL },
		      { "linux/a b", NULL } };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		char parts[3][32], got[128];
		int rc = image_platform_parse(cases[i].text, parts, NULL);
		snprintf(got, sizeof(got), "%s %s %s", parts[0], parts[1], parts[2]);
		assert_int_equal(rc, cases[i].parts ? 0 : MESH_E_INVALID);
		if (cases[i].parts)
			assert_string_equal(got, cases[i].parts);
	}
}

static void lines_of_a_dockerfile_change_a_config(void **)
{
	static const struct {
		const char *line, *config; /* config NULL: refused */
	} cases[] = {
		{ "CMD ls -l", "{\"Cmd\":[\"/bin/sh\",\"-c\",\"ls -l\"]}" },
		{ "cmd [\"ls\"]", "{\"Cmd\":[\"ls\"]}" },
		{ "ENV A=1 B=\"x y\"", "{\"Env\":[\"A=1\",\"B=x y\"]}" },
		{ "ENV A x y", "{\"Env\":[\"A=x y\"]}" },
		{ "LABEL k='v w'", "{\"Labels\":{\"k\":\"v w\"}}" },
		{ "EXPOSE 80 53/udp", "{\"ExposedPorts\":{\"53/udp\":{},\"80/tcp\":{}}}" },
		{ "VOLUME [\"/a b\"]", "{\"Volumes\":{\"/a b\":{}}}" },
		{ "RUN ls", NULL },
		{ "CMD", NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mesh_err err = { 0 };
		json_t *c = json_object();
		int rc = image_config_change(c, cases[i].line, &err);
		char *text = json_dumps(c, JSON_COMPACT | JSON_SORT_KEYS);
		assert_int_equal(rc, cases[i].config ? 0 : MESH_E_INVALID);
		assert_string_equal(text, cases[i].config ? cases[i].config : "{}");
		free(text);
		json_decref(c);
	}
}

static void changes_know_the_images_variables(void **)
{
	static const struct {
		const char *line, *env;
	} cases[] = {
		{ "ENV PATH=/opt/bin:$PATH", "[\"PATH=/opt/bin:/bin\",\"E=\"]" },
		{ "ENV PATH=\"${PATH}:/x y\"", "[\"PATH=/bin:/x y\",\"E=\"]" },
		{ "ENV PATH='$PATH' A=\\$PATH", "[\"PATH=$PATH\",\"E=\",\"A=$PATH\"]" },
		{ "ENV PATH=new A=$PATH", "[\"PATH=new\",\"E=\",\"A=/bin\"]" },
		{ "ENV E=${E:-none}${PATH:+some}${E:+x}$", "[\"PATH=/bin\",\"E=nonesome$\"]" },
		{ "ENV E=${PATH", "[\"PATH=/bin\",\"E=${PATH\"]" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mesh_err err = { 0 };
		json_t *c = json_pack("{s:[s,s]}", "Env", "PATH=/bin", "E=");
		assert_int_equal(image_config_change(c, cases[i].line, &err), 0);
		char *text = json_dumps(json_object_get(c, "Env"), JSON_COMPACT);
		assert_string_equal(text, cases[i].env);
		free(text);
		json_decref(c);
	}
}

static void credentials_become_an_authfile(void **)
{
	static const struct {
		const char *header, *file; /* file NULL: refused */
	} cases[] = {
		{ NULL, "{}" },
		{ "bm90IGpzb24=", "{}" },
		/* {"username":"alice","password":"s3cret"} */
		{ "eyJ1c2VybmFtZSI6ImFsaWNlIiwicGFzc3dvcmQiOiJzM2NyZXQifQ==",
		  "{\"auths\":{\"reg:5000\":{\"auth\":\"YWxpY2U6czNjcmV0\"}}}" },
		/* {"identitytoken":"tok"}; the user name for it is "<token>" */
		{ "eyJpZGVudGl0eXRva2VuIjoidG9rIn0=",
		  "{\"auths\":{\"reg:5000\":{\"auth\":\"PHRva2VuPjo=\",\"identitytoken\":\"tok\"}}}" },
		/* {"registrytoken":"tok"} */
		{ "eyJyZWdpc3RyeXRva2VuIjoidG9rIn0=", NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		char *text = NULL;
		int rc = image_auth_file("reg:5000", cases[i].header, &text, NULL);
		assert_int_equal(rc, cases[i].file ? 0 : MESH_E_UNSUPPORTED);
		if (cases[i].file)
			assert_string_equal(text, cases[i].file);
		free(text);
	}
}

/* Only images are pulled: no stages, and nothing that a variable leaves open. */
static void a_dockerfile_names_its_images(void **)
{
	static const char file[] =
		"# FROM comment\nARG V=3\nARG BASE=\"python:$V\"\nARG OPEN\n"
		"from --platform=$BUILDPLATFORM ${BASE} as Build\nARG V=9\nCOPY --chown=1 --from=tools:${X-1}-a /a /b\n"
		"FROM node:${V:-7}\nRUN x --from=nothing\nCOPY --from=build a b\nCOPY --from=0 a b\nFROM scratch\n"
		"FROM ${A:+odd}\nFROM $OPEN\nFROM BUILD\nFROM python:3\r\n";
	struct str_list args = { 0 }, out = { 0 };
	image_build_bases(file, NULL, &args, &out);
	assert_int_equal(out.n, 3);
	assert_string_equal(out.v[0], "python:3");
	assert_string_equal(out.v[1], "tools:1-a");
	assert_string_equal(out.v[2], "node:3");
	strs_clear(&out);
	strs_add(&args, "--build-arg");
	strs_add(&args, "V=4");
	image_build_bases(file, NULL, &args, &out);
	assert_string_equal(out.v[0], "python:4");
	strs_clear(&out);
	strs_clear(&args);
}

static void a_base_may_have_an_alias(void **)
{
	CLEAN_SMAP struct str_map aliases = { 0 };
	CLEAN_STRS struct str_list args = { 0 }, out = { 0 };

	smap_set(&aliases, "base:latest", "localhost/s/base:latest");
	image_build_bases("ARG B=base\nFROM $B\nCOPY --from=base:2 a b\n", &aliases, &args, &out);
	assert_int_equal(out.n, 2);
	assert_string_equal(out.v[0], "localhost/s/base:latest");
	assert_string_equal(out.v[1], "base:2");
	assert_int_equal(args.n, 4);
	assert_string_equal(args.v[1], "$B=docker-image://localhost/s/base:latest");
}

static void a_dockerfile_may_be_meant_for_buildkit(void **)
{
	assert_null(
		image_build_for_buildkit("FROM a\nRUN ln --link a $((1<<2))\nCOPY --chown=1 --linked a b\n# --link"));
	assert_string_equal(image_build_for_buildkit("FROM a\nCOPY --chown=1 \\\n --link a b\n"), "--link");
	assert_string_equal(image_build_for_buildkit("FROM a\nRUN --network=none x"), "--network");
	assert_string_equal(image_build_for_buildkit("FROM a\nRUN <<EOF\nx\nEOF\n"), "a here-document");
}

static void a_step_may_have_a_bind_mount(void **)
{
	assert_true(image_build_binds("FROM a\nRUN --mount=type=cache,target=/c \\\n --mount=target=/s,type=bind x"));
	assert_true(image_build_binds("FROM a\nRUN --mount=from=b,target=/s find -type=f"));
	assert_false(image_build_binds("FROM a\nRUN --mount=type=cache,target=/c run --mount=type=bind"));
}

/* Words of a command are no instructions, wherever its lines break. */
static void a_command_may_have_several_lines(void **)
{
	static const char file[] =
		"FROM \\\n  one\nRUN sql 'select * \\  \r\n# a comment\n\n  from users'\n"
		"RUN <<-EOF python3 <<\"TWO\" # <<no\nfrom os import path\n\tEOF\nfrom x\nEOF2\nTWO\r\n"
		"RUN echo $((1<<2)) <<<x << <<never\nCOPY \\\n--from=two a b\nFROM three \\";
	struct str_list args = { 0 }, out = { 0 };
	image_build_bases(file, NULL, &args, &out);
	assert_int_equal(out.n, 3);
	assert_string_equal(out.v[0], "one");
	assert_string_equal(out.v[1], "two");
	assert_string_equal(out.v[2], "three");
	strs_clear(&out);
}

static void credentials_of_several_registries(void **)
{
	/* {"https://index.docker.io/v1/":{"username":"a"},"reg:5000":{"username":"b"}} */
	static const char config[] = "eyJodHRwczovL2luZGV4LmRvY2tlci5pby92MS8iOnsidXNlcm5hbWUiOiJhIn0sInJlZzo1MDAwIjp7I"
				     "nVzZXJuYW1lIjoiYiJ9fQ==";
	char *hub = image_auth_of(config, "nginx"), *own = image_auth_of(config, "reg:5000/x:1");
	assert_string_equal(hub, "eyJ1c2VybmFtZSI6ImEifQ==");
	assert_string_equal(own, "eyJ1c2VybmFtZSI6ImIifQ==");
	assert_null(image_auth_of(config, "reg:1/x"));
	assert_null(image_auth_of(NULL, "nginx"));
	free(hub);
	free(own);

	/* {"serveraddress":"https://reg.io/v2/"} */
	CLEAN_FREE char *one = image_auth_as_config("eyJzZXJ2ZXJhZGRyZXNzIjoiaHR0cHM6Ly9yZWcuaW8vdjIvIn0=");
	CLEAN_FREE char *again = image_auth_of(one, "reg.io/x");
	assert_string_equal(again, "eyJzZXJ2ZXJhZGRyZXNzIjoiaHR0cHM6Ly9yZWcuaW8vdjIvIn0=");
	assert_null(image_auth_of(one, "nginx"));
	assert_null(image_auth_as_config("eyJ1c2VybmFtZSI6ImEifQ==")); /* it names no registry */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(references_read_as_docker_reads_them),
		cmocka_unit_test(only_the_loopback_needs_no_tls),
		cmocka_unit_test(a_config_is_read_whole),
		cmocka_unit_test(platforms_are_taken_apart),
		cmocka_unit_test(lines_of_a_dockerfile_change_a_config),
		cmocka_unit_test(changes_know_the_images_variables),
		cmocka_unit_test(credentials_become_an_authfile),
		cmocka_unit_test(a_dockerfile_names_its_images),
		cmocka_unit_test(a_command_may_have_several_lines),
		cmocka_unit_test(a_base_may_have_an_alias),
		cmocka_unit_test(a_dockerfile_may_be_meant_for_buildkit),
		cmocka_unit_test(a_step_may_have_a_bind_mount),
		cmocka_unit_test(credentials_of_several_registries),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
