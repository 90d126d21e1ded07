/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The dispatcher and the orchestrator together, when nodes fall silent. The heartbeat period is 5 s. */
#include "tests/support/presence_world.h"

static void add_mount(struct md_service_spec *s, int type, bool read_only)
{
	*LIST_ADD(&s->task.container->mounts) = (struct md_mount){
		.type = type, .source = xstrdup("/srv"), .target = xstrdup("/data"), .read_only = read_only
	};
}

static void writes(struct md_service_spec *s)
{
	publish(s);
	add_mount(s, MD_MOUNT_BIND, false);
}

static void reads(struct md_service_spec *s)
{
	add_mount(s, MD_MOUNT_BIND, true);
}

static void once(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.restart->condition = MD_RESTART_NONE;
}

static void job_once(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
	once(s);
}

static void remove_node(struct cluster *c, int k)
{
	struct store_tx *tx = store_tx_new(c->w.s, c->w.now);
	store_tx_delete(tx, STORE_NODE, c->id[k].s);
	assert_int_equal(world_commit(&c->w, tx), 0);
}

/* ---- three periods ---- */

static void tasks_are_replaced_after_three_periods(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, publish);
	c->link[1] = CUT;
	run(c, 2 * SEC);
	assert_int_equal(c->traffic[1], DP_DRAINING);
	run(c, 2 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_DISCONNECTED);
	assert_int_equal(c->traffic[1], DP_DRAINING); /* open connections stay */
	assert_replaced_after(c, "web", 11 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
	assert_int_equal(c->traffic[1], -1);
	assert_running(&c->w, "web", NULL, 2);
	assert_false(c->probed[1]);
}

/* The node's own proxy and tables still send clients to them. */
static void replaced_tasks_get_replies_while_their_machine_answers(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, publish);
	c->link[1] = NO_LEADER;
	assert_replaced_after(c, "web", 15 * SEC);
	run(c, 60 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
	assert_int_equal(c->traffic[1], DP_DRAINING);

	c->link[1] = CUT;
	run(c, 8 * SEC);
	assert_int_equal(c->traffic[1], -1);
	assert_false(c->probed[1]);
}

static void a_node_that_returns_in_time_finds_nothing_changed(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, publish);
	start(c, "db", 1, writes);
	uint64_t rev = task_of(&c->w, "db", 0)->meta.rev;
	for (int i = 0; i < 3; i++) {
		c->link[1] = CUT;
		run(c, 14 * SEC);
		c->link[1] = WORKS;
		run(c, SEC);
	}
	assert_int_equal(store_count(c->w.s, STORE_TASK), 3);
	assert_int_equal(task_of(&c->w, "db", 0)->meta.rev, rev);
	assert_int_equal(status(c, 1)->state, MD_NODE_READY);
	assert_int_equal(c->traffic[1], DP_SERVING);
	assert_false(c->probed[1]);
}

static void a_machine_that_answers_again_has_time_to_connect(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, NULL);
	c->link[1] = CUT;
	run(c, 14 * SEC);
	c->link[1] = NO_LEADER;
	assert_replaced_after(c, "web", 10 * SEC);
}

static void an_update_waits_for_the_silent_task_only(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, NULL);
	label(c, "web", MD_LABEL_REPLACE_AFTER, "5m");
	c->link[1] = CUT;
	run(c, 4 * SEC);
	world_update(&c->w, "web", image2);
	run(c, 200 * SEC);
	assert_running(&c->w, "web", "bb:2", 1);
	assert_running(&c->w, "web", "bb:1", 1);
	run(c, 110 * SEC);
	assert_running(&c->w, "web", "bb:2", 2);
	assert_int_equal(update_state(&c->w, "web"), MD_UPDATE_COMPLETED);
}

