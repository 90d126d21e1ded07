/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Child programs, with real processes. */
#include <poll.h>
#include <pty.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>

#include "base/core/mem.h"
#include "control/process/child_uv.h"
#include "tests/support/test.h"

#define SH(script)                                                                                                     \
	.argv = (const char *[])                                                                                       \
	{                                                                                                              \
		"sh", "-c", script, NULL                                                                               \
	}

static uv_loop_t loop;
static struct seen {
	struct child *child;
	int code, grandchild;
	size_t lines, bytes, tail_bytes, rooms;
	char out[100], complaint[100];
	bool done, paused;
} seen;

static void on_done(void *, int code, struct buf *out, struct buf *errout)
{
	assert_false(seen.done);
	seen.done = true;
	seen.code = code;
	seen.tail_bytes = errout->len;
	snprintf(seen.out, sizeof(seen.out), "%s", buf_str(out));
	snprintf(seen.complaint, sizeof(seen.complaint), "%s", child_complaint(errout));
}

static void start(struct child_spec spec)
{
	uv_loop_init(&loop);
	spec.on_done = on_done;
	seen = (struct seen){ .child = child_run(&loop, &spec) };
}

static int result(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_true(seen.done);
	assert_int_equal(uv_loop_close(&loop), 0);
	return seen.code;
}

static int run(struct child_spec spec)
{
	start(spec);
	return result();
}
#define RUN(...) run((struct child_spec){ __VA_ARGS__ })

static void each_end_has_its_code(void **)
{
	assert_int_equal(RUN({ SH("cat; echo $HOME; exit 3") }), 3);
	assert_string_equal(seen.out, "/nonexistent\n");
	assert_int_equal(RUN({ SH("kill -PIPE $$") }), 128 + SIGPIPE);
	assert_int_equal(RUN({ SH("sleep 600") }, .timeout_ms = 1), UV_ETIMEDOUT);
	assert_int_equal(RUN({ SH("yes") }, .out_bytes = 1000), UV_EFBIG);
	assert_int_equal(RUN({ "/nonexistent", SH("") }), UV_ENOENT);
	assert_string_equal(seen.complaint, "/nonexistent: not found; install it");
	assert_int_equal(spawn_run(&(struct spawn){ SH("sleep 600") }, 1), -ETIMEDOUT);
	assert_int_equal(spawn_run(&(struct spawn){ SH("grep 'SigIgn:.0*$' /proc/self/status") }, -1), 0);
}

static void count_line(void *, const char *line)
{
	seen.lines++;
	seen.bytes += strlen(line);
}

static void all_lines_come_and_the_tail_is_bounded(void **)
{
	assert_int_equal(RUN({ SH("exec >&2; yes 123456789 | head -n 500000; printf '%100000s\\nlast\\n' x") },
	                     .on_line = count_line),
	                 0);
	assert_int_equal(seen.lines, 500000 + 2 + 1);
	assert_int_equal(seen.bytes, 4500000 + 100000 + 4);
	assert_int_equal(seen.tail_bytes, CHILD_TAIL_BYTES);
	assert_string_equal(seen.complaint, "last");
}

static bool take_and_pause(void *, const uint8_t *, size_t n)
{
	assert_false(seen.paused);
	seen.bytes += n;
	seen.paused = true;
	return false;
}

static void resume_and_end_input(uv_timer_t *t)
{
	assert_false(seen.done);
	child_resume(seen.child);
	child_write(seen.child, NULL, 0);
	uv_close((uv_handle_t *)t, NULL);
}

static void only_a_child_that_waits_for_others_stalls(void **)
{
	const struct child_spec waits_for_us[] = {
		{ { SH("exec sleep 600") }, .input = true, .stall_ms = 20 },
		{ { SH("echo; exec sleep 600") }, .input = true, .on_out = take_and_pause, .stall_ms = 20 }
	};
	uv_timer_t later;
	for (size_t i = 0; i < ARRAY_SIZE(waits_for_us); i++) {
		start(waits_for_us[i]);
		while (waits_for_us[i].on_out && !seen.paused)
			uv_run(&loop, UV_RUN_ONCE);
		if (seen.paused)
			child_write(seen.child, NULL, 0);
		uv_timer_init(&loop, &later);
		uv_timer_start(&later, resume_and_end_input, 300, 0);
		assert_int_equal(result(), UV_ETIMEDOUT);
	}
}

static void count_room(void *)
{
	seen.rooms++;
}

