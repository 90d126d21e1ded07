/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the leader waits for before it goes on: a daemon whose machine answers, and the ports of a member. */
#include "control/manager/admission/admission.h"
#include "control/manager/store/availability.h"
#include "tests/support/presence_world.h"

/* ---- a stopped daemon ---- */

static void stop_daemon(struct cluster *c, int k)
{
	disp_disconnect(c->d, c->id[k].s, true, leader_now(c));
	c->link[k] = NO_LEADER;
}

static void is_member(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.stateful", "true");
}

static void is_job(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

static void has_volume(struct md_service_spec *s)
{
	*LIST_ADD(&s->task.container->mounts) = (struct md_mount){ .type = MD_MOUNT_VOLUME,
		                                                   .source = xstrdup("rows-{{.Task.Slot}}"),
		                                                   .target = xstrdup("/data") };
}

static void member_in_pod(struct md_service_spec *s)
{
	in_pod(s);
	is_member(s);
}

static void what_runs_once_outlasts_its_daemon(void **)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, publish);
	start(c, "job", 1, is_job);
	start(c, "shards", 2, has_volume);
	start(c, "members", 2, member_in_pod);
	start(c, "sidecar", 2, in_pod);
	size_t before = store_count(c->w.s, STORE_TASK);

	stop_daemon(c, 1);
	run(c, 100 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
	lead(c);
	for (int i = 0; i < 300; i++) {
		pass(c);
		assert_int_equal(c->traffic[1], DP_SERVING);
		run(c, TICK);
	}

	connect_node(c, 1);
	run(c, 10 * SEC);
	assert_int_equal(store_count(c->w.s, STORE_TASK), before);
	assert_int_equal(on_node(&c->w, "n1"), 5);
}

static void a_task_stays_in_a_cluster_of_two_and_through_a_short_cut(void **)
{
	struct cluster *c = cluster(2);
	start(c, "worker", 1, NULL);
	c->link[1] = NO_LEADER;
	run(c, 100 * SEC);
	c->link[1] = CUT;
	run(c, 5 * SEC);
	c->link[1] = NO_LEADER;
	run(c, 100 * SEC);
	assert_int_equal(tasks(c, "worker"), 1);

	c->link[1] = CUT;
	assert_replaced_after(c, "worker", 7 * SEC);
}

static void a_task_is_given_up_when_nobody_says_any_more_that_its_machine_answers(void **)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, NULL);
	stop_daemon(c, 1);
	run(c, 100 * SEC);
	c->mute[0] = c->mute[2] = true;
	lead(c);
	assert_replaced_after(c, "worker", 15 * SEC);
}

static void a_label_counts_from_the_last_answer(void **)
{
	struct cluster *c = cluster(3);
	start(c, "soon", 1, NULL);
	start(c, "late", 1, NULL);
	label(c, "soon", MD_LABEL_REPLACE_AFTER, "1s");
	label(c, "late", MD_LABEL_REPLACE_AFTER, "1m");
	stop_daemon(c, 1);
	run(c, 100 * SEC);
	assert_int_equal(store_count(c->w.s, STORE_TASK), 2);

	c->link[1] = CUT;
	assert_replaced_after(c, "late", 67 * SEC);
	assert_int_equal(tasks(c, "soon"), 2);
}

static void publishes_and_starts_first(struct md_service_spec *s)
{
	publish(s);
	md_service_spec_defaults(s);
	s->update->order = MD_ORDER_START_FIRST;
}

static void an_update_waits_for_a_stopped_daemon_from_the_first_moment(void **)
{
	for (int first = 0; first < 2; first++) {
		struct cluster *c = cluster(3);
		start(c, "web", 1, first ? publishes_and_starts_first : publish);
		stop_daemon(c, 1);
		world_update(&c->w, "web", image2);
		run(c, 200 * SEC);
		assert_int_equal(tasks(c, "web"), 1);
		assert_int_equal(c->traffic[1], DP_SERVING);
		assert_non_null(strstr(world_service(&c->w, "web")->update_status->message,
		                       "waits for a task whose node n1 is down: its machine answers"));

		connect_node(c, 1);
		run(c, SEC);
		assert_running(&c->w, "web", "bb:2", 1);
		if (!first)
			teardown(NULL);
	}
}

