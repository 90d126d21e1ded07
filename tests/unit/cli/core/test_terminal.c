/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What steers a terminal is escaped, wherever stdio cuts the text. */
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "cli/core/terminal.c"
#include "tests/support/test.h"

static void escapes(void **)
{
	static const struct {
		const char *in, *out;
		bool layout;
	} rows[] = {
		{ "K\xc3\xb6ln \xe6\x9d\xb1 \xf0\x9f\x90\xb3 \\", "K\xc3\xb6ln \xe6\x9d\xb1 \xf0\x9f\x90\xb3 \\" },
		{ "\033]0;x\a\b\x7f", "\\x1b]0;x\\x07\\x08\\u007f" },
		{ "\xc2\x9b \xe2\x80\xae \xe2\x81\xa6", "\\u009b \\u202e \\u2066" },
		{ "\x9b \xc0\x9b \xe2\x80", "\\x9b \\xc0\\x9b \\xe2\\x80" },
		{ "a\tb\r\n", "a\\x09b\\x0d\\x0a" },
		{ "a\tb\r\nc\rd", "a\tb\r\nc\\x0dd", true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct buf b = { 0 };
		terminal_escape(&b, rows[i].in, strlen(rows[i].in), rows[i].layout);
		assert_string_equal(buf_str(&b), rows[i].out);
		buf_fini(&b);
	}
}

static void the_guard_takes_text_byte_by_byte(void **)
{
	char got[100] = "";
	int ends[2];
	assert_int_equal(pipe(ends), 0);
	fflush(NULL);
	pid_t child = fork();
	if (!child) {
		dup2(ends[1], STDOUT_FILENO);
		terminal_guard();
		for (const char *p = "\xf0\x9f\x90\xb3\xc2\x9b\r\n"; *p; p++) {
			putchar(*p);
			fflush(stdout);
		}
		printf("\033[1m\xc2");
		terminal_control(stdout, "\033[2J");
		printf("\xe2\x80");
		exit(0);
	}
	close(ends[1]);
	assert_int_equal(waitpid(child, NULL, 0), child);
	assert_true(read(ends[0], got, sizeof(got) - 1) > 0);
	assert_string_equal(got, "\xf0\x9f\x90\xb3\\u009b\r\n\\x1b[1m\\xc2\033[2J\\xe2\\x80");
	close(ends[0]);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(escapes),
		                            cmocka_unit_test(the_guard_takes_text_byte_by_byte) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
