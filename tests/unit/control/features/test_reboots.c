/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader reboots machines one at a time. n0 is the only manager, unless a test makes more. */
#include "control/features/reboots/findings.h"
#include "control/features/reboots/node/libraries.h"
#include "control/features/reboots/steps.h"
#include "control/features/reboots/window.h"
#include "control/model/labels/cron.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/backup.h"
#include "tests/support/turn_world.h"

static struct wire_reboot says; /* what nodes answer */
static bool window;
static int64_t opened_at;
static struct str_list busy;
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
	opened_at = 0;
	ordered[0] = 0;
	three_nodes(w);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		EDIT_NODE(w, names[i], str_set(&n->description.boot, "first"));
	manages(w, "n0");
}

/* Some passes of the leader, in which each call is answered. */
static void lead(struct world *w)
{
	struct reboot_input input = { .window_open = window, .opened_at = opened_at, .busy = busy, .answer = says };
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

static void one_goes_at_a_time_and_replicas_return(void **)
{
	static const char *const order[] = { "n1", "n2", "n0" };
	struct world w;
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

/* A service that a user has put to sleep during its update stays so until its next wake. */
static void an_update_without_tasks_is_not_waited_for(void **)
{
	struct world w;
	begin(&w);
	world_add_service(&w, "db", 1, on_n1);
	world_run(&w);
	world_update(&w, "db", image2);
	world_settle(&w);
	CLEAN_FREE char *awake = reboot_obstacle(w.s, world_node(&w, "n1"), w.now);
	assert_string_equal(awake, "the update of service db");

	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "db")->meta.id, struct md_service, v,
	           v->spec.mode.replicated->replicas.v = 0);
	CLEAN_FREE char *asleep = reboot_obstacle(w.s, world_node(&w, "n1"), w.now);
	assert_null(asleep);
	world_close(&w);
}