static void a_job_does_not_run_again_beside_its_last_run(void **)
{
	struct cluster *c = cluster(3);
	start(c, "job", 1, is_job);
	stop_daemon(c, 1);
	run(c, 20 * SEC);
	world_update(&c->w, "job", image2);
	run(c, 200 * SEC);
	assert_running(&c->w, "job", "bb:2", 0);

	connect_node(c, 1);
	run(c, SEC);
	assert_running(&c->w, "job", "bb:2", 1);
}

static void a_task_that_its_node_has_not_heard_of_is_replaced(void **)
{
	struct cluster *c = cluster(3);
	stop_daemon(c, 1);
	run(c, SEC);
	set_available(c, 0, MD_AVAIL_PAUSE);
	set_available(c, 2, MD_AVAIL_PAUSE);
	world_add_service(&c->w, "worker", 1, NULL);
	for (int i = 0; i < 5; i++)
		pass(c);
	assert_int_equal(task_of(&c->w, "worker", 0)->status.state, MD_TASK_ASSIGNED);

	/* The node is absent before the test's nodes obey again. */
	set_available(c, 2, MD_AVAIL_ACTIVE);
	for (int i = 0; i < 100; i++) {
		c->w.now += TICK;
		beat(c, 0);
		beat(c, 2);
		pass(c);
	}
	run(c, 6 * SEC);
	assert_int_equal(on_node(&c->w, "n2"), 1);
}

static void a_task_that_was_replaced_holds_nothing_up(void **)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, NULL);
	start(c, "kept", 1, NULL);
	label(c, "kept", MD_LABEL_REPLACE_AFTER, "never");
	c->link[1] = CUT;
	run(c, 20 * SEC);
	c->link[1] = NO_LEADER;
	run(c, 20 * SEC);
	assert_int_equal(status(c, 1)->cause, CAUSE_MACHINE_ANSWERS);

	world_update(&c->w, "worker", image2);
	run(c, SEC);
	assert_running(&c->w, "worker", "bb:2", 1);
}

static void a_drain_ends_the_wait_for_a_daemon(void **)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, NULL);
	stop_daemon(c, 1);
	run(c, 20 * SEC);
	CLEAN_FREE char *why = md_replace_why(world_service(&c->w, "worker"), task_of(&c->w, "worker", 0),
	                                      world_node(&c->w, "n1"), "n1");
	assert_string_equal(why, "node n1 is down: its machine answers, so the task may still run and is not replaced; "
	                         "start meshd there, or give the task up: meshctl node update --availability drain n1");

	set_available(c, 1, MD_AVAIL_DRAIN);
	run(c, SEC);
	assert_int_equal(on_node(&c->w, "n1"), 0);
	assert_running(&c->w, "worker", NULL, 1);
}

static struct cluster *recreate_beside_a_stopped_daemon(int64_t after)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, NULL);
	stop_daemon(c, 1);
	run(c, after);
	struct store_tx *tx = store_tx_new(c->w.s, c->w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&c->w, "worker")->meta.id);
	assert_int_equal(world_commit(&c->w, tx), 0);
	world_add_service(&c->w, "worker", 1, NULL);
	/* The node is absent before the test's nodes obey again. */
	for (int i = 0; i < 100; i++) {
		c->w.now += TICK;
		beat(c, 0);
		beat(c, 2);
		pass(c);
	}
	world_add_service(&c->w, "other", 1, NULL);
	run(c, 100 * SEC);

	assert_running(&c->w, "other", NULL, 1);
	assert_running(&c->w, "worker", NULL, 0);
	assert_non_null(strstr(task_of(&c->w, "worker", 0)->status.err, "node n1 is down: its machine answers"));
	return c;
}

static void a_new_service_waits_until_the_daemon_has_stopped_its_namesake(void **)
{
	struct cluster *c = recreate_beside_a_stopped_daemon(TICK);
	lead(c);
	run(c, 100 * SEC);
	assert_running(&c->w, "worker", NULL, 0);

	/* The test's nodes stop no task in these passes. */
	connect_node(c, 1);
	for (int i = 0; i < 5; i++)
		pass(c);
	assert_int_equal(status(c, 1)->state, MD_NODE_READY);
	assert_int_equal(task_of(&c->w, "worker", 0)->status.state, MD_TASK_PENDING);

	run(c, SEC);
	assert_running(&c->w, "worker", NULL, 1);
}

static void a_drain_ends_the_wait_for_a_namesake(void **)
{
	struct cluster *c = recreate_beside_a_stopped_daemon(20 * SEC);
	set_available(c, 1, MD_AVAIL_DRAIN);
	run(c, SEC);
	assert_running(&c->w, "worker", NULL, 1);
}

