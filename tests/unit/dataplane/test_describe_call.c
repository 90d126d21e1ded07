/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether an unanswered call to the outside is blamed on the policy. */
#include "dataplane/parts/outcomes/describe.h"
#include "tests/support/test.h"

static void only_a_name_without_a_rule_is_forbidden(void **state)
{
	static const struct {
		const char *host;
		uint16_t port;
		enum outcome outcome;
	} rows[] = {
		{ "api.example", 443, OUTCOME_TIMED_OUT },
		{ "api.example", 80, OUTCOME_DROPPED },
		{ "other.example", 443, OUTCOME_DROPPED },
		{ NULL, 443, OUTCOME_DROPPED },
	};
	static struct node node;
	struct dp_name_rule rule = { (char[]){ "api.example" }, 443 };
	struct dp_service web = { .policy = DP_POLICY_TO, .names = { &rule, 1 } };
	struct dp_tnet via = { .network = { "net" } };
	const struct dp_task task = { .service = { "web" }, .nets = { &via, 1 } };
	struct ip_addr ip;
	(void)state;

	assert_int_equal(ip_addr_parse("192.0.2.7", &ip, NULL), 0);
	map_put(&node.desired.services, "web/net", &web);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct outcome_event e = { .port = rows[i].port, .outcome = OUTCOME_TIMED_OUT, .host = rows[i].host };
		describe_call(&node, &task, &ip, &e);
		assert_int_equal(e.outcome, rows[i].outcome);
	}
	map_fini(&node.desired.services);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_a_name_without_a_rule_is_forbidden) };
	return cmocka_run_group_tests_name("describe_call", tests, NULL, NULL);
}
