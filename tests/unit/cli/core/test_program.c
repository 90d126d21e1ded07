/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/core/program.c"

static pid_t start_shell(struct program p, const char *script)
{
	p.argv = (const char *[]){ "sh", "-c", script, NULL };
	pid_t pid = program_start(&p, NULL);

	assert_true(pid > 0);
	return pid;
}

static int status_of(struct program p, const char *script)
{
	return program_wait(start_shell(p, script));
}

static void a_missing_program_is_reported(void **)
{
	const struct program p = { .argv = (const char *[]){ "/no/such", NULL }, .close_other_fds = true };
	struct mesh_err err = { 0 };

	assert_int_equal(program_start(&p, &err), -ENOENT);
	assert_string_equal(err.msg, "/no/such: No such file or directory");
}

static void signals_are_inherited_unless_reset(void **)
{
	const char *script = "kill -USR1 $$";

	signal(SIGUSR1, SIG_IGN);
	assert_int_equal(status_of((struct program){ .reset_signal = SIGPIPE }, script), 0);
	assert_int_equal(status_of((struct program){ .reset_signal = SIGUSR1 }, script), 128 + SIGUSR1);
	pid_t pid = start_shell((struct program){ .reset_signal = PROGRAM_ALL_SIGNALS }, script);
	assert_int_equal(program_wait_or(pid, 255), 255);
}

static void the_process_group_is_shared_unless_asked(void **)
{
	pid_t shared = start_shell((struct program){ 0 }, ":");
	pid_t own = start_shell((struct program){ .own_session = true }, ":");

	assert_int_equal(getpgid(shared), getpgrp());
	assert_int_equal(getsid(own), own);
	assert_int_equal(program_wait(shared), 0);
	assert_int_equal(program_wait(own), 0);
}

static void other_descriptors_can_be_closed(void **)
{
	CLEAN_CLOSE int fd = fcntl(STDERR_FILENO, F_DUPFD, 50);
	CLEAN_FREE char *script = xasprintf("test -L /proc/self/fd/%d", fd);

	assert_int_equal(status_of((struct program){ 0 }, script), 0);
	assert_int_equal(status_of((struct program){ .close_other_fds = true }, script), 1);
	assert_int_equal(status_of((struct program){ .close_other_fds = true }, "test -L /proc/self/fd/2"), 0);
}

static int copy_without_standard_fds(const void *text)
{
	const struct buf in = { .data = (uint8_t *)text, .len = strlen(text) };
	CLEAN_BUF struct buf out = { 0 };

	closefrom(0);
	int status = program_run((const char *[]){ "cat", NULL }, &in, true, &out, NULL);
	return status || !streq(buf_str(&out), text);
}

static void a_source_may_have_the_number_of_a_target(void **)
{
	assert_int_equal(program_wait(program_fork(copy_without_standard_fds, "text")), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_missing_program_is_reported),
		cmocka_unit_test(signals_are_inherited_unless_reset),
		cmocka_unit_test(the_process_group_is_shared_unless_asked),
		cmocka_unit_test(other_descriptors_can_be_closed),
		cmocka_unit_test(a_source_may_have_the_number_of_a_target),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