static void a_namesake_on_a_silent_machine_is_given_up_for_good(void **)
{
	struct cluster *c = recreate_beside_a_stopped_daemon(20 * SEC);
	c->link[1] = CUT;
	run(c, 10 * SEC);
	assert_running(&c->w, "worker", NULL, 1);

	c->link[1] = NO_LEADER;
	run(c, 20 * SEC);
	world_update(&c->w, "worker", image2);
	run(c, SEC);
	assert_running(&c->w, "worker", "bb:2", 1);
}

static void two_replicas(struct md_service_spec *s)
{
	s->mode.replicated->replicas.v = 2;
}

static void one_replica(struct md_service_spec *s)
{
	s->mode.replicated->replicas.v = 1;
}

static void scaling_out_and_back_keeps_the_task_that_cannot_be_stopped(void **)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, NULL);
	stop_daemon(c, 1);
	run(c, 20 * SEC);
	world_update(&c->w, "worker", two_replicas);
	run(c, 20 * SEC);
	assert_int_equal(tasks(c, "worker"), 2);

	world_update(&c->w, "worker", one_replica);
	run(c, 20 * SEC);
	assert_int_equal(tasks(c, "worker"), 1);
	assert_int_equal(on_node(&c->w, "n1"), 1);
}

/* ---- a change of the leader ---- */

/* These times fall into each stage of a node's silence. */
static const int64_t moments[] = { TICK, 2 * SEC, 6 * SEC, 12 * SEC, 40 * SEC };

static void a_new_leader_keeps_the_task_of_a_service_that_was_scaled_out(void **)
{
	for (size_t i = 0; i < ARRAY_SIZE(moments); i++) {
		if (i)
			teardown(NULL);
		struct cluster *c = cluster(3);
		start(c, "worker", 1, NULL);
		stop_daemon(c, 1);
		set_available(c, 1, MD_AVAIL_PAUSE);
		run(c, moments[i]);
		world_update(&c->w, "worker", two_replicas);
		run(c, SEC);
		lead(c);
		run(c, 40 * SEC);
		assert_int_equal(tasks(c, "worker"), 2);

		world_update(&c->w, "worker", one_replica);
		lead(c);
		run(c, 40 * SEC);
		assert_int_equal(tasks(c, "worker"), 1);
		assert_int_equal(on_node(&c->w, "n1"), 1);
	}
}

static void a_task_is_one_of_several_once_its_daemon_is_back(void **)
{
	struct cluster *c = cluster(3);
	start(c, "worker", 1, NULL);
	stop_daemon(c, 1);
	run(c, 20 * SEC);
	world_update(&c->w, "worker", two_replicas);
	run(c, SEC);
	connect_node(c, 1);
	run(c, 5 * SEC);

	stop_daemon(c, 1);
	run(c, 40 * SEC);
	assert_int_equal(tasks(c, "worker"), 3);
}

static void no_new_leader_replaces_what_runs_once(void **)
{
	for (size_t i = 0; i < 2 * ARRAY_SIZE(moments); i++) {
		if (i)
			teardown(NULL);
		struct cluster *c = cluster(3);
		start(c, "worker", 1, publish);
		start(c, "hasty", 1, NULL);
		label(c, "hasty", MD_LABEL_REPLACE_AFTER, "1s");
		start(c, "job", 1, is_job);
		start(c, "shards", 2, has_volume);
		start(c, "members", 2, is_member);
		size_t before = store_count(c->w.s, STORE_TASK);

		/* A daemon that hangs leaves its connection open. */
		if (i % 2)
			c->link[1] = NO_LEADER;
		else
			stop_daemon(c, 1);
		for (int leaders = 0; leaders < 2; leaders++) {
			run(c, moments[i / 2]);
			lead(c);
		}
		run(c, 40 * SEC);
		assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
		assert_int_equal(store_count(c->w.s, STORE_TASK), before);

		connect_node(c, 1);
		run(c, 5 * SEC);
		assert_int_equal(store_count(c->w.s, STORE_TASK), before);
		assert_int_equal(on_node(&c->w, "n1"), 5);
	}
}

