/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The states of containers, in the words of docker ps. */
#include "base/os/clock.h"
#include "control/api/engine/containers.h"
#include "control/api/common/logs.h"
#include "tests/support/test.h"

static void test_status(void **)
{
	static const struct {
		struct agent_container c;
		const char *want;
	} table[] = {
		{ { .created_at = 1 }, "Created" },
		{ { .pid = 7, .started_at = 40 }, "Up 20 seconds" },
		{ { .pid = 7, .started_at = 40, .health = "starting" }, "Up 20 seconds (health: starting)" },
		{ { .pid = 7, .started_at = 40, .paused = true }, "Up 20 seconds (Paused)" },
		{ { .finished_at = 30, .exit_code = 3 }, "Exited (3) 30 seconds ago" },
		{ { .finished_at = 30, .exit_code = 1, .restarting = true }, "Restarting (1) 30 seconds ago" },
		{ { .restarting = true }, "Restarting (0) Less than a second ago" },
		{ { .created_at = 20, .state = MD_TASK_REJECTED }, "Exited (0) 40 seconds ago" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct agent_container c = table[i].c;
		char text[96];
		c.created_at *= NS_PER_SEC;
		c.started_at *= NS_PER_SEC;
		c.finished_at *= NS_PER_SEC;
		container_status(&c, 60 * NS_PER_SEC, text);
		assert_string_equal(text, table[i].want);
	}
}

/* What docker start waits for. */
static void a_process_has_settled(void **)
{
	static const struct {
		const char *stat;
		bool settled;
	} table[] = {
		{ "7 (3) S 1 7 7 0 -1 4194624 1 0 0 0 0 0", false }, /* the runtime, before it becomes the program */
		{ "7 (a) S) R 1 7 7 0 -1 4194304 1 0 0 0 1 1 0", false }, /* it begins */
		{ "7 (sh) D 1 7 7 0 -1 4194304 1 0 0 0 0 0 0", false },
		{ "7 (sh) S 1 7 7 0 -1 4194304 1 0 0 0 0 0 0", true },
		{ "7 (sh) R 1 7 7 0 -1 4194304 1 0 0 0 2 1 0", true }, /* it computes */
		{ "7 (sh) Z 1 7 7 0 -1 4194304 1 0 0 0 0 0 0", true },
		{ "", true }, /* it has ended */
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		assert_int_equal(process_settled(table[i].stat), table[i].settled);
}

/* docker logs --details, with --log-opt env=LEVEL,no --log-opt labels=team */
static void details_have_the_chosen_variables(void **)
{
	struct md_driver log = { 0 };
	struct md_container_spec c = { 0 };
	struct md_task t = { .spec = { .container = &c, .log_driver = &log } };
	smap_set(&log.options, "env", "LEVEL,no");
	smap_set(&log.options, "labels", "team");
	strs_add(&c.env, "LEVELS=2");
	strs_add(&c.env, "LEVEL=info");
	smap_set(&c.labels, "team", "a b");
	struct log_request q = { .details = true, .tty = true };
	struct api_log_line l = { .node = "n", .service = "s", .task = "t", .text = "hi", .n = 2 };
	struct buf b = { 0 }, out = { 0 };
	log_chosen(&b, &t);
	assert_string_equal(buf_str(&b), "LEVEL=info,team=a%20b");
	l.chosen = buf_str(&b);
	log_line_format(&out, &q, &l);
	assert_string_equal(buf_str(&out),
	                    "LEVEL=info,team=a%20b,com.docker.swarm.node.id=n,com.docker.swarm.service.id=s,"
	                    "com.docker.swarm.task.id=t hi\n");
	buf_fini(&out);
	l.task = ""; /* a standalone container */
	log_line_format(&out, &q, &l);
	assert_string_equal(buf_str(&out), "LEVEL=info,team=a%20b hi\n");
	buf_fini(&out);
	buf_fini(&b);
	t.spec.log_driver = NULL;
	log_chosen(&b, &t);
	assert_string_equal(buf_str(&b), "");
	buf_fini(&b);
	smap_clear(&log.options);
	smap_clear(&c.labels);
	strs_clear(&c.env);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_status), cmocka_unit_test(a_process_has_settled),
		                            cmocka_unit_test(details_have_the_chosen_variables) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