static void a_slow_reader_gets_all_input_back(void **)
{
	static char data[2 << 20];
	start((struct child_spec){ { SH("cat") }, .input = true, .on_out = take_and_pause, .on_room = count_room });
	assert_false(child_write(seen.child, data, sizeof(data)));
	assert_true(child_write(seen.child, NULL, 0));
	while (!seen.done) {
		seen.paused = false;
		child_resume(seen.child);
		uv_run(&loop, UV_RUN_ONCE);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	assert_int_equal(result(), 0);
	assert_int_equal(seen.bytes, sizeof(data));
	assert_int_equal(seen.rooms, 1);
}

static bool take(void *, const uint8_t *, size_t n)
{
	seen.bytes += n;
	return true;
}

/* Each call outlasts the wait for output after the child's exit. */
static bool take_slowly(void *arg, const uint8_t *p, size_t n)
{
	uv_sleep(1100);
	return take(arg, p, n);
}

/* A terminal gives 4 KB to each read. In the second round, another process keeps it open. */
static void the_last_output_of_a_terminal_arrives(void **)
{
	for (int kept = 0; kept < 2; kept++) {
		int master, slave;
		siginfo_t how;
		assert_int_equal(openpty(&master, &slave, NULL, NULL, NULL), 0);
		start((struct child_spec){ { SH("head -c 9000 /dev/zero"), .fds = (int[]){ -1, slave }, .n_fds = 2 },
		                           .on_out = kept ? take_slowly : take });
		assert_int_equal(waitid(P_PID, (id_t)child_pid(seen.child), &how, WEXITED | WNOWAIT), 0);
		if (!kept)
			close(slave);
		child_set_terminal(seen.child, master);
		assert_int_equal(result(), 0);
		assert_int_equal(seen.bytes, 9000);
		if (kept)
			close(slave);
	}
}

static void cancel_owner(void *owner, const char *pid)
{
	seen.grandchild = pidfd_open(atoi(pid), 0);
	child_cancel_owned(owner);
}

static void the_group_ends_with_its_owner(void **state)
{
	for (uint64_t grace_ms = 0; grace_ms < 2; grace_ms++) {
		assert_int_equal(RUN({ SH("trap '' TERM; sleep 600 & echo $! >&2; wait") }, .owner = state,
		                     .grace_ms = grace_ms, .on_line = cancel_owner, .arg = state),
		                 UV_ECANCELED);
		assert_int_equal(poll(&(struct pollfd){ .fd = seen.grandchild, .events = POLLIN }, 1, 30000), 1);
		close(seen.grandchild);
	}
	start((struct child_spec){ { SH("true") }, .owner = state });
	child_cancel_owned(&seen);
	assert_int_equal(result(), 0);
}

static void a_process_that_keeps_the_pipes_does_not_hold_the_end(void **)
{
	assert_int_equal(RUN({ SH("sleep 600 & echo $!") }), 0);
	assert_true(atoi(seen.out) > 1);
	assert_int_equal(kill(atoi(seen.out), SIGKILL), 0);
}

static void a_plain_script_gets_descriptors_that_change_places(void **)
{
	CLEAN_CLOSE int a = memfd_create("script", MFD_CLOEXEC), b = open("/dev/zero", O_RDONLY | O_CLOEXEC);
	int fds[SPAWN_FDS_MAX];
	assert_in_range(b, a + 1, SPAWN_FDS_MAX - 1);
	memset(fds, -1, sizeof(fds));
	fds[a] = b;
	fds[b] = a;
	dprintf(a, "test -c /proc/self/fd/%d && exit $1\n", a);
	CLEAN_FREE char *script = xasprintf("/proc/self/fd/%d", b);
	assert_int_equal(
		spawn_run(&(struct spawn){ .argv = (const char *[]){ script, "7", NULL }, .fds = fds, .n_fds = b + 1 },
	                  -1),
		7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_plain_script_gets_descriptors_that_change_places),
		cmocka_unit_test(only_a_child_that_waits_for_others_stalls),
		cmocka_unit_test(each_end_has_its_code),
		cmocka_unit_test(all_lines_come_and_the_tail_is_bounded),
		cmocka_unit_test(a_slow_reader_gets_all_input_back),
		cmocka_unit_test(the_last_output_of_a_terminal_arrives),
		cmocka_unit_test(the_group_ends_with_its_owner),
		cmocka_unit_test(a_process_that_keeps_the_pipes_does_not_hold_the_end),
	};
	signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
