/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which sessions a policy ends if an old process has passed a task's call on to the newest. */
#include "control/features/door/haproxy/sessions.h"
#include "tests/support/test.h"

#define DETAIL(caller, vip)                                                                                            \
	"0x55d0: [03/Jan/2027:17:00:00.1] id=7 proto=tcpv4 source=" caller ":40000\n  flags=0x4ce\n"                   \
	"  frontend=internal (id=4 mode=http), listener=? (id=1) addr=" vip ":8000\n"                                  \
	"  backend=internal.http (id=5 mode=http) addr=127.0.0.1:50000\n"

/* The policy of api admits only 10.0.1.5. */
static struct door_want want;

static int setup(void **)
{
	buf_puts(&want.routes.text, "=internal/10.0.1.2/8000/ r|-|api|api\n");
	map_put(&want.clients, "=client/api/", NULL);
	map_put(&want.clients, "=client/api/8/0A000105", &want);
	map_put(&want.backends, "api.http", NULL);
	return 0;
}

static int teardown(void **)
{
	buf_fini(&want.routes.text);
	map_fini(&want.clients);
	map_fini(&want.backends);
	return 0;
}

static void the_old_process_is_asked_for_the_caller(void **)
{
	static const char sessions[] =
		"0x11: proto=tcpv4 src=127.0.0.1:50000 fe=internal be=api.http srv=t ts=00 epoch=0 age=3s calls=3\n"
		"0x22: proto=tcpv4 src=10.0.1.5:40000 fe=internal be=internal.http srv=next ts=00 epoch=0 age=3s "
		"calls=3\n"
		"0x33: proto=tcpv4 src=10.0.1.6:40000 fe=internal be=api.http srv=t ts=00 epoch=0 age=3s calls=3\n";
	struct door_plan closings = { 0 };
	struct door_plan details = { 0 };

	assert_false(
		door_plan_forbidden(&want, &(struct door_have){ 0 }, sessions, strlen(sessions), &closings, &details));
	assert_true(closings.commands.len == 1 && details.commands.len == 1);
	assert_string_equal(closings.commands.data[0].text, "shutdown session 0x33");
	assert_string_equal(details.commands.data[0].text, "show sess 0x22");
	door_plan_fini(&closings);
	door_plan_fini(&details);
}

static bool is_ended(const char *detail)
{
	struct door_plan closings = { 0 };
	door_plan_passed_on(&want, detail, strlen(detail), &closings);
	bool ended = closings.commands.len == 1 && streq(closings.commands.data[0].text, "shutdown session 0x55d0");
	door_plan_fini(&closings);
	return ended;
}

static void only_a_forbidden_caller_loses_its_stream(void **)
{
	assert_true(is_ended(DETAIL("10.0.1.6", "10.0.1.2")));
	assert_false(is_ended(DETAIL("10.0.1.5", "10.0.1.2")));
	assert_false(is_ended(DETAIL("10.0.1.6", "10.0.1.9")));
	assert_false(is_ended(DETAIL("127.0.0.1", "10.0.1.2")));
	assert_false(is_ended("Session not found.\n"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_old_process_is_asked_for_the_caller),
		cmocka_unit_test(only_a_forbidden_caller_loses_its_stream),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
