/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/digest.h"

#include "tests/support/test.h"

/* The frames are repeated 50 times. want: each error, with its place. */
static void expect(const char *head, const char *frames, const char *tail, const char *want)
{
	SCH_LOCAL(why_task, t);
	struct why_digest d = { .facts = &t };
	CLEAN_BUF struct buf got = { 0 };
	for (int i = 0; i <= 51; i++)
		for (const char *p = !i ? head : i <= 50 ? frames : tail; *p; p = strchr(p, '\n') + 1)
			why_digest_line(&d, p, strcspn(p, "\n"), 0);
	LIST_EACH(&t.errors, const struct why_error, e)
		buf_printf(&got, "%s @ %s\n", e->text, e->place ? e->place : "");
	assert_string_equal(buf_str(&got), want);
	assert_in_range(t.log.n, 1, 8);
}

static void python(void **)
{
	expect("Traceback (most recent call last):\n  File \"/app/a.py\", line 3, in <module>\n    get()\n",
	       "  File \"/usr/lib/python3.11/os.py\", line 9, in get\n    raise KeyError(key)\n    ^^^^^\n",
	       "KeyError: 'DSN'\n[INFO] Worker exiting\n", "KeyError: 'DSN' @ \"/app/a.py\", line 3, in <module>\n");
}

static void java(void **)
{
	expect("\033[31mjava.lang.IllegalStateException: no pool\033[0m\n", "\tat shop.Main.run(Main.java:4)\n",
	       "Caused by: java.net.UnknownHostException: db\n\tat java.base/java.net.Socket.connect(Socket.java:6)\n"
	       "\tat shop.Pool.open(Pool.java:7)\n\t... 50 more\n",
	       "java.lang.IllegalStateException: no pool @ shop.Main.run(Main.java:4)\n"
	       "Caused by: java.net.UnknownHostException: db @ shop.Pool.open(Pool.java:7)\n");
}

static void node(void **)
{
	expect("node:internal/loader:12\n  throw err;\n  ^\n\nError: Cannot find module 'pg'\nRequire stack:\n- "
	       "/app/a.js\n",
	       "    at load (node:internal/loader:1:2)\n",
	       "    at main (/app/a.js:1:9)\n    at node:internal/main:2:4 {\n  code: 'MODULE_NOT_FOUND',\n"
	       "  [cause]: Error: gone\n      at open (node:fs:1:2)\n}\n\nNode.js v20.1.0\n",
	       "Error: Cannot find module 'pg' @ main (/app/a.js:1:9)\n[cause]: Error: gone @ \n");
}

static void go(void **)
{
	expect("panic: runtime error: nil pointer\n[signal SIGSEGV: segmentation violation]\n",
	       "\ngoroutine 1 [running]:\nmain.(*Shop).open(0x0, {0x1, 0x2})\n\t/src/main.go:8 +0x1d\n"
	       "created by main.main in goroutine 1\n\t/src/main.go:3 +0x2\n",
	       "exit status 2\n", "panic: runtime error: nil pointer @ /src/main.go:8\n");
}

static void frames_without_an_error(void **)
{
	expect("", "    at main (/app/a.js:1:9)\n", "done\n", "");
}

static void the_complaint_above_a_usage_text(void **)
{
	expect("httpd: unrecognized option '--port'\n", "", "Usage: httpd\n",
	       "httpd: unrecognized option '--port' @ \n");
}

static void a_refusal_is_an_error(void **)
{
	expect("DENIED protected mode\nsh: /a: Read-only file system\n", "", "GET /denied err=nil\n",
	       "DENIED protected mode @ \nsh: /a: Read-only file system @ \n");
}

static void errors_without_a_trace(void **)
{
	SCH_LOCAL(why_task, t);
	struct why_digest d = { .facts = &t };
	const char *lines[] = { "[9] [CRITICAL] timeout", "GET /error 200", "0 errors, failed=0", "{\"error\":null}",
		                "[10] [CRITICAL] timeout" };
	for (int i = 0; i < 5; i++)
		why_digest_line(&d, lines[i], strlen(lines[i]), 9 - i);
	assert_int_equal(t.errors.n, 1);
	const struct why_error *e = t.errors.v;
	assert_true(e->count == 2 && e->lines == 4 && e->first_ns == 9 && e->last_ns == 5 && !e->traced);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(python),
		                            cmocka_unit_test(java),
		                            cmocka_unit_test(node),
		                            cmocka_unit_test(go),
		                            cmocka_unit_test(the_complaint_above_a_usage_text),
		                            cmocka_unit_test(a_refusal_is_an_error),
		                            cmocka_unit_test(errors_without_a_trace),
		                            cmocka_unit_test(frames_without_an_error) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
