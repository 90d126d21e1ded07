/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader reboots machines one at a time. n0 is the only manager, unless a test makes more. */
#include "control/features/reboots/steps.h"
#include "control/features/reboots/window.h"
#include "control/model/objects/levels.h"
#include "tests/support/turn_world.h"

static struct wire_reboot says; /* what nodes answer */
static bool window;
static char ordered[16]; /* the node that has got the order last */

static void manages(struct world *w, const char *name)
{
	EDIT_NODE(w, name,
	          (n->spec.role = MD_ROLE_MANAGER, n->manager = n->manager ?: sch_new(&md_manager_status_schema),
	           n->manager->reachability = MD_REACH_REACHABLE));
}

static void begin(struct world *w)
{
	static const char *const names[] = { "n0", "n1", "n2" };
	says = (struct wire_reboot){ .required = true };
	window = false;
	ordered[0] = 0;
	three_nodes(w);
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, c->level = MD_REBOOT_LEVEL);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		EDIT_NODE(w, names[i],
		          (n->description.level = MD_REBOOT_LEVEL, str_set(&n->description.boot, "first")));
	manages(w, "n0");
}

/* Some passes of the leader, in which each call is answered. */
static void lead(struct world *w)
{
	struct reboot_input input = { .window_open = window, .answer = says };
	node_id asked;
	for (int i = 0; i < 8; i++) {
		struct store_tx *tx = store_tx_new(w->s, w->now);
		struct reboot_call c = reboots_step(w->b, tx, &input);
		if (c.asks && c.boot)
			snprintf(ordered, sizeof(ordered), "%s", md_node_name(c.node));
		if (c.asks)
			mesh_id_set(asked.s, c.node->meta.id);
		input.node = c.asks ? asked.s : NULL;
		assert_int_equal(world_commit(w, tx), 0);
		world_settle(w);
	}
}

static int request(struct world *w, const char *name, bool if_required)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	int rc = reboot_request(tx, world_node(w, name), if_required, NULL);
	assert_int_equal(world_commit(w, tx), 0);
	return rc;
}

static void request_all(struct world *w)
{
	assert_int_equal(request(w, "n0", false) | request(w, "n1", false) | request(w, "n2", false), 0);
}

static void goes_off(struct world *w, const char *name)
{
	EDIT_NODE(w, name, n->description.leaving = true);
	world_run(w);
	EDIT_NODE(w, name, n->status.state = MD_NODE_DOWN);
	world_run(w);
}

static void boots(struct world *w, const char *name)
{
	EDIT_NODE(w, name,
	          (n->description.leaving = false, n->status.state = MD_NODE_READY,
	           str_set(&n->description.boot, "second")));
	world_settle(w);
}

static void assert_reboot(const struct world *w, const char *name, int state, const char *part)
{
	const struct md_reboot *r = world_node(w, name)->reboot;
	if (!r || r->state != state || !strstr(r->message ?: "", part))
		fail_msg("%s is %s: %s", name, r ? md_reboot_state_names.names[r->state] : "not asked",
		         r ? r->message ?: "" : "");
}

static void one_goes_at_a_time_and_replicas_return(void **state)
{
	static const char *const order[] = { "n1", "n2", "n0" };
	struct world w;
	(void)state;
	begin(&w);
	world_add_service(&w, "web", 6, publish);
	world_run(&w);
	request_all(&w);
	for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
		lead(&w);
		assert_string_equal(ordered, order[i]);
		goes_off(&w, order[i]);
		assert_running(&w, "web", NULL, 6);
		world_new_leader(&w);
		boots(&w, order[i]);
		lead(&w);
		assert_reboot(&w, order[i], MD_REBOOT_RECOVERING, "the tasks of service web to return");
		assert_string_equal(ordered, order[i]);
		do {
			world_settle(&w);
			assert_true(world_running(&w, "web", NULL) >= 6);
		} while (world_obey(&w));
		assert_true(on_node(&w, "n0") == 2 && on_node(&w, "n1") == 2 && on_node(&w, "n2") == 2);
	}
	lead(&w);
	assert_reboot(&w, "n0", MD_REBOOT_DONE, "");
	world_close(&w);
}

