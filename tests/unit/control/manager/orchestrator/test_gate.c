/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The gate's rules for health checks, scaling in, groups, pods and drains. test_orch_turns.c has those for updates. */
#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/orchestrator/updates/replace.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/slots.h"
#include "control/model/nodes/reboot.h"
#include "tests/support/turn_world.h"

#define SET_LABEL(w, name, key, value)                                                                                 \
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, name)->meta.id, struct md_service, s,                            \
	           smap_set(&s->spec.labels, key, value))

static void begin(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	open_cluster(w, 1, 3);
	world_add_service(w, "s", replicas, set);
	warm_up(w);
}

/* Returns the oldest wanted task of the slot, or NULL. */
static const struct md_task *in_slot(const struct world *w, const char *service, uint64_t slot)
{
	STORE_EACH(w->s, STORE_TASK, struct md_task, t)
		if (t->slot == slot && md_task_wanted(t) && streq(t->service_name, service))
			return t;
	return NULL;
}

static void set_check(struct world *w, uint64_t slot, enum md_last_check result)
{
	WORLD_EDIT(w, STORE_TASK, in_slot(w, "s", slot)->meta.id, struct md_task, t, t->status.last_check = result);
}

static bool is_stopping(const struct md_task *t)
{
	return t->desired_state > MD_TASK_RUNNING && t->status.state == MD_TASK_RUNNING;
}

/* Lets the time pass, and returns the tasks in the order of their stops. No two may stop at once. */
static const char *stops_within(struct world *w, int seconds)
{
	static char text[100];
	CLEAN_STRS struct str_list order = { 0 };
	CLEAN_BUF struct buf joined = { 0 };

	program.stop_s = 3;
	for (int i = 0; i < seconds; i++) {
		run_s(w, 1);
		assert_in_range(count_tasks(w, is_stopping), 0, 1);
		STORE_EACH(w->s, STORE_TASK, struct md_task, t) {
			CLEAN_FREE char *name = xasprintf("%s.%d", t->service_name, (int)t->slot);
			if (is_stopping(t))
				strs_add_once(&order, name);
		}
	}

	strs_put(&joined, &order, " ");
	snprintf(text, sizeof(text), "%s", buf_str(&joined));
	return text;
}

static void assert_waits(const struct md_task *t, const char *want)
{
	assert_non_null(t->stop_wait);
	CLEAN_FREE char *text = md_stop_wait_text(t->stop_wait);
	assert_string_equal(text, want);
}

/* ---- health checks ---- */

static void a_member_that_fails_its_check_goes_first(void **)
{
	struct world w;
	begin(&w, 3, stateful);

	set_check(&w, 3, MD_CHECK_FAILED);
	world_update(&w, "s", image2);
	assert_string_equal(stops_within(&w, 60), "s.3 s.1 s.2");
	world_close(&w);
}

static void a_prepared_successor_makes_room_for_a_member_that_begins_to_fail(void **)
{
	struct world w;
	begin(&w, 3, stateful);

	world_update(&w, "s", image2);
	world_settle(&w);
	set_check(&w, 2, MD_CHECK_FAILED);
	assert_string_equal(stops_within(&w, 50), "s.2 s.1 s.3");
	world_close(&w);
}

static void begin_with_primary(struct world *w, uint64_t slot)
{
	begin(w, 3, database);
	program.elects = true;
	mesh_id_set(program.primary.s, in_slot(w, "s", slot)->meta.id);
	warm_up(w);
}

static void a_primary_that_has_failed_one_check_still_goes_last(void **)
{
	struct world w;
	begin_with_primary(&w, 1);

	set_check(&w, 1, MD_CHECK_FAILED);
	world_update(&w, "s", image2);
	assert_string_equal(stops_within(&w, 10), "");
	assert_update(&w, "s", MD_UPDATE_UPDATING, "waits for member s.1 to be healthy");

	set_check(&w, 1, MD_CHECK_PASSED);
	assert_string_equal(stops_within(&w, 90), "s.2 s.3 s.1");
	world_close(&w);
}