static void a_description_that_comes_during_a_step_is_stored(void **)
{
	struct cluster *c = cluster(2);
	run(c, TICK);
	struct store_tx *tx = store_tx_new(c->w.s, c->w.now);
	(void)disp_step(c->d, tx, leader_now(c));
	store_tx_free(tx);
	struct md_node_description is = world_node(&c->w, "n1")->description;
	is.leaving = true;
	disp_describe(c->d, c->id[1].s, &is);
	disp_settled(c->d, true);
	assert_true(disp_pending(c->d));
	pass(c);
	assert_true(world_node(&c->w, "n1")->description.leaving);
}

static void managers_that_have_booted_note_whom_they_have_not_heard(void **)
{
	for (int booted = 0; booted < 2; booted++) {
		struct cluster *c = cluster(3);
		WORLD_EDIT(&c->w, STORE_CLUSTER, store_cluster(c->w.s)->meta.id, struct md_cluster, x,
		           x->level = store_level_known);
		pass(c);
		WORLD_EDIT(&c->w, STORE_NODE, c->id[2].s, struct md_node, n, strs_add(&n->fence.volumes, "rows"));
		WORLD_EDIT(&c->w, STORE_NODE, c->id[0].s, struct md_node, n,
		           (str_set(&n->description.boot, "first"),
		            n->manager = n->manager ?: sch_new(&md_manager_status_schema)));
		c->link[2] = CUT;
		lead(c);
		struct md_node_description is = world_node(&c->w, "n0")->description;
		is.boot = booted ? (char[8]){ "second" } : (char[8]){ "first" };
		disp_describe(c->d, c->id[0].s, &is);
		run(c, TICK);
		lead(c);
		run(c, TICK);
		assert_int_equal(world_node(&c->w, "n2")->unheard, booted);
		connect_node(c, 2);
		run(c, TICK);
		assert_false(world_node(&c->w, "n2")->unheard);
		if (!booted)
			teardown(NULL);
	}
}

/* ---- sooner ---- */

static void the_last_task_without_data_is_replaced_sooner(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 1, reads);
	start(c, "db", 1, writes);
	c->link[1] = CUT;
	assert_replaced_after(c, "web", 7 * SEC);
	assert_running(&c->w, "web", NULL, 1);
	assert_replaced_after(c, "db", 7 * SEC);
}

static void a_task_that_others_reach_keeps_its_traffic_and_its_time(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, publish);
	c->link[1] = NO_LEADER;
	run(c, 5 * SEC);
	assert_int_equal(c->traffic[1], DP_SERVING);
	assert_replaced_after(c, "web", 10 * SEC);
}

static void the_word_of_one_node_among_several_is_not_enough(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 1, NULL);
	c->mute[2] = true;
	c->link[1] = CUT;
	assert_replaced_after(c, "web", 15 * SEC);
}

static void the_silence_of_a_machine_counts_from_its_last_answer(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 1, NULL);
	disp_disconnect(c->d, c->id[1].s, true, leader_now(c));
	c->link[1] = NO_LEADER;
	run(c, 6 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_READY);
	c->link[1] = CUT;
	assert_replaced_after(c, "web", 7 * SEC);
}

static void writes_in_pod(struct md_service_spec *s)
{
	in_pod(s);
	writes(s);
}

static void a_pod_waits_as_long_as_its_most_patient_service(void **)
{
	struct cluster *c = cluster(3);
	start(c, "proxy", 1, in_pod);
	start(c, "db", 1, writes_in_pod);
	label(c, "db", MD_LABEL_REPLACE_AFTER, "40s");
	c->link[1] = CUT;
	assert_replaced_after(c, "proxy", 40 * SEC);
	assert_running(&c->w, "proxy", NULL, 1);
	assert_running(&c->w, "db", NULL, 1);
	assert_int_equal(on_node(&c->w, "n1"), 0);
}

/* ---- the label ---- */

static void the_label_sets_the_time(void **)
{
	struct cluster *c = cluster(3);
	start(c, "soon", 2, reads);
	start(c, "late", 2, NULL);
	label(c, "soon", MD_LABEL_REPLACE_AFTER, "6s");
	label(c, "late", MD_LABEL_REPLACE_AFTER, "1m");
	disp_disconnect(c->d, c->id[1].s, true, leader_now(c));
	c->link[1] = NO_LEADER;
	assert_replaced_after(c, "soon", 6 * SEC);
	assert_running(&c->w, "soon", NULL, 2);
	/* An hour in which the leader does not run is no silence. */
	c->w.now += 3600 * SEC;
	c->stopped += 3600 * SEC;
	assert_replaced_after(c, "late", 53 * SEC);
}