static void on_n1(struct md_service_spec *s)
{
	s->task.placement = sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n1");
}

static void job_on_n1(struct md_service_spec *s)
{
	on_n1(s);
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

static void it_says_what_it_waits_for(void **state)
{
	struct world w;
	(void)state;
	begin(&w);
	world_add_service(&w, "migrate", 1, job_on_n1);
	world_add_service(&w, "db", 1, on_n1);
	world_run(&w);
	EDIT_NODE(&w, "n2", n->status.state = MD_NODE_DOWN);
	assert_int_equal(request(&w, "n1", false), 0);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "node n2, which is down");
	EDIT_NODE(&w, "n2", n->spec.availability = MD_AVAIL_DRAIN);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "job migrate");
	world_status(&w, task_of(&w, "migrate", 0)->meta.id, MD_TASK_COMPLETE, MD_TRAFFIC_NONE);
	world_update(&w, "db", image2);
	world_settle(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "the update of service db");
	world_status(&w, newest(&w, "db")->meta.id, MD_TASK_REJECTED, MD_TRAFFIC_NONE);
	world_settle(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "the paused update of service db");
	world_update(&w, "db", image3);
	world_run_for(&w, 60 * NS_PER_SEC);
	says.busy = (char[]){ "a backup" };
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "a backup");
	assert_string_equal(ordered, "");

	says.busy = NULL;
	lead(&w);
	goes_off(&w, "n1");
	boots(&w, "n1");
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_RECOVERING, "service db, which has 0 of 1 tasks up");
	world_run(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_DONE, "");
	world_close(&w);
}

static void a_machine_that_does_not_return_stops_all(void **state)
{
	struct world w;
	(void)state;
	begin(&w);
	request_all(&w);
	lead(&w);
	goes_off(&w, "n1");
	w.now += REBOOT_LIMIT_NS;
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_REBOOTING, "");
	w.now += NS_PER_SEC;
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_FAILED, "has not come back");
	assert_reboot(&w, "n2", MD_REBOOT_CANCELLED, "n1 has failed");

	boots(&w, "n1");
	window = true;
	EDIT_NODE(&w, "n2", n->description.reboot_required = true);
	lead(&w);
	assert_string_equal(ordered, "n1");
	world_close(&w);
}

static void what_could_not_come_back_is_refused(void **state)
{
	struct world w;
	(void)state;
	begin(&w);
	manages(&w, "n1");
	assert_int_equal(request(&w, "n1", false), MESH_E_CONFLICT);
	manages(&w, "n2");
	assert_int_equal(request(&w, "n1", false), 0);
	EDIT_NODE(&w, "n2", n->manager->reachability = MD_REACH_UNREACHABLE);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "node n2, which does not vote");

	manages(&w, "n2");
	WORLD_EDIT(&w, STORE_CLUSTER, store_cluster(w.s)->meta.id, struct md_cluster, c,
	           c->spec.encryption.autolock = true);
	assert_int_equal(request(&w, "n0", false), MESH_E_CONFLICT);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_FAILED, "unlock");
	assert_string_equal(ordered, "");
	world_close(&w);

	begin(&w);
	EDIT_NODE(&w, "n2", n->description.level = MD_REBOOT_LEVEL - 1);
	assert_int_equal(request(&w, "n2", true), MESH_E_CONFLICT);
	says.refusal = (char[]){ "no systemd" };
	assert_int_equal(request(&w, "n1", false), 0);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_FAILED, "no systemd");
	world_close(&w);
}

