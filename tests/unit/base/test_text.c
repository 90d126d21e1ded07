/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Stack and env files as editors, shells and web pages save them: they are read like the clean file, or refused with
 * the cause and the line.
 */
#include <string.h>

#include "tests/support/compose.h"
#include "tests/support/test.h"

/* "A=é\nB=2\n" in several encodings. */
static const struct {
	const char *name, *text;
	size_t len;
} forms[] = {
#define FORM(name, text) { name, text, sizeof(text) - 1 }
	FORM("plain", "A=\xc3\xa9\nB=2\n"),
	FORM("mark", "\xef\xbb\xbf"
	             "A=\xc3\xa9\nB=2\n"),
	FORM("Windows", "A=\xc3\xa9\r\nB=2\r\n"),
	FORM("Mac", "A=\xc3\xa9\rB=2\r"),
	FORM("no last line end", "A=\xc3\xa9\nB=2"),
	FORM("PowerShell", "\xff\xfe"
	                   "A\0=\0\xe9\0\r\0\n\0B\0=\0\x32\0\r\0\n\0"),
	FORM("UTF-16, big end first", "\xfe\xff"
	                              "\0A\0=\0\xe9\0\n\0B\0=\0\x32\0\n"),
	FORM("UTF-16 without a mark", "A\0=\0\xe9\0\n\0B\0=\0\x32\0\n\0"),
};

static int put_line(void *arg, const char *name, const char *value, struct mesh_err *)
{
	buf_printf(arg, "%s=%s;", name, value ? value : "(unset)");
	return 0;
}

static int read_env(const char *text, size_t len, struct buf *out, struct str_list *warnings, struct mesh_err *err)
{
	struct buf in = { 0 };

	buf_put(&in, text, len);
	int rc = env_text_read(&in, "app.env", put_line, out, warnings, err);
	buf_fini(&in);
	return rc;
}

static void env_files_as_saved(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
		struct mesh_err err = { 0 };
		struct buf out = { 0 };
		assert_int_equal(read_env(forms[i].text, forms[i].len, &out, NULL, &err), 0);
		if (strcmp(buf_str(&out), "A=\xc3\xa9;B=2;"))
			fail_msg("%s: %s", forms[i].name, buf_str(&out));
		buf_fini(&out);
	}
}