static void never_lasts_until_the_node_is_drained(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 1, publish);
	label(c, "web", MD_LABEL_REPLACE_AFTER, "never");
	c->link[1] = NO_LEADER;
	run(c, 100 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
	assert_int_equal(c->traffic[1], DP_SERVING);
	c->link[1] = CUT;
	lead(c);
	run(c, 100 * SEC);
	assert_int_equal(tasks(c, "web"), 1);
	CLEAN_FREE char *why =
		md_replace_why(world_service(&c->w, "web"), task_of(&c->w, "web", 0), world_node(&c->w, "n1"), "n1");
	assert_string_equal(why, "node n1 is down: the task waits for it (mesh.replace.after=never); to replace it: "
	                         "meshctl node update --availability drain n1");
	set_available(c, 1, MD_AVAIL_DRAIN);
	run(c, SEC);
	assert_int_equal(on_node(&c->w, "n1"), 0);
	assert_running(&c->w, "web", NULL, 1);
}

static void a_node_that_leaves_is_not_waited_for(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 1, NULL);
	label(c, "web", MD_LABEL_REPLACE_AFTER, "never");
	disp_leave(c->d, c->id[1].s, leader_now(c));
	c->link[1] = CUT;
	run(c, TICK);
	assert_int_equal(tasks(c, "web"), 2);
}

static void is_global(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
}

static void a_global_task_is_kept_by_the_label(void **)
{
	struct cluster *c = cluster(3);
	start(c, "kept", 0, is_global);
	start(c, "plain", 0, is_global);
	label(c, "kept", MD_LABEL_REPLACE_AFTER, "never");
	run(c, SEC);
	c->link[1] = CUT;
	run(c, 20 * SEC);
	connect_node(c, 1);
	run(c, SEC);
	assert_int_equal(tasks(c, "kept"), 3);
	assert_int_equal(tasks(c, "plain"), 4);
}

/* ---- the leader suspects itself ---- */

static void a_leader_that_loses_most_nodes_waits_a_minute(void **)
{
	struct cluster *c = cluster(3);
	start(c, "web", 2, NULL);
	start(c, "soon", 1, NULL);
	label(c, "soon", MD_LABEL_REPLACE_AFTER, "2s");
	c->link[1] = c->link[2] = CUT;
	run(c, 55 * SEC);
	assert_int_equal(store_count(c->w.s, STORE_TASK), 3);
	assert_string_equal(status(c, 1)->message,
	                    "no heartbeat from most nodes; the leader suspects its own network, and waits up to 1m0s");
	assert_replaced_after(c, "web", 6500 * NS_PER_MS);
	assert_int_equal(on_node(&c->w, "n0"), 3);
}

/* The last heartbeats before a cut lie up to half a second apart. */
static void the_first_node_to_be_missed_waits_for_the_others(void **)
{
	struct cluster *c = cluster(3);
	start(c, "soon", 1, NULL);
	label(c, "soon", MD_LABEL_REPLACE_AFTER, "1s");
	c->link[1] = CUT;
	run(c, 500 * NS_PER_MS);
	c->link[2] = CUT;
	run(c, 10 * SEC);
	assert_int_equal(tasks(c, "soon"), 1);
}

static void a_late_heartbeat_of_another_node_only_delays_a_replacement(void **)
{
	struct cluster *c = cluster(3);
	start(c, "soon", 1, NULL);
	label(c, "soon", MD_LABEL_REPLACE_AFTER, "1s");
	c->link[1] = CUT;
	run(c, 500 * NS_PER_MS);
	c->link[2] = CUT;
	run(c, 1200 * NS_PER_MS);
	c->link[2] = WORKS;
	assert_replaced_after(c, "soon", TICK);
}