static void only_what_requires_it_reboots_and_only_in_the_window(void **state)
{
	struct world w;
	(void)state;
	begin(&w);
	says.required = false;
	assert_int_equal(request(&w, "n0", true), 0);
	EDIT_NODE(&w, "n1", n->description.reboot_required = true);
	EDIT_NODE(&w, "n2", n->description.reboot_required = true);
	lead(&w);
	assert_reboot(&w, "n0", MD_REBOOT_SKIPPED, "");
	assert_string_equal(ordered, "");

	says.required = window = true;
	lead(&w);
	assert_string_equal(ordered, "n1");
	window = false;
	goes_off(&w, "n1");
	boots(&w, "n1");
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_DONE, "");
	assert_reboot(&w, "n2", MD_REBOOT_CANCELLED, "window");
	world_close(&w);
}

static void windows(void **state)
{
	enum { MON = 4, SAT = 9, SUN }; /* days of January 1970, from 0 */
	static const struct {
		const char *text;
		int day, minute;
		bool open;
	} table[] = {
		{ "02:00-05:00", MON, 120, true },
		{ "02:00-05:00", MON, 119, false },
		{ "2:00-5:00", MON, 300, false },
		{ "sat,Sun 02:00-05:00 Europe/Berlin", SUN, 299, true },
		{ "sat,sun 02:00-05:00", MON, 200, false },
		{ "sat 23:00-01:00", SUN, 30, true },
		{ "sat 23:00-01:00", SAT, 30, false },
		{ " fri-mon 00:00-24:00 ", MON, 1439, true },
		{ "fri-mon 00:00-24:00", MON + 1, 0, false },
	};
	static const char *const wrong[] = { "",
		                             "sat",
		                             "saturday 02:00-03:00",
		                             "02:00",
		                             "02:00-02:00",
		                             "02:60-03:00",
		                             "25:00-03:00",
		                             "24:00-03:00",
		                             "2-3",
		                             "02:00-03:00x",
		                             "02:00-03:00 UTC more",
		                             "sat, 02:00-03:00" };
	struct reboot_window w;
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (reboot_window_parse(table[i].text, &w, NULL) ||
		    reboot_window_open(&w, table[i].day * 86400 + table[i].minute * 60) != table[i].open)
			fail_msg("row %zu", i);
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		if (reboot_window_parse(wrong[i], &w, NULL) != MESH_E_INVALID)
			fail_msg("accepted: %s", wrong[i]);
}

static void begin_with_members(struct world *w)
{
	begin(w);
	program = (struct program){ 0 };
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, c->level = MD_MEMBERS_LEVEL);
	for (int i = 0; i < 3; i++) {
		CLEAN_FREE char *name = xasprintf("n%d", i);
		EDIT_NODE(w, name, n->description.level = MD_MEMBERS_LEVEL);
	}
	world_add_service(w, "db", 3, database);
}

static void it_waits_for_members_and_their_readiness(void **state)
{
	struct world w;
	(void)state;
	begin_with_members(&w);
	program.sick_slot = 3;
	warm_up(&w);
	assert_int_equal(request(&w, "n1", false), 0);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "member db.3 to be healthy");

	program.sick_slot = 0;
	warm_up(&w);
	lead(&w);
	goes_off(&w, "n1");
	boots(&w, "n1");
	world_run(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_RECOVERING, "2 of 3 tasks ready");

	warm_up(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_DONE, "");
	world_close(&w);
}

static void the_node_of_a_primary_goes_last(void **state)
{
	struct world w;
	(void)state;
	begin_with_members(&w);
	warm_up(&w);
	program.elects = true;
	mesh_id_set(program.primary.s, task_of(&w, "db", 1)->meta.id);
	warm_up(&w);

	request_all(&w);
	lead(&w);
	assert_string_equal(ordered, "n2");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_waits_for_members_and_their_readiness),
		cmocka_unit_test(the_node_of_a_primary_goes_last),
		cmocka_unit_test(one_goes_at_a_time_and_replicas_return),
		cmocka_unit_test(it_says_what_it_waits_for),
		cmocka_unit_test(a_machine_that_does_not_return_stops_all),
		cmocka_unit_test(what_could_not_come_back_is_refused),
		cmocka_unit_test(only_what_requires_it_reboots_and_only_in_the_window),
		cmocka_unit_test(windows),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