static void a_primary_that_keeps_failing_is_replaced(void **)
{
	struct world w;
	begin_with_primary(&w, 2);

	set_check(&w, 2, MD_CHECK_FAILED);
	world_update(&w, "s", image2);
	assert_string_equal(stops_within(&w, 10), "");

	set_check(&w, 2, MD_CHECK_KEEPS_FAILING);
	assert_string_equal(stops_within(&w, 3), "s.2");
	run_s(&w, 90);
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	world_close(&w);
}

static void members_that_all_fail_stop_in_turn(void **)
{
	struct world w;
	begin(&w, 3, stateful);

	for (uint64_t slot = 1; slot <= 3; slot++)
		set_check(&w, slot, MD_CHECK_FAILED);
	world_update(&w, "s", image2);
	assert_string_equal(stops_within(&w, 60), "s.1 s.2 s.3");
	world_close(&w);
}

static void a_drain_and_a_restart_wait_for_a_failing_member(void **)
{
	struct world w;
	begin(&w, 3, stateful);
	set_check(&w, 3, MD_CHECK_FAILED);

	WORLD_EDIT(&w, STORE_NODE, in_slot(&w, "s", 1)->node.s, struct md_node, n,
	           n->spec.availability = MD_AVAIL_DRAIN);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	assert_int_equal(orch_replace_task(tx, in_slot(&w, "s", 2), NULL), 0);
	assert_int_equal(world_commit(&w, tx), 0);

	assert_string_equal(stops_within(&w, 30), "");
	assert_waits(in_slot(&w, "s", 1), "the drain waits for member s.3 to be healthy");
	assert_waits(in_slot(&w, "s", 2), "the restart waits for member s.3 to be healthy");
	assert_int_equal(in_slot(&w, "s", 2)->spec_version.index, world_service(&w, "s")->spec_version.index);

	EDIT_NODE(&w, store_node_name(w.s, in_slot(&w, "s", 1)->node.s), n->spec.availability = MD_AVAIL_ACTIVE);
	set_check(&w, 3, MD_CHECK_PASSED);
	assert_string_equal(stops_within(&w, 30), "s.2");
	assert_null(in_slot(&w, "s", 1)->stop_wait);
	world_close(&w);
}

/* ---- scaling in ---- */

static void members_are_scaled_to_0_in_turn_also_with_a_broken_one(void **)
{
	struct world w;
	open_cluster(&w, 1, 3);
	program.sick_slot = 2;
	world_add_service(&w, "s", 4, stateful);
	warm_up(&w);

	set_scale(&w, "s", 0);
	assert_string_equal(stops_within(&w, 30), "s.4 s.3 s.1");
	assert_int_equal(count_tasks(&w, md_task_wanted), 0);
	world_close(&w);
}

static void the_primary_is_scaled_away_last(void **)
{
	struct world w;
	begin_with_primary(&w, 3);

	set_scale(&w, "s", 0);
	assert_string_equal(stops_within(&w, 30), "s.2 s.1 s.3");
	world_close(&w);
}

static void a_deploy_that_scales_and_changes_stops_one_at_a_time(void **)
{
	struct world w;
	begin(&w, 5, stateful);

	set_scale(&w, "s", 3);
	world_update(&w, "s", image2);
	assert_string_equal(stops_within(&w, 90), "s.5 s.4 s.1 s.2 s.3");
	assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
	world_close(&w);
}

static void scaling_in_waits_for_a_broken_member_until_that_is_skipped(void **)
{
	struct world w;
	open_cluster(&w, 1, 3);
	program.sick_slot = 1;
	world_add_service(&w, "s", 3, stateful);
	warm_up(&w);

	set_scale(&w, "s", 2);
	assert_string_equal(stops_within(&w, 30), "");
	assert_waits(in_slot(&w, "s", 3), "the scale-in waits for member s.1 to be healthy");

	SET_LABEL(&w, "s", MD_LABEL_SKIP, "1");
	assert_string_equal(stops_within(&w, 30), "");
	assert_null(in_slot(&w, "s", 1));
	assert_null(in_slot(&w, "s", 3)->stop_wait);

	set_scale(&w, "s", 3);
	world_update(&w, "s", image2);
	assert_string_equal(stops_within(&w, 60), "s.2 s.3");
	assert_true(task_up(in_slot(&w, "s", 4)));
	world_close(&w);
}