static void the_last_nodes_have_time_to_follow_the_first(void **)
{
	struct cluster *c = cluster(5);
	start(c, "web", 4, NULL);
	for (int k = 1; k < 5; k++)
		c->link[k] = CUT;
	run(c, 40 * SEC);
	connect_node(c, 1);
	connect_node(c, 2);
	run(c, 5 * SEC);
	assert_string_equal(status(c, 3)->message, "no heartbeat");
	connect_node(c, 3);
	assert_replaced_after(c, "web", 5 * SEC);
	assert_int_equal(tasks(c, "web"), 5);
}

static void half_of_the_nodes_are_not_most(void **)
{
	struct cluster *c = cluster(2);
	start(c, "web", 1, NULL);
	c->link[1] = CUT;
	assert_replaced_after(c, "web", 7 * SEC);
}

/* ---- the restart policy ---- */

static void a_task_without_restarts_goes_on_when_its_node_is_back(void **)
{
	struct cluster *c = cluster(3);
	start(c, "job", 1, job_once);
	start(c, "web", 1, once);
	c->link[1] = CUT;
	run(c, 100 * SEC);
	lead(c);
	run(c, 100 * SEC);
	connect_node(c, 1);
	run(c, SEC);
	assert_int_equal(store_count(c->w.s, STORE_TASK), 2);
	assert_int_equal(on_node(&c->w, "n1"), 2);
}

static void nor_is_it_repeated_when_its_node_is_removed(void **)
{
	struct cluster *c = cluster(3);
	start(c, "job", 1, job_once);
	start(c, "web", 1, once);
	c->link[1] = CUT;
	run(c, 20 * SEC);
	remove_node(c, 1);
	run(c, 10 * SEC);
	lead(c);
	run(c, 10 * SEC);
	assert_int_equal(store_count(c->w.s, STORE_TASK), 2);
	assert_int_equal(task_of(&c->w, "job", 0)->status.state, MD_TASK_ORPHANED);
	assert_int_equal(task_of(&c->w, "web", 0)->status.state, MD_TASK_ORPHANED);
	world_update(&c->w, "web", image2);
	run(c, SEC);
	assert_running(&c->w, "web", "bb:2", 1);
}

static void a_job_without_restarts_is_stopped_by_a_drain_or_its_label(void **)
{
	struct cluster *c = cluster(3);
	start(c, "labelled", 1, job_once);
	start(c, "drained", 1, job_once);
	label(c, "labelled", MD_LABEL_REPLACE_AFTER, "30s");
	c->link[1] = CUT;
	run(c, 31 * SEC);
	assert_int_equal(task_of(&c->w, "labelled", 0)->desired_state, MD_TASK_SHUTDOWN);
	connect_node(c, 1);
	set_available(c, 1, MD_AVAIL_DRAIN);
	run(c, 10 * SEC);
	assert_int_equal(task_of(&c->w, "drained", 0)->status.state, MD_TASK_SHUTDOWN);
	assert_int_equal(store_count(c->w.s, STORE_TASK), 2);
}

static void global_job_once(struct md_service_spec *s)
{
	is_global_job(s);
	once(s);
}

static void a_global_job_does_not_run_again_on_a_node_that_returns(void **)
{
	struct cluster *c = cluster(3);
	world_add_service(&c->w, "job", 0, global_job_once);
	run(c, SEC);
	c->link[1] = CUT;
	run(c, 20 * SEC);
	connect_node(c, 1);
	run(c, 10 * SEC);
	assert_int_equal(tasks(c, "job"), 3);
}

static void job_without_delay(struct md_service_spec *s)
{
	job_once(s);
	s->task.restart->condition = MD_RESTART_ON_FAILURE;
	s->task.restart->delay = (struct opt_i64){ true, 0 };
}

static const struct md_task *task_on(const struct cluster *c, int k)
{
	struct store_list l = store_tasks_of_node(c->w.s, c->id[k].s);
	assert_int_equal(l.n, 1);
	return l.v[0];
}