static void it_says_what_it_waits_for(void **)
{
	struct world w;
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

static void a_machine_that_does_not_return_stops_all(void **)
{
	struct world w;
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

static void what_could_not_come_back_is_refused(void **)
{
	struct world w;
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
	says.refusal = (char[]){ "no systemd" };
	assert_int_equal(request(&w, "n1", false), 0);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_FAILED, "no systemd");
	world_close(&w);
}

static void only_what_requires_it_reboots_and_only_in_the_window(void **)
{
	struct world w;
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

static void windows(void **)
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
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (reboot_window_parse(table[i].text, &w, NULL) ||
		    reboot_window_open(&w, table[i].day * 86400 + table[i].minute * 60) != table[i].open)
			fail_msg("row %zu", i);
	assert_int_equal(reboot_window_parse("sat 23:00-01:00", &w, NULL), 0);
	assert_int_equal(reboot_window_age(&w, SUN * 86400 + 5), 3605);
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		if (reboot_window_parse(wrong[i], &w, NULL) != MESH_E_INVALID)
			fail_msg("accepted: %s", wrong[i]);
}

static void begin_with_members(struct world *w)
{
	begin(w);
	program = (struct program){ 0 };
	world_add_service(w, "db", 3, database);
}

static void it_waits_for_members_and_their_readiness(void **)
{
	struct world w;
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

static void the_node_of_a_primary_goes_last(void **)
{
	struct world w;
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

/* ---- the window's findings, and the work that needs a machine ---- */

#define EDIT_CLUSTER(w, change)                                                                                        \
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster((w)->s)->meta.id, struct md_cluster, c, change)
#define MINUTE_NS (60 * NS_PER_SEC)
#define DAY_NS (86400 * NS_PER_SEC)

static void begin_with_window(struct world *w)
{
	begin(w);
	EDIT_CLUSTER(w, smap_set(&c->spec.labels, MD_LABEL_REBOOT_WINDOW, "02:00-05:00"));
}

static void opens(struct world *w)
{
	w->now += NS_PER_SEC;
	window = true;
	opened_at = w->now;
}

/* The cluster has one warning, which has this part. NULL: it has none. */
static void assert_warns(const struct world *w, const char *part)
{
	CLEAN_FINDINGS struct findings all = { 0 };
	reboots_assess(w->s, w->now, &all);

	size_t warnings = 0;
	LIST_EACH(&all, const struct finding, f) {
		if (f->severity < FINDING_WARNING)
			continue;
		if (!part || !strstr(f->text, part))
			fail_msg("it warns: %s", f->text);
		warnings++;
	}
	assert_int_equal(warnings, part ? 1 : 0);
}

static void reboots(struct world *w, const char *name)
{
	assert_reboot(w, name, MD_REBOOT_REBOOTING, "");
	goes_off(w, name);
	EDIT_NODE(w, name, n->description.reboot_required = false);
	boots(w, name);
	world_run(w);
	lead(w);
	assert_reboot(w, name, MD_REBOOT_DONE, "");
}

static void a_blocked_machine_lets_others_go_and_keeps_its_reason(void **)
{
	struct world w;
	begin_with_window(&w);
	world_add_service(&w, "migrate", 1, job_on_n1);
	world_run(&w);
	EDIT_NODE(&w, "n1", n->description.reboot_required = true);
	opens(&w);
	lead(&w);
	EDIT_NODE(&w, "n2", n->description.reboot_required = true);
	lead(&w);
	assert_warns(&w, NULL);
	reboots(&w, "n2");

	window = false;
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_CANCELLED, "job migrate");
	assert_warns(&w, "job migrate");

	opens(&w);
	lead(&w);
	assert_warns(&w, "job migrate");
	world_status(&w, task_of(&w, "migrate", 0)->meta.id, MD_TASK_COMPLETE, MD_TRAFFIC_NONE);
	lead(&w);
	reboots(&w, "n1");
	EDIT_NODE(&w, "n1", n->description.reboot_required = true);
	assert_warns(&w, NULL);
	world_close(&w);
}

static void a_reboot_by_hand_ends_the_warning_for_good(void **)
{
	struct world w;
	begin_with_window(&w);
	says.busy = (char[]){ "a restore" };
	EDIT_NODE(&w, "n1", n->description.reboot_required = true);
	opens(&w);
	lead(&w);
	window = false;
	lead(&w);
	assert_warns(&w, "waiting for a restore");

	EDIT_NODE(&w, "n1", n->description.reboot_required = false);
	lead(&w);
	EDIT_NODE(&w, "n1", n->description.reboot_required = true);
	assert_warns(&w, NULL);
	world_close(&w);
}

static void a_busy_machine_lets_others_go(void **)
{
	struct world w;
	begin(&w);
	request_all(&w);
	strs_add(&busy, world_node(&w, "n1")->meta.id);
	lead(&w);
	strs_clear(&busy);
	assert_string_equal(ordered, "n2");
	world_close(&w);
}

static void a_window_that_cannot_work_says_so_and_takes_the_rest(void **)
{
	struct world w;
	begin_with_window(&w);
	assert_warns(&w, NULL);
	EDIT_NODE(&w, "n2", n->description.no_unit = true);
	assert_warns(&w, "never reboot n2: its meshd is no unit");
	EDIT_NODE(&w, "n2", n->description.no_unit = false);
	manages(&w, "n1");
	assert_warns(&w, "never reboot n0, n1: the other manager");
	EDIT_CLUSTER(&w, c->spec.encryption.autolock = true);
	assert_warns(&w, "never reboot n0, n1: the managers are locked");

	EDIT_NODE(&w, "n1", n->description.reboot_required = true);
	opens(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_FAILED, "unlock");
	EDIT_NODE(&w, "n2", n->description.reboot_required = true);
	lead(&w);
	reboots(&w, "n2");
	assert_warns(&w, "never reboot n0, n1");

	EDIT_CLUSTER(&w, c->spec.encryption.autolock = false);
	manages(&w, "n2");
	assert_warns(&w, "the last window has not rebooted it");
	opens(&w);
	lead(&w);
	reboots(&w, "n1");
	assert_warns(&w, NULL);
	world_close(&w);
}

static void a_window_renews_libraries_once(void **)
{
	struct world w;
	begin(&w);
	EDIT_NODE(&w, "n1",
	          (strs_add(&n->description.replaced, "libssl.so.3 in haproxy"), n->description.replaced_at = w.now));
	assert_warns(&w, NULL);
	w.now += 4 * DAY_NS;
	assert_warns(&w, "libssl.so.3 in haproxy");
	EDIT_CLUSTER(&w, smap_set(&c->spec.labels, MD_LABEL_REBOOT_WINDOW, "sun 02:00-05:00"));
	assert_warns(&w, NULL);

	opens(&w);
	lead(&w);
	reboots(&w, "n1");
	w.now += 5 * DAY_NS;
	assert_warns(&w, "libssl.so.3 in haproxy");
	opens(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_REBOOTING, "");
	world_close(&w);
}

static void only_the_code_of_deleted_libraries_counts(void **)
{
	static const char maps[] = "55d0-55d1 r-xp 00001000 08:01 11   /usr/sbin/haproxy (deleted)\n"
				   "7f00-7f01 r--p 00000000 08:01 12   /old/libssl.so.3 (deleted)\n"
				   "7f01-7f02 r-xp 00001000 08:01 12   /old/libssl.so.3 (deleted)\n"
				   "7f02-7f03 r-xp 00002000 08:01 12   /old/libssl.so.3 (deleted)\n"
				   "7f03-7f04 r-xp 00001000 08:01 13   /old/libc.so.6\n"
				   "7f04-7f05 r--p 00000000 08:01 14   /etc/ld.so.cache (deleted)\n"
				   "7f05-7f06 r-xp 00000000 00:01 15   /memfd:jit.so (deleted)\n"
				   "7f06-7f07 r-xp 00000000 00:00 0\n"
				   "7f07-7f08 r-xp 00001000 08:01 16   /old/my modules/legacy.so (deleted)\n";
	struct libraries found = { 0 };

	libraries_parse(maps, "haproxy", &found);
	assert_int_equal(found.names.n, 2);
	assert_string_equal(found.names.v[0], "libssl.so.3 in haproxy");
	assert_string_equal(found.names.v[1], "legacy.so in haproxy");
	strs_clear(&found.names);
}

#define SHOP "shop000000000000000000000"

static void in_shop(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup(SHOP);
}

static void db_on_n1(struct md_service_spec *s)
{
	on_n1(s);
	in_shop(s);
}

static void job_on_n0(struct md_service_spec *s)
{
	in_shop(s);
	s->task.placement = sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n0");
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

static void hourly_job_on_n0(struct md_service_spec *s)
{
	job_on_n0(s);
	smap_set(&s->labels, MD_LABEL_CRON, "0 * * * *");
}

static void add_shop(struct world *w)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_network *net = store_tx_create(tx, STORE_NETWORK, SHOP);
	net->spec.name = xstrdup("shop");
	net->spec.driver.name = xstrdup("overlay");
	assert_int_equal(world_commit(w, tx), 0);

	world_add_service(w, "db", 1, db_on_n1);
	world_add_service(w, "web", 3, in_shop);
	world_run(w);
}

static void a_job_holds_the_machine_of_a_service_without_substitute(void **)
{
	struct world w;
	begin(&w);
	add_shop(&w);
	world_add_service(&w, "invoices", 1, job_on_n0);
	world_run(&w);

	request_all(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_WAITING, "job invoices, which may need service db");
	reboots(&w, "n2");

	world_status(&w, task_of(&w, "invoices", 0)->meta.id, MD_TASK_COMPLETE, MD_TRAFFIC_NONE);
	lead(&w);
	assert_string_equal(ordered, "n1");
	world_close(&w);
}

static void a_job_that_is_due_during_a_reboot_runs_before_the_next(void **)
{
	struct world w;
	begin_with_window(&w);
	add_shop(&w);
	world_add_service(&w, "invoices", 1, hourly_job_on_n0);
	world_run(&w);
	world_run_for(&w, world_service(&w, "invoices")->job_status->next_execution - MINUTE_NS - w.now);

	assert_int_equal(request(&w, "n1", false) | request(&w, "n0", false), 0);
	lead(&w);
	goes_off(&w, "n1");
	world_run_for(&w, 2 * MINUTE_NS);
	assert_null(task_of(&w, "invoices", 0));

	boots(&w, "n1");
	world_run(&w);
	lead(&w);
	assert_reboot(&w, "n1", MD_REBOOT_DONE, "");
	assert_reboot(&w, "n0", MD_REBOOT_WAITING, "job invoices");
	world_run_for(&w, 5 * NS_PER_SEC);
	assert_running(&w, "invoices", NULL, 1);
	assert_int_equal(world_service(&w, "invoices")->job_status->missed, 0);
	world_close(&w);
}

static void a_backup_holds_every_machine(void **)
{
	struct world w;
	begin_with_window(&w);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_backup *backup = store_tx_create(tx, STORE_BACKUP, MD_BACKUP_ID);
	backup->status.started_at = w.now;
	backup->status.next_at = w.now + DAY_NS;
	assert_int_equal(world_commit(&w, tx), 0);

	assert_int_equal(request(&w, "n2", false), 0);
	lead(&w);
	assert_reboot(&w, "n2", MD_REBOOT_WAITING, "the backup");
	WORLD_EDIT(&w, STORE_BACKUP, MD_BACKUP_ID, struct md_backup, b, b->status.started_at = 0);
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
		cmocka_unit_test(an_update_without_tasks_is_not_waited_for),
		cmocka_unit_test(a_machine_that_does_not_return_stops_all),
		cmocka_unit_test(what_could_not_come_back_is_refused),
		cmocka_unit_test(only_what_requires_it_reboots_and_only_in_the_window),
		cmocka_unit_test(windows),
		cmocka_unit_test(a_blocked_machine_lets_others_go_and_keeps_its_reason),
		cmocka_unit_test(a_reboot_by_hand_ends_the_warning_for_good),
		cmocka_unit_test(a_busy_machine_lets_others_go),
		cmocka_unit_test(a_window_that_cannot_work_says_so_and_takes_the_rest),
		cmocka_unit_test(a_window_renews_libraries_once),
		cmocka_unit_test(only_the_code_of_deleted_libraries_counts),
		cmocka_unit_test(a_job_holds_the_machine_of_a_service_without_substitute),
		cmocka_unit_test(a_job_that_is_due_during_a_reboot_runs_before_the_next),
		cmocka_unit_test(a_backup_holds_every_machine),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
