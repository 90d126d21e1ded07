/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether an unanswered call to the outside is blamed on the policy. */
#include "dataplane/parts/outcomes/describe.h"
#include "tests/support/test.h"

static void only_a_call_without_a_grant_is_forbidden(void **)
{
	static struct node node;
	struct dp_name_rule rule = { (char[]){ "api.example" }, 443 };
	struct dp_service web = { .policy = DP_POLICY_TO, .names = { &rule, 1 } };
	struct dp_tnet via = { .network = { "net" } };
	const struct dp_task task = { .service = { "web" }, .nets = { &via, 1 } };
	struct ip_addr ip;

	assert_int_equal(ip_addr_parse("192.0.2.7", &ip, NULL), 0);
	map_put(&node.desired.services, "web/net", &web);
	for (int granted = 0; granted <= 1; granted++) {
		struct outcome_event e = { .port = 443, .outcome = OUTCOME_TIMED_OUT, .host = "api.example" };
		describe_call(&node, &task, &ip, granted, &e);
		assert_int_equal(e.outcome, granted ? OUTCOME_TIMED_OUT : OUTCOME_DROPPED);
	}
	map_fini(&node.desired.services);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_a_call_without_a_grant_is_forbidden) };
	return cmocka_run_group_tests_name("describe_call", tests, NULL, NULL);
}