/* A job's task on n1 has succeeded while n1 was cut off. Its successor runs on n2. */
static struct cluster *late_success(void)
{
	struct cluster *c = cluster(3);
	start(c, "job", 1, job_without_delay);
	set_available(c, 0, MD_AVAIL_PAUSE);
	c->link[1] = CUT;
	run(c, 20 * SEC);
	WORLD_EDIT(&c->w, STORE_TASK, task_on(c, 1)->meta.id, struct md_task, t, t->status.state = MD_TASK_COMPLETE);
	connect_node(c, 1);
	run(c, SEC);
	assert_int_equal(task_on(c, 2)->status.state, MD_TASK_RUNNING);
	return c;
}

static void a_late_success_counts_when_its_successor_is_lost(void **)
{
	struct cluster *c = late_success();
	c->link[2] = CUT;
	run(c, 60 * SEC);
	assert_int_equal(tasks(c, "job"), 2);
}

static void a_late_success_counts_when_its_successor_fails_also_without_a_history(void **)
{
	struct cluster *c = late_success();
	WORLD_EDIT(&c->w, STORE_CLUSTER, store_cluster(c->w.s)->meta.id, struct md_cluster, e,
	           e->spec.orchestration.task_history = ((struct opt_i64){ true, 0 }));
	WORLD_EDIT(&c->w, STORE_TASK, task_on(c, 2)->meta.id, struct md_task, t, t->status.state = MD_TASK_FAILED);
	run(c, 10 * SEC);
	lead(c);
	run(c, 60 * SEC);
	assert_int_equal(task_on(c, 1)->status.state, MD_TASK_COMPLETE);
	assert_int_equal(task_on(c, 2)->status.state, MD_TASK_FAILED);
}

static void one_attempt(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.restart->max_attempts = (struct opt_u64){ true, 1 };
}

static void a_replacement_is_an_attempt(void **)
{
	struct cluster *c = cluster(5);
	start(c, "web", 1, one_attempt);
	c->link[1] = CUT;
	run(c, 20 * SEC);
	assert_int_equal(tasks(c, "web"), 2);
	c->link[number_of(c, task_of(&c->w, "web", 1)->node.s)] = CUT;
	run(c, 100 * SEC);
	assert_int_equal(tasks(c, "web"), 2);
}

static void the_message_of_a_silent_node_follows_the_doubt(void **)
{
	struct cluster *c = cluster(5);
	for (int k = 1; k < 5; k++)
		c->link[k] = CUT;
	run(c, 40 * SEC);
	assert_int_equal(status(c, 3)->cause, CAUSE_NO_HEARTBEAT);

	connect_node(c, 1);
	connect_node(c, 2);
	run(c, 5 * SEC);
	assert_string_equal(status(c, 3)->message, "no heartbeat");
}

/* ---- nodes that are too old ---- */

static void be_refused(struct cluster *c, int k, int seconds)
{
	for (int i = 0; i < seconds; i++) {
		disp_refuse(c->d, c->id[k].s, leader_now(c));
		run(c, SEC);
	}
}

/* The task of web is on n1, which has no session with a new leader. */
static struct cluster *without_session(unsigned stored_level)
{
	struct cluster *c = cluster(3);
	start(c, "web", 1, publish);
	WORLD_EDIT(&c->w, STORE_NODE, c->id[1].s, struct md_node, n, n->description.level = stored_level);
	c->link[1] = NO_LEADER;
	lead(c);
	return c;
}

static void assert_awaits_upgrade(const struct cluster *c)
{
	assert_int_equal(status(c, 1)->state, MD_NODE_DISCONNECTED);
	assert_non_null(strstr(status(c, 1)->message, "upgrade that node to 0.5.0 first"));
	assert_int_equal(status(c, 1)->cause, CAUSE_TOO_OLD);
	assert_int_equal(tasks(c, "web"), 1);
	assert_int_equal(c->traffic[1], DP_SERVING);
}