static void a_new_leader_starts_no_new_version_beside_a_job_or_a_member(void **)
{
	struct cluster *c = cluster(3);
	start(c, "job", 1, is_job);
	start(c, "member", 1, is_member);
	stop_daemon(c, 1);
	run(c, 20 * SEC);
	world_update(&c->w, "job", image2);
	world_update(&c->w, "member", image2);
	for (size_t i = 0; i < ARRAY_SIZE(moments); i++) {
		run(c, moments[i]);
		lead(c);
	}
	run(c, 100 * SEC);
	assert_running(&c->w, "job", "bb:2", 0);
	assert_running(&c->w, "member", "bb:2", 0);

	connect_node(c, 1);
	run(c, 5 * SEC);
	assert_running(&c->w, "job", "bb:2", 1);
	assert_running(&c->w, "member", "bb:2", 1);
}

/* ---- the ports of members ---- */

static void member_on_network(struct md_service_spec *s)
{
	publish(s);
	is_member(s);
}

/* The list of ports ends with 0. */
static void report_ports(struct cluster *c, const struct md_task *t, const uint32_t *ports)
{
	WORLD_EDIT(&c->w, STORE_TASK, t->meta.id, struct md_task, e, {
		sch_list_clear(&md_port_schema, &e->status.listens);
		for (const uint32_t *p = ports; *p; p++)
			*LIST_ADD(&e->status.listens) = ((struct md_port){ .protocol = MD_PROTO_TCP, .target = *p });
	});
}

/* Returns the port that the task with this index awaits if it has started, and listens on these. */
static uint32_t awaited_with(struct cluster *c, size_t index, const uint32_t *ports)
{
	report_ports(c, task_of(&c->w, "db", index), ports);
	struct md_task t = *task_of(&c->w, "db", index);
	t.known = false;
	return member_awaited_port(c->w.s, &t);
}

static void a_member_awaits_the_ports_that_belong_to_no_role(void **)
{
	struct cluster *c = cluster(3);
	start(c, "db", 2, member_on_network);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 2181, 2888, 3888, 0 });
	report_ports(c, task_of(&c->w, "db", 1), (uint32_t[]){ 2181, 3888, 0 });
	world_status(&c->w, task_of(&c->w, "db", 0)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	run(c, 10 * SEC);

	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 0 }), 2181);
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 2181, 9100, 0 }), 3888);
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 2181, 3888, 0 }), 0);
	label(c, "db", "mesh.stateful.ports", "2181,2182");
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 2181, 3888, 0 }), 2182);
	label(c, "db", "mesh.stateful.ports", "none");
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 0 }), 0);
}

static void any_port_stands_in_for_one_that_the_kernel_chose(void **)
{
	struct cluster *c = cluster(3);
	start(c, "db", 1, member_on_network);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 41000, 0 });
	world_update(&c->w, "db", image2);
	run(c, SEC);

	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 0 }), 41000);
	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 42000, 0 }), 0);
}

static struct cluster *cluster_at_level(unsigned level)
{
	struct cluster *c = cluster(3);
	for (int k = 0; k < c->nodes; k++)
		WORLD_EDIT(&c->w, STORE_NODE, c->id[k].s, struct md_node, n, n->description.level = level);
	lead(c);
	return c;
}

static void update(struct cluster *c)
{
	world_update(&c->w, "db", image2);
	run(c, SEC);
}

static void a_member_without_a_network_awaits_its_ports_if_its_node_reports_them(void **)
{
	struct cluster *c = cluster_at_level(STORE_LEVEL_DATA);
	start(c, "db", 1, is_member);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 80, 0 });
	update(c);
	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 0 }), 80);

	WORLD_EDIT(&c->w, STORE_NODE, task_of(&c->w, "db", 1)->node.s, struct md_node, n, n->description.level--);
	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 0 }), 0);
}

static void a_high_port_counts_if_two_tasks_have_had_it(void **)
{
	struct cluster *c = cluster_at_level(STORE_LEVEL_DATA);
	start(c, "db", 2, is_member);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 9100, 41000, 50051, 0 });
	report_ports(c, task_of(&c->w, "db", 1), (uint32_t[]){ 9100, 42000, 50051, 0 });
	update(c);

	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 9100, 43000, 0 }), 50051);
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 9100, 50051, 0 }), 0);
}

static void a_high_port_counts_if_the_image_or_the_label_names_it(void **)
{
	struct cluster *c = cluster_at_level(STORE_LEVEL_DATA);
	start(c, "db", 1, is_member);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 9100, 41000, 50051, 0 });
	WORLD_EDIT(&c->w, STORE_TASK, task_of(&c->w, "db", 0)->meta.id, struct md_task, t,
	           t->status.listens.v[2].published = 50051);
	update(c);

	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 9100, 0 }), 50051);
	label(c, "db", "mesh.stateful.ports", "50052");
	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 9100, 50051, 0 }), 50052);
}

