/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The record of a load gives the same plan again, and holds nothing of a secret. */
#include "tests/support/compose.h"
#include "tests/support/test.h"

#include "cli/stack/source.c"

static const char stack_text[] =
	"include: [part/c.yml]\n"
	"services: {s: {image: 'a:$TAG', volumes: ['./new:/new'], env_file: [{path: gone, required: false}]}}\n"
	"configs: {c: {file: bytes}}\n"
	"secrets: {a: {file: key}, b: {environment: TOKEN}, c: {content: '${TOKEN:-default}'}}\n";

static const char *machine_variable(void *, const char *name)
{
	return streq(name, "TAG") ? "1" : streq(name, "TOKEN") ? "hush" : NULL;
}

static int machine_read(void *, const char *path, size_t, struct buf *out, struct mesh_err *err)
{
	static const char *const files[][2] = {
		{ "/w/key", "hush" },
		{ "/w/bytes", "\xff\x01" },
		{ "/w/part/.env", "WORD='a \"$b\" \\c'\nPASSWORD=hush\n" },
		{ "/w/part/c.yml", "services: {p: {image: a, user: $WORD}}\nsecrets: {d: {environment: PASSWORD}}" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(files); i++)
		if (streq(files[i][0], path)) {
			buf_puts(out, files[i][1]);
			return 0;
		}
	return mesh_fail(err, -ENOENT, "open %s", path);
}

static bool machine_lacks(void *, const char *path)
{
	return streq(path, "/w/new");
}

static json_t *recorded_plan(struct source_recorder *r)
{
	const struct compose_file file = { "s.yml", stack_text, strlen(stack_text) };
	const struct compose_opts o = source_record(r, &file, 1);
	struct mesh_err err = { 0 };
	struct compose c = { 0 };
	json_t *plan = NULL;

	if (compose_load(&c, &file, 1, &o, &err) < 0 || compose_plan(&c, "st", &plan, &err) < 0)
		fail_msg("%s", err.msg);
	compose_fini(&c);
	return plan;
}

static void replay_keeps_secrets_and_gives_the_same(void **)
{
	struct source_recorder first = { .from = { .env = { machine_variable, NULL },
		                                   .read = machine_read,
		                                   .missing = machine_lacks,
		                                   .workdir = "/w" } };
	JSON_CLEAN plan = recorded_plan(&first);
	struct source_recorder second = { .from = source_replay(first.record) };
	JSON_CLEAN again = recorded_plan(&second);
	CLEAN_FREE char *record = json_dumps(first.record, 0);

	assert_null(strstr(record, "hush"));
	assert_true(json_equal(first.record, second.record));
	assert_true(json_equal(jo(plan, "services"), jo(again, "services")));
	assert_true(json_equal(jo(plan, "configs"), jo(again, "configs")));
	for (size_t i = 0; i < 4; i++) {
		const json_t *kept = json_array_get(jo(again, "secrets"), i);
		assert_string_equal(js(json_array_get(jo(plan, "secrets"), i), "body.Data"), "aHVzaA==");
		assert_true(jb(kept, "keep") && !jo(kept, "body.Data"));
	}
	json_decref(first.record);
	json_decref(second.record);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(replay_keeps_secrets_and_gives_the_same) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