static void a_refused_node_keeps_its_tasks_until_it_is_upgraded(void **)
{
	struct cluster *c = without_session(store_level_known);
	be_refused(c, 1, 1);
	assert_awaits_upgrade(c);
	be_refused(c, 1, 120);
	assert_awaits_upgrade(c);

	connect_node(c, 1);
	run(c, SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_READY);
	assert_string_equal(status(c, 1)->message ?: "", "");
	assert_int_equal(tasks(c, "web"), 1);
}

static void a_refused_node_is_lost_when_its_calls_end(void **)
{
	struct cluster *c = without_session(STORE_LEVEL_OLDEST - 1);
	be_refused(c, 1, 30);
	c->link[1] = CUT;
	run(c, 20 * SEC);
	assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
	assert_int_equal(tasks(c, "web"), 2);
}

static void a_refused_node_can_be_drained(void **)
{
	struct cluster *c = without_session(STORE_LEVEL_OLDEST - 1);
	be_refused(c, 1, 30);
	set_available(c, 1, MD_AVAIL_DRAIN);
	be_refused(c, 1, 2);
	assert_int_equal(status(c, 1)->state, MD_NODE_DOWN);
	assert_int_equal(tasks(c, "web"), 2);
}

static void an_old_node_without_a_handshake_keeps_its_tasks_while_it_answers_probes(void **)
{
	struct cluster *c = without_session(STORE_LEVEL_OLDEST - 1);
	run(c, 120 * SEC);
	assert_awaits_upgrade(c);
}

static void refused_nodes_raise_no_doubt(void **)
{
	struct cluster *c = cluster(3);
	c->link[1] = c->link[2] = NO_LEADER;
	lead(c);
	disp_refuse(c->d, c->id[2].s, leader_now(c));
	be_refused(c, 1, 5);
	assert_false(disp_doubts(c->d));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_teardown(f, teardown)
		T(tasks_are_replaced_after_three_periods),
		T(a_refused_node_keeps_its_tasks_until_it_is_upgraded),
		T(a_refused_node_is_lost_when_its_calls_end),
		T(a_refused_node_can_be_drained),
		T(an_old_node_without_a_handshake_keeps_its_tasks_while_it_answers_probes),
		T(refused_nodes_raise_no_doubt),
		T(the_message_of_a_silent_node_follows_the_doubt),
		T(replaced_tasks_get_replies_while_their_machine_answers),
		T(a_node_that_returns_in_time_finds_nothing_changed),
		T(a_machine_that_answers_again_has_time_to_connect),
		T(an_update_waits_for_the_silent_task_only),
		T(a_description_that_comes_during_a_step_is_stored),
		T(the_last_task_without_data_is_replaced_sooner),
		T(a_task_that_others_reach_keeps_its_traffic_and_its_time),
		T(the_word_of_one_node_among_several_is_not_enough),
		T(the_silence_of_a_machine_counts_from_its_last_answer),
		T(a_pod_waits_as_long_as_its_most_patient_service),
		T(the_label_sets_the_time),
		T(never_lasts_until_the_node_is_drained),
		T(a_node_that_leaves_is_not_waited_for),
		T(a_global_task_is_kept_by_the_label),
		T(a_leader_that_loses_most_nodes_waits_a_minute),
		T(the_first_node_to_be_missed_waits_for_the_others),
		T(a_late_heartbeat_of_another_node_only_delays_a_replacement),
		T(the_last_nodes_have_time_to_follow_the_first),
		T(half_of_the_nodes_are_not_most),
		T(a_task_without_restarts_goes_on_when_its_node_is_back),
		T(nor_is_it_repeated_when_its_node_is_removed),
		T(a_job_without_restarts_is_stopped_by_a_drain_or_its_label),
		T(a_global_job_does_not_run_again_on_a_node_that_returns),
		T(a_late_success_counts_when_its_successor_is_lost),
		T(a_late_success_counts_when_its_successor_fails_also_without_a_history),
		T(a_replacement_is_an_attempt),
		T(managers_that_have_booted_note_whom_they_have_not_heard),
#undef T
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
