/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "tests/support/test.h"
#include "cli/core/poller.c"

#include <errno.h>

static bool retries_after(struct poller *p, int seconds)
{
	p->failing_since_ns -= seconds * NS_PER_SEC;
	return poller_retries(p, MESH_E_NO_LEADER, NULL);
}

static void each_outage_gets_the_whole_patience(void **)
{
	struct poller p = { 0 };

	for (int outage = 0; outage < 2; outage++) {
		assert_true(poller_retries(&p, -ECONNREFUSED, NULL));
		assert_true(retries_after(&p, 50));
		assert_false(retries_after(&p, 11));
		assert_false(poller_retries(&p, 0, NULL));
	}
}

static void a_longer_patience_ends_at_the_deadline(void **)
{
	struct poller p = { .patience_ns = 900 * NS_PER_SEC };

	assert_true(retries_after(&p, 0));
	assert_true(retries_after(&p, 800));
	p.deadline_ns = clock_mono_ns();
	assert_false(retries_after(&p, 0));
}

static void a_failure_before_the_first_answer_may_be_final(void **)
{
	struct poller p = { .needs_first_answer = true };

	assert_false(retries_after(&p, 0));
	assert_false(poller_retries(&p, 0, NULL));
	assert_true(retries_after(&p, 0));
}

static void a_refused_certificate_is_final(void **)
{
	assert_false(poller_retries(&(struct poller){ 0 }, MESH_E_TLS, NULL));
	assert_true(poller_retries(&(struct poller){ 0 }, MESH_E_CLOSED, NULL));
}

static void a_huge_timeout_has_not_expired(void **)
{
	assert_false(poller_expired(&(struct poller){ .deadline_ns = poller_deadline(INT64_MAX) }));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_outage_gets_the_whole_patience),
		cmocka_unit_test(a_longer_patience_ends_at_the_deadline),
		cmocka_unit_test(a_failure_before_the_first_answer_may_be_final),
		cmocka_unit_test(a_refused_certificate_is_final),
		cmocka_unit_test(a_huge_timeout_has_not_expired),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