static void member_on_host(struct md_service_spec *s)
{
	is_member(s);
	LIST_ADD(&s->task.networks)->target = xstrdup("host");
}

static void a_new_member_on_the_host_does_not_await_the_port_of_another_slot(void **)
{
	struct cluster *c = cluster_at_level(STORE_LEVEL_DATA);
	start(c, "db", 1, member_on_host);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 7001, 0 });
	WORLD_EDIT(&c->w, STORE_SERVICE, world_service(&c->w, "db")->meta.id, struct md_service, s,
	           s->spec.mode.replicated->replicas.v = 2);
	run(c, SEC);

	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 7002, 0 }), 0);
}

/* The second version of the only member has added the port 9100. */
static struct cluster *member_with_added_port(void)
{
	struct cluster *c = cluster_at_level(STORE_LEVEL_DATA);
	start(c, "db", 1, member_on_network);
	report_ports(c, task_of(&c->w, "db", 0), (uint32_t[]){ 80, 81, 0 });
	update(c);
	report_ports(c, task_of(&c->w, "db", 1), (uint32_t[]){ 80, 81, 9100, 0 });
	run(c, 10 * SEC);
	assert_true(task_of(&c->w, "db", 1)->known);
	return c;
}

static void roll_back(struct cluster *c)
{
	WORLD_EDIT(&c->w, STORE_SERVICE, world_service(&c->w, "db")->meta.id, struct md_service, s,
	           admission_swap_specs(s));
	run(c, SEC);
}

static void a_rollback_awaits_the_ports_of_its_own_spec(void **)
{
	struct cluster *c = member_with_added_port();
	roll_back(c);
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 80, 0 }), 81);
	assert_int_equal(awaited_with(c, 2, (uint32_t[]){ 80, 81, 0 }), 0);
}

static void a_rollback_without_history_awaits_any_port(void **)
{
	struct cluster *c = member_with_added_port();
	struct store_tx *tx = store_tx_new(c->w.s, c->w.now);
	store_tx_delete(tx, STORE_TASK, task_of(&c->w, "db", 0)->meta.id);
	assert_int_equal(world_commit(&c->w, tx), 0);

	roll_back(c);
	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 0 }), 80);
	assert_int_equal(awaited_with(c, 1, (uint32_t[]){ 80, 81, 0 }), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_teardown(f, teardown)
		T(what_runs_once_outlasts_its_daemon),
		T(a_task_stays_in_a_cluster_of_two_and_through_a_short_cut),
		T(a_task_is_given_up_when_nobody_says_any_more_that_its_machine_answers),
		T(a_label_counts_from_the_last_answer),
		T(an_update_waits_for_a_stopped_daemon_from_the_first_moment),
		T(a_job_does_not_run_again_beside_its_last_run),
		T(a_task_that_its_node_has_not_heard_of_is_replaced),
		T(a_task_that_was_replaced_holds_nothing_up),
		T(a_drain_ends_the_wait_for_a_daemon),
		T(a_new_service_waits_until_the_daemon_has_stopped_its_namesake),
		T(a_drain_ends_the_wait_for_a_namesake),
		T(a_namesake_on_a_silent_machine_is_given_up_for_good),
		T(scaling_out_and_back_keeps_the_task_that_cannot_be_stopped),
		T(a_new_leader_keeps_the_task_of_a_service_that_was_scaled_out),
		T(a_task_is_one_of_several_once_its_daemon_is_back),
		T(no_new_leader_replaces_what_runs_once),
		T(a_new_leader_starts_no_new_version_beside_a_job_or_a_member),
		T(a_member_awaits_the_ports_that_belong_to_no_role),
		T(any_port_stands_in_for_one_that_the_kernel_chose),
		T(a_member_without_a_network_awaits_its_ports_if_its_node_reports_them),
		T(a_high_port_counts_if_two_tasks_have_had_it),
		T(a_high_port_counts_if_the_image_or_the_label_names_it),
		T(a_new_member_on_the_host_does_not_await_the_port_of_another_slot),
		T(a_rollback_awaits_the_ports_of_its_own_spec),
		T(a_rollback_without_history_awaits_any_port),
#undef T
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
