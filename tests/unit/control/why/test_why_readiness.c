/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the verdicts of mesh.ready. */
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "tests/support/why_world.h"

static void begin(void)
{
	anew();
	web = add_service(1, "web", "");
	smap_set(&web->spec.labels, MD_LABEL_READY, "is-primary");
}

static struct md_task *add_checked(uint64_t slot, int exit_code, const char *output, int64_t age_s)
{
	struct md_task *t = add_task(web, MD_TASK_RUNNING, age_s);

	t->slot = slot;
	t->status.traffic = MD_TRAFFIC_SERVING;
	smap_set(&t->service_labels, MD_LABEL_READY, "is-primary");
	t->status.readiness = XNEW(struct md_readiness);
	*t->status.readiness = (struct md_readiness){ !exit_code, NOW - 5 * S, exit_code, xstrdup(output) };
	return t;
}

static void replicas_beside_a_primary_are_no_alarm(void **)
{
	begin();
	for (uint64_t slot = 1; slot <= 8; slot++)
		add_checked(slot, 1, "replica", 100);
	add_checked(9, 0, NULL, 100);

	expect("web", "info ready: 1 of 9 tasks is ready",
	       "|the check: is-primary|web.9 on n1 has been ready for 5 s|");
	expect("web", "", "has not been ready for 5 s, exit code 1: replica");
	assert_true(answer.well);
	assert_true(strs_has(&answer.traffic, "to web.9 on n1"));
}

static void no_ready_task_is_a_warning_after_the_start(void **)
{
	begin();
	add_checked(1, 1, "warming up", 3);
	expect("web", "info ready: no task is ready", "warming up");

	begin();
	add_checked(1, 1, "warming up", 3);
	add_checked(2, 1, "no quorum", 100);
	expect("web", "warning ready: no task is ready", "no quorum");
}

static void a_check_that_cannot_run_is_an_error_at_once(void **)
{
	begin();
	add_checked(1, 127, "sh: is-primary: not found", 1);
	expect("web", "error ready: the readiness check cannot run", "--label-add mesh.ready='COMMAND' web");
}

static void an_update_that_waits_for_long_is_a_warning(void **)
{
	for (int64_t age_s = 10; age_s <= 40; age_s += 30) {
		begin();
		web->spec.mode.replicated = XNEW(struct md_replicated);
		web->spec.mode.replicated->replicas = (struct opt_u64){ .set = true, .v = 2 };
		web->ready_before = XNEW(struct md_ready_before);
		*web->ready_before = (struct md_ready_before){ .ready = 2, .slots = 2 };
		add_checked(1, 0, NULL, 100);
		add_checked(2, 1, "no cache", age_s);

		expect("web", age_s < 30 ? "info ready" : "warning ready: the update waits", "no cache");
	}
}

static void a_pod_is_ready_only_as_a_whole(void **)
{
	begin();
	smap_set(&add_checked(1, 1, "warming up", 100)->service_labels, MD_LABEL_POD, "site");
	smap_set(&add_task(add_service(2, "proxy", ""), MD_TASK_RUNNING, 100)->service_labels, MD_LABEL_POD, "site");

	expect("proxy", "warning ready: no task is ready", "web.1 on n1 has not been ready");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(replicas_beside_a_primary_are_no_alarm),
		cmocka_unit_test(no_ready_task_is_a_warning_after_the_start),
		cmocka_unit_test(a_check_that_cannot_run_is_an_error_at_once),
		cmocka_unit_test(an_update_that_waits_for_long_is_a_warning),
		cmocka_unit_test(a_pod_is_ready_only_as_a_whole),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
