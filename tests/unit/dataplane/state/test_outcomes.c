/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The rows of a task's calls, and when a series of failures is over. */
#include <stdio.h>

#include "dataplane/state/outcomes.h"
#include "tests/support/test.h"

static void call(struct task_outcomes *t, enum outcome_peer kind, const char *peer, enum outcome outcome,
                 uint64_t at_ms)
{
	outcomes_add(t,
	             &(struct outcome_event){
			     .kind = kind, .peer = peer, .port = 80, .outcome = outcome, .count = 1, .at_ms = at_ms });
}

static void an_answer_ends_the_failures_before_it_in_any_order(void **)
{
	SCH_LOCAL(task_outcomes, t);
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_REFUSED, 1000);
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_ANSWERED, 2500);
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_REFUSED, 2400);
	assert_false(outcomes_have_failure(&t));
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_REFUSED, 3000);
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_REFUSED, 4500);
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_ANSWERED, 4400);
	assert_int_equal(t.calls.v->failures.first_ms, 4500);
	assert_int_equal(t.calls.v->n[OUTCOME_REFUSED], 4);
}

static void a_crawler_leaves_room_for_services_and_failures(void **)
{
	SCH_LOCAL(task_outcomes, t);
	char peer[32];
	for (unsigned i = 1; i <= 200; i++) {
		snprintf(peer, sizeof(peer), "192.0.2.%u", i);
		call(&t, OUTCOME_ADDRESS, peer, OUTCOME_ANSWERED, i);
	}
	call(&t, OUTCOME_SERVICE, "db", OUTCOME_ANSWERED, 300);
	call(&t, OUTCOME_ADDRESS, "198.51.100.1", OUTCOME_REFUSED, 300);
	assert_int_equal(t.calls.n, OUTCOME_ADDRESSES_MAX + 2);
	assert_string_equal(t.calls.v[0].peer, "198.51.100.1");
	assert_int_equal(t.calls.v[OUTCOME_ADDRESSES_MAX].n[OUTCOME_ANSWERED], 200 - OUTCOME_ADDRESSES_MAX);
	assert_string_equal(t.calls.v[OUTCOME_ADDRESSES_MAX + 1].peer, "db");
}

static void reply(struct task_outcomes *t, enum outcome_reply how, uint64_t count, uint64_t at_ms)
{
	outcomes_add_reply(t, how, &(struct outcome_event){ .port = 80, .count = count, .at_ms = at_ms });
}

static void clients_are_unanswered_until_one_is_served(void **)
{
	SCH_LOCAL(task_outcomes, t);
	reply(&t, REPLY_RELEASED, 1, 1100);
	reply(&t, REPLY_ABANDONED, 4, 1000);
	reply(&t, REPLY_ABANDONED, 2, 2000);
	assert_int_equal(t.ports.v->unanswered.count, 6);

	reply(&t, REPLY_RELEASED, 1, 2500);
	assert_int_equal(t.ports.v->unanswered.count, 1);
	assert_int_equal(t.ports.v->unanswered.first_ms, 2500);
	reply(&t, REPLY_CUT, 9, 2600);
	assert_int_equal(t.ports.v->unanswered.count, 1);

	/* A client that closes its side after the request is answered all the same. */
	reply(&t, REPLY_SERVED, 1, 3001);
	reply(&t, REPLY_ABANDONED, 1, 3000);
	assert_false(outcomes_have_failure(&t));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_answer_ends_the_failures_before_it_in_any_order),
		cmocka_unit_test(a_crawler_leaves_room_for_services_and_failures),
		cmocka_unit_test(clients_are_unanswered_until_one_is_served),
	};
	return cmocka_run_group_tests_name("outcomes", tests, NULL, NULL);
}
