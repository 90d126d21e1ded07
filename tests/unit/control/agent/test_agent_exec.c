/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Processes in a task's container: exec and health checks. */
#include "tests/support/agent_fixture.h"

static void test_exec(void **state)
{
	NEED(f);
	static struct execd x; /* static: the process may end after a failed test has returned */
	struct md_task *t = task_new(f, "sleep 100");
	struct seen *s = assign(f, t);
	UNTIL(f, s->last.state == MD_TASK_RUNNING);

	exec_start(f, t, &x, false, false, ARGV("sh", "-c", "echo hi; echo no >&2; echo $FROM_IMAGE; exit 5"));
	UNTIL(f, x.done);
	assert_int_equal(x.code, 5);
	assert_string_equal(buf_str(&x.out), "hi\n1\n");
	assert_string_equal(buf_str(&x.err_out), "no\n");
	exec_fini(&x);

	struct agent_exec *e = exec_start(f, t, &x, false, true, ARGV("cat"));
	agent_exec_write(e, "abc", 3);
	agent_exec_write(e, NULL, 0);
	UNTIL(f, x.done);
	assert_int_equal(x.code, 0);
	assert_string_equal(buf_str(&x.out), "abc");
	exec_fini(&x);

	exec_start(f, t, &x, false, false, ARGV("nosuchprogram"));
	UNTIL(f, x.done);
	assert_int_equal(x.code, 127);
	assert_non_null(strstr(x.err.msg, "exec: \"nosuchprogram\": executable file not found in $PATH"));
	assert_int_equal(x.err_out.len, 0);
	exec_fini(&x);

	exec_start(f, t, &x, true, true,
	           ARGV("sh", "-c", "test -t 0 || exit 9; until stty size 2>/dev/null | grep .; do sleep 0.01; done"));
	UNTIL(f, x.done);
	assert_int_equal(x.code, 0);
	assert_string_equal(buf_str(&x.out), "40 100\r\n");
	exec_fini(&x);
	agent_remove(f->a, t->meta.id);
	task_free(t);
}

static void test_exec_kill_takes_children(void **state)
{
	NEED(f);
	static struct execd x; /* static: the process may end after a failed test has returned */
	struct md_task *t = task_new(f, "exec sleep 100");
	struct seen *s = assign(f, t);
	UNTIL(f, s->last.state == MD_TASK_RUNNING);
	assert_int_equal(pids_in(f, t), 1);
	struct agent_exec *e =
		exec_start(f, t, &x, false, false, ARGV("sh", "-c", "sleep 99 & (sleep 98; :) & echo up; wait"));
	UNTIL(f, x.out.len == 3);
	UNTIL(f, agent_exec_pid(e) > 0); /* the runtime may write the pid after the first output */
	assert_true(pids_in(f, t) >= 4);
	agent_exec_kill(e);
	UNTIL(f, x.done);
	assert_int_equal(x.code, 137);
	UNTIL(f, pids_in(f, t) == 1);
	exec_fini(&x);
	agent_remove(f->a, t->meta.id);
	task_free(t);
}

/* ---- health ---- */

static struct md_health *health_of(const char *cmd)
{
	struct md_health *h = XNEW(struct md_health);
	strs_add(&h->test, "CMD-SHELL");
	strs_add(&h->test, cmd);
	h->interval = 600 * NS_PER_MS;
	h->timeout = 300 * NS_PER_MS;
	h->retries = 1;
	return h;
}

static void test_health_gates_running(void **state)
{
	NEED(f);
	struct md_task *t = task_new(f, "sleep 100");
	t->spec.container->health = health_of("test -e /ok");
	t->spec.container->stop_grace_period.v = 100 * NS_PER_MS;
	struct seen *s = assign(f, t);
	UNTIL(f, s->last.message && strstr(s->last.message, "waiting for the health check"));
	assert_int_equal(s->last.state, MD_TASK_STARTING);
	assert_int_equal(s->last.traffic, MD_TRAFFIC_STARTING);
	assert_false(s->early || s->late);
	static struct execd x; /* static: the process may end after a failed test has returned */
	exec_start(f, t, &x, false, false, ARGV("touch", "/ok"));
	UNTIL(f, s->last.state == MD_TASK_RUNNING);
	assert_int_equal(s->last.traffic, MD_TRAFFIC_SERVING);
	UNTIL(f, x.done);
	exec_fini(&x);
	exec_start(f, t, &x, false, false, ARGV("rm", "/ok"));
	UNTIL(f, s->last.state > MD_TASK_RUNNING);
	assert_int_equal(s->last.state, MD_TASK_FAILED);
	assert_non_null(strstr(s->last.err, "unhealthy container"));
	UNTIL(f, x.done);
	exec_fini(&x);
	task_free(t);
}

static void test_hung_health_check_is_killed(void **state)
{
	NEED(f);
	struct md_task *t = task_new(f, "exec sleep 100");
	t->spec.container->health = health_of("sleep 97 & sleep 98");
	t->spec.container->stop_grace_period.v = 100 * NS_PER_MS;
	struct seen *s = run_to_end(f, t);
	assert_int_equal(s->last.state, MD_TASK_FAILED);
	assert_non_null(strstr(s->last.err, "unhealthy container"));
	task_free(t);
}

/* meshd stops at once although health checks are running, also that of a task that is being stopped. */
static void test_close_during_health_check(void **state)
{
	NEED(f);
	for (int stopping = 0; stopping < 2; stopping++) {
		struct md_task *t = task_new(f, "trap '' TERM; touch /up; while :; do sleep 1; done");
		t->spec.container->health = health_of("touch /probed; sleep 99");
		t->spec.container->health->timeout = 60 * NS_PER_SEC;
		struct seen *s = assign(f, t);
		CLEAN_FREE char *probed = xasprintf("%s/tasks/%s/upper/probed", f->state, t->meta.id);
		UNTIL(f, !access(probed, F_OK));
		if (stopping) {
			t->desired_state = MD_TASK_SHUTDOWN;
			assign(f, t);
		}
		int64_t began = clock_mono_ns();
		close_agent(f);
		assert_true(clock_mono_ns() - began < 3 * NS_PER_SEC);
		assert_int_equal(s->last.state, MD_TASK_STARTING);
		open_agent(f);
		UNTIL(f, f->adopted);
		agent_remove(f->a, t->meta.id);
		task_free(t);
	}
}

/* A standalone container is marked unhealthy, but goes on. */
static void test_unhealthy_standalone_runs_on(void **state)
{
	NEED(f);
	struct agent_container c;
	struct md_task *t = standalone_new(f, "ill", "sleep 100");
	t->spec.container->health = health_of("test -e /ok");
	standalone_run(f, t);
	UNTIL(f, !agent_find_container(f->a, t->meta.id, &c, NULL) && streq(c.health, "unhealthy"));
	static struct execd x; /* static: the process may end after a failed test has returned */
	exec_start(f, t, &x, false, false, ARGV("touch", "/ok"));
	UNTIL(f, !agent_find_container(f->a, t->meta.id, &c, NULL) && streq(c.health, "healthy"));
	assert_int_equal(c.state, MD_TASK_RUNNING);
	UNTIL(f, x.done);
	exec_fini(&x);
	task_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_exec),
		TEST(test_exec_kill_takes_children),
		TEST(test_health_gates_running),
		TEST(test_hung_health_check_is_killed),
		TEST(test_close_during_health_check),
		TEST(test_unhealthy_standalone_runs_on),
	};
	return RUN_TESTS(tests);
}