static void skipped_slots_are_a_list_of_numbers(void **)
{
	static const char *const wrong[] = { "", "0", "1,", ",1", "1;2", "-1", " 1", "one", "99999999999999999999999" };
	SCH_LOCAL(md_service, svc);

	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_int_equal(md_skip_validate(wrong[i], NULL), MESH_E_INVALID);

	svc.spec.mode.replicated = XNEW(struct md_replicated);
	svc.spec.mode.replicated->replicas = (struct opt_u64){ true, 2 };
	smap_set(&svc.spec.labels, MD_LABEL_SKIP, "3,1,1,9");
	assert_int_equal(md_service_last_slot(&svc), 4);
	assert_true(md_service_has_slot(&svc, 2) && !md_service_has_slot(&svc, 3));
}

/* ---- groups ---- */

static void image_of_its_own(struct md_service_spec *s)
{
	stateful(s);
	smap_set(&s->labels, MD_LABEL_STACK, "app");
	str_set(&s->task.container->image, s->name);
}

static void force(struct md_service_spec *s)
{
	s->task.force_update++;
}

static void the_stateful_services_of_a_stack_take_turns(void **)
{
	struct world w;
	begin(&w, 2, image_of_its_own);
	world_add_service(&w, "arbiter", 1, image_of_its_own);
	warm_up(&w);

	world_update(&w, "s", force);
	world_update(&w, "arbiter", force);
	assert_int_equal(strlen(stops_within(&w, 90)), strlen("s.1 s.2 arbiter.1"));
	assert_int_equal(program.least_up, 2);

	set_scale(&w, "s", 0);
	set_scale(&w, "arbiter", 0);
	assert_int_equal(strlen(stops_within(&w, 30)), strlen("s.1 s.2 arbiter.1"));
	world_close(&w);
}

static void sick_in_stack(struct md_service_spec *s)
{
	image_of_its_own(s);
	str_set(&s->task.container->image, "bb:sick");
}

static void a_broken_service_names_the_label_that_parts_it(void **)
{
	struct world w;
	begin(&w, 1, image_of_its_own);
	world_add_service(&w, "queue", 1, image_of_its_own);
	warm_up(&w);
	world_update(&w, "queue", sick_in_stack);
	run_s(&w, 10);
	world_update(&w, "s", image2);
	run_s(&w, 10);
	assert_waits(in_slot(&w, "s", 1), "the update waits for member queue.1 to be healthy");
	run_s(&w, 60);
	assert_update(&w, "s", MD_UPDATE_UPDATING,
	              "meshctl service update -d --label-add mesh.stateful.group=queue queue");

	SET_LABEL(&w, "queue", MD_LABEL_GROUP, "queue");
	run_s(&w, 20);
	assert_running(&w, "s", "bb:2", 1);
	world_close(&w);
}

static void the_mend_of_a_service_that_never_came_up_goes_through(void **)
{
	struct world w;
	begin(&w, 1, image_of_its_own);
	world_add_service(&w, "queue", 1, sick_in_stack);
	world_update(&w, "s", image2);
	run_s(&w, 70);
	assert_update(&w, "s", MD_UPDATE_UPDATING, "member queue.1 to be healthy; mend it");

	world_update(&w, "queue", image2);
	run_s(&w, 30);
	assert_running(&w, "queue", "bb:2", 1);
	assert_running(&w, "s", "bb:2", 1);
	world_close(&w);
}

static void another_service_does_not_stand_in_for_a_primary(void **)
{
	struct world w;
	open_cluster(&w, 1, 3);
	world_add_service(&w, "cache", 1, image_of_its_own);
	world_add_service(&w, "s", 1, database);
	run_s(&w, WARM_S - 1);
	assert_true(group_awaits_first_ready(w.s, world_service(&w, "s")));
	assert_false(sibling_may_be_primary(w.s, world_service(&w, "s")));
	world_close(&w);
}