static void env_file_errors(void **)
{
	static const struct {
		const char *text, *want;
	} cases[] = {
		{ "A=1\nB=\xe9t\xe9\n", "app.env:2: the byte 0xe9 is not UTF-8" },
		{ "A=1\n=2\n", "app.env:2: no variable name before '='" },
		{ "A=1\nB C=2\n", "app.env:2: variable 'B C' contains whitespaces" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mesh_err err = { 0 };
		struct buf out = { 0 };
		assert_true(read_env(cases[i].text, strlen(cases[i].text), &out, NULL, &err) < 0);
		if (!strstr(err.msg, cases[i].want))
			fail_msg("%s, not %s", err.msg, cases[i].want);
		buf_fini(&out);
	}
}

static void env_values_docker_compose_reads_otherwise(void **)
{
	static const char text[] = "# a comment\nA=\"x y\"\nB='z'\nC=1 # one\nD=a#b\nE=it's\nF\nG=x \n";
	struct str_list warnings = { 0 };
	struct mesh_err err = { 0 };
	struct buf out = { 0 };

	assert_int_equal(read_env(text, sizeof(text) - 1, &out, &warnings, &err), 0);
	assert_string_equal(buf_str(&out), "A=\"x y\";B='z';C=1 # one;D=a#b;E=it's;F=(unset);G=x ;");
	assert_int_equal(warnings.n, 3);
	assert_string_equal(
		warnings.v[0],
		"app.env:2: the quotes are part of the value of A and of 1 more, other than in docker compose");
	assert_string_equal(warnings.v[1],
	                    "app.env:4: what begins with # is part of the value of C, other than in docker compose");
	assert_string_equal(
		warnings.v[2],
		"app.env:8: the spaces at the end are part of the value of G, other than in docker compose");
	strs_clear(&warnings);
	buf_fini(&out);
}

static const char *no_variable(void *, const char *)
{
	return NULL;
}

/* The merged file as text, or the error's text. */
static void load_stack(const char *text, size_t len, struct buf *out)
{
	const struct compose_opts o = { .env = { no_variable, NULL }, .workdir = "/" };
	struct compose_file f = { "s.yml", text, len };
	struct mesh_err err = { 0 };
	struct compose c = { 0 };

	buf_clear(out);
	if (compose_load(&c, &f, 1, &o, &err) < 0)
		buf_puts(out, err.msg);
	else
		compose_emit(&c, out);
	compose_fini(&c);
}

static const char stack[] =
	"services:\n  web:\n    image: nginx\n    labels:\n      note: |\n        one\n        two\n";

static void stack_files_as_saved(void **)
{
	struct buf want = { 0 }, got = { 0 }, form = { 0 };

	load_stack(stack, sizeof(stack) - 1, &want);
	assert_non_null(strstr(buf_str(&want), "nginx"));
	for (int k = 0; k < 5; k++) {
		static const char *const marks[] = { "\xef\xbb\xbf", "\xff\xfe", "\xfe\xff", "", "" };
		buf_clear(&form);
		buf_puts(&form, marks[k]);
		for (const char *p = stack; *p; p++) {
			char wide[2] = { k == 1 ? *p : 0, k == 1 ? 0 : *p };
			if (k == 1 || k == 2)
				buf_put(&form, wide, 2);
			else if (*p == '\n' && k > 2)
				buf_puts(&form, k == 3 ? "\r" : "\r\n");
			else
				buf_put(&form, p, 1);
		}
		load_stack((char *)form.data, form.len, &got);
		assert_string_equal(buf_str(&got), buf_str(&want));
	}
	buf_fini(&want);
	buf_fini(&got);
	buf_fini(&form);
}

static void stack_file_mistakes(void **)
{
	static const struct {
		const char *text, *want;
	} cases[] = {
		{ "```yaml\nservices:\n  a: {image: b}\n```\n", "s.yml:1: yaml: a code fence" },
		{ "services:\n  a: {image: b}\n```\n", "s.yml:3: yaml: a code fence" },
		{ "services:\n\ta: {image: b}\n", "s.yml:2: yaml: indented with a tab" },
		{ "services:\n  a:\n    image: b\n\t  user: c\n", "s.yml:4: yaml: indented with a tab" },
		{ "services:\n  a:\n    image:\xc2\xa0nginx\n", "s.yml:3: yaml: an invisible character" },
		{ "services:\n  a:\n    image:\xc2\xa0nginx\n    user: c\n", "s.yml:3: yaml: an invisible character" },
		{ "services:\n  a:\n    user: c\n    image:\xc2\xa0nginx\n", "s.yml:4: yaml: an invisible character" },
		{ "services:\n  a:\n    image: nginx\xe2\x80\x8b\n", "s.yml:3: yaml: an invisible character" },
		{ "services:\n  a:\n    image: b # caf\xe9\n", "s.yml:3: the byte 0xe9 is not UTF-8" },
	};
	struct buf got = { 0 };

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		load_stack(cases[i].text, strlen(cases[i].text), &got);
		if (strncmp(buf_str(&got), cases[i].want, strlen(cases[i].want)))
			fail_msg("%zu: %s, not %s", i, buf_str(&got), cases[i].want);
	}
	/* In quotes or within a text, a no-break space is kept. */
	static const char own[] = "services: {a: {image: b, labels: {x: \"\xc2\xa0\", y: 10\xc2\xa0km}}}\n";
	load_stack(own, sizeof(own) - 1, &got);
	assert_non_null(strstr(buf_str(&got), "10\xc2\xa0km"));
	buf_fini(&got);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(env_files_as_saved),
		cmocka_unit_test(env_file_errors),
		cmocka_unit_test(env_values_docker_compose_reads_otherwise),
		cmocka_unit_test(stack_files_as_saved),
		cmocka_unit_test(stack_file_mistakes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