static void a_first_deploy_awaits_a_ready_task(void **)
{
	struct world w;
	open_cluster(&w, 1, 3);
	world_add_service(&w, "s", 2, checked);

	run_s(&w, WARM_S - 1);
	assert_running(&w, "s", NULL, 2);
	assert_true(group_awaits_first_ready(w.s, world_service(&w, "s")));
	run_s(&w, WARM_S);
	assert_false(group_awaits_first_ready(w.s, world_service(&w, "s")));
	world_close(&w);
}

/* ---- services without members ---- */

static void a_drain_takes_replicas_with_a_check_in_turn(void **)
{
	struct world w;
	begin(&w, 3, checked);

	EDIT_NODE(&w, "n0", n->spec.availability = MD_AVAIL_DRAIN);
	EDIT_NODE(&w, "n1", n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&w, 60);
	assert_int_equal(program.least_ready, 2);
	assert_int_equal(on_node(&w, "n2"), 3);
	world_close(&w);
}

static void a_drain_does_not_wait_for_ever_for_a_standby(void **)
{
	struct world w;
	begin(&w, 3, checked);
	program.elects = true;
	warm_up(&w);

	world_add_node(&w, "n3");
	for (const char *const *node = (const char *const[]){ "n0", "n1", "n2", NULL }; *node; node++)
		EDIT_NODE(&w, *node, n->spec.availability = MD_AVAIL_DRAIN);
	run_s(&w, 70);
	assert_int_equal(on_node(&w, "n3"), 3);
	assert_int_equal(program.least_up, 2);
	assert_int_equal(program.elections, 1);
	world_close(&w);
}

static void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_POD, "p");
}

static bool has_whole_pod(const struct world *w)
{
	STORE_EACH(w->s, STORE_TASK, struct md_task, t)
		if (task_availability(w->s, t).serves)
			return true;
	return false;
}

static void the_updates_of_a_pod_leave_one_whole(void **)
{
	for (int later = 0; later < 12; later++) {
		struct world w;
		begin(&w, 2, in_pod);
		world_add_service(&w, "side", 2, in_pod);
		warm_up(&w);

		world_update(&w, "s", image2);
		for (int i = 0; i < 60; i++) {
			if (i == later)
				world_update(&w, "side", image2);
			run_s(&w, 1);
			assert_true(has_whole_pod(&w));
		}
		assert_update(&w, "s", MD_UPDATE_COMPLETED, "completed");
		assert_update(&w, "side", MD_UPDATE_COMPLETED, "completed");
		world_close(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_member_that_fails_its_check_goes_first),
		cmocka_unit_test(a_prepared_successor_makes_room_for_a_member_that_begins_to_fail),
		cmocka_unit_test(a_primary_that_has_failed_one_check_still_goes_last),
		cmocka_unit_test(a_primary_that_keeps_failing_is_replaced),
		cmocka_unit_test(members_that_all_fail_stop_in_turn),
		cmocka_unit_test(a_drain_and_a_restart_wait_for_a_failing_member),
		cmocka_unit_test(members_are_scaled_to_0_in_turn_also_with_a_broken_one),
		cmocka_unit_test(the_primary_is_scaled_away_last),
		cmocka_unit_test(a_deploy_that_scales_and_changes_stops_one_at_a_time),
		cmocka_unit_test(scaling_in_waits_for_a_broken_member_until_that_is_skipped),
		cmocka_unit_test(skipped_slots_are_a_list_of_numbers),
		cmocka_unit_test(the_stateful_services_of_a_stack_take_turns),
		cmocka_unit_test(a_broken_service_names_the_label_that_parts_it),
		cmocka_unit_test(the_mend_of_a_service_that_never_came_up_goes_through),
		cmocka_unit_test(another_service_does_not_stand_in_for_a_primary),
		cmocka_unit_test(a_first_deploy_awaits_a_ready_task),
		cmocka_unit_test(a_drain_takes_replicas_with_a_check_in_turn),
		cmocka_unit_test(a_drain_does_not_wait_for_ever_for_a_standby),
		cmocka_unit_test(the_updates_of_a_pod_leave_one_whole),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
