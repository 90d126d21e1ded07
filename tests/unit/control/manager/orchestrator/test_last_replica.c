/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The last replica of a service on a node that it has to leave. */
#include "control/manager/orchestrator/services/last_replica.h"
#include "control/model/labels/pod.h"
#include "control/model/volumes/volumes.h"
#include "tests/support/orch_services.h"

#define EDIT_NODE(w, name, change) WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, change)

typedef void setter(struct md_service_spec *);

static void begin(struct world *w, uint64_t replicas, setter *set)
{
	world_open(w, 1);
	world_add_service(w, "a", replicas, set);
	world_run(w);
}

static void drain(struct world *w)
{
	EDIT_NODE(w, "n0", n->spec.availability = MD_AVAIL_DRAIN);
}

static void shut_down(struct world *w)
{
	EDIT_NODE(w, "n0", n->description.leaving = true);
}

static void move(struct world *w)
{
	EDIT_NODE(w, "n0", n->spec.availability = MD_AVAIL_PAUSE);
	WORLD_EDIT(w, STORE_TASK, task_of(w, "a", 0)->meta.id, struct md_task, t, t->replacement = MD_REPLACEMENT_MOVE);
}

struct extremes {
	size_t least_up, most_started;
};

/* Lets the nodes obey until nothing changes, and counts the tasks of "a" after each step of the leader. */
static struct extremes watch(struct world *w)
{
	struct extremes seen = { SIZE_MAX, 0 };
	do {
		world_settle(w);
		size_t up = 0, started = 0;
		for (size_t i = 0; task_of(w, "a", i); i++) {
			const struct md_task *t = task_of(w, "a", i);
			up += task_up(t);
			started += !md_task_ended(t) && t->desired_state >= MD_TASK_RUNNING;
		}
		seen.least_up = MIN(seen.least_up, up);
		seen.most_started = MAX(seen.most_started, started);
	} while (world_obey(w));
	return seen;
}

static void add_path(struct md_service_spec *s, const char *path)
{
	*LIST_ADD(&s->task.container->mounts) =
		(struct md_mount){ .type = MD_MOUNT_BIND, .source = xstrdup(path), .target = xstrdup(path) };
}

static void may_write(struct md_service_spec *s)
{
	add_path(s, "/srv/code");
	smap_set(&s->labels, "mesh.volumes", "shared");
}

static void publish_with_socket_and_logs(struct md_service_spec *s)
{
	publish(s);
	add_path(s, "/var/run/docker.sock");
	add_path(s, "/var/log/app");
}

static void a_drain_leaves_one_replica_up(void **)
{
	static const struct {
		uint64_t replicas;
		setter *set;
	} table[] = {
		{ 1, publish }, { 1, start_first }, { 1, publish_with_socket_and_logs }, { 3, publish }, { 3, NULL }
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct world w;
		begin(&w, table[i].replicas, table[i].set);
		world_add_node(&w, "n1");
		drain(&w);
		assert_true(watch(&w).least_up >= 1);
		assert_int_equal(on_node(&w, "n1"), table[i].replicas);
		assert_int_equal(on_node(&w, "n0"), 0);
		world_close(&w);
	}
}

static void a_task_that_listens_takes_clients(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	WORLD_EDIT(&w, STORE_TASK, task_of(&w, "a", 0)->meta.id, struct md_task, t,
	           LIST_ADD(&t->status.listens)->target = 80);
	world_add_node(&w, "n1");
	drain(&w);
	assert_int_equal(watch(&w).least_up, 1);
	assert_int_equal(on_node(&w, "n0"), 0);
	world_close(&w);
}

static void replicas_that_stop_first_leave_one_up_too(void **)
{
	struct world w;
	begin(&w, 2, may_write);
	world_add_node(&w, "n1");
	drain(&w);
	world_settle(&w);
	const struct md_task *next = task_of(&w, "a", 3);
	assert_int_equal(next->desired_state, MD_TASK_READY);
	world_status(&w, next->meta.id, MD_TASK_READY, MD_TRAFFIC_NONE);
	assert_int_equal(watch(&w).least_up, 1);
	assert_int_equal(on_node(&w, "n0"), 0);
	world_close(&w);
}

static void a_single_worker_never_runs_beside_its_successor(void **)
{
	void (*const causes[])(struct world *) = { drain, shut_down, move };
	for (size_t i = 0; i < ARRAY_SIZE(causes); i++) {
		struct world w;
		begin(&w, 1, NULL);
		world_add_node(&w, "n1");
		causes[i](&w);
		assert_int_equal(watch(&w).most_started, 1);
		assert_int_equal(on_node(&w, "n0"), 0);
		assert_running(&w, "a", NULL, 1);
		world_close(&w);
	}
}

static void without_another_node_it_stays_until_the_drain_is_forced(void **)
{
	setter *const kinds[] = { NULL, publish, start_first };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct world w;
		CLEAN_STRS struct str_list named = { 0 };
		begin(&w, 1, kinds[i]);
		last_replica_forecast(w.s, world_node(&w, "n0"), &named);
		assert_true(strs_has(&named, "a"));

		drain(&w);
		world_run_for(&w, 600 * NS_PER_SEC);
		assert_true(task_up(task_of(&w, "a", 0)));
		CLEAN_FREE char *text = md_stop_wait_text(task_of(&w, "a", 0)->stop_wait);
		assert_string_equal(text, "the drain waits for the new task of a.1 to be ready");

		EDIT_NODE(&w, "n0", smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP));
		world_run(&w);
		assert_running(&w, "a", NULL, 0);
		world_close(&w);
	}
}

static void a_forced_drain_still_waits_for_a_successor_that_comes(void **)
{
	struct world w;
	begin(&w, 1, publish);
	world_add_node(&w, "n1");
	EDIT_NODE(&w, "n0", smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP));
	drain(&w);
	assert_int_equal(watch(&w).least_up, 1);
	assert_int_equal(on_node(&w, "n0"), 0);
	world_close(&w);
}

static void the_end_of_the_drain_keeps_the_task(void **)
{
	struct world w;
	begin(&w, 1, NULL);
	drain(&w);
	world_run(&w);
	EDIT_NODE(&w, "n0", n->spec.availability = MD_AVAIL_ACTIVE);
	world_run(&w);
	assert_true(task_up(task_of(&w, "a", 0)) && !task_of(&w, "a", 0)->stop_wait);
	assert_int_equal(on_node(&w, "n0"), 1);
	world_close(&w);
}

static void a_paused_update_holds_up_no_drain(void **)
{
	struct world w;
	begin(&w, 1, publish);
	world_update(&w, "a", image2);
	world_settle(&w);
	world_status(&w, task_of(&w, "a", 1)->meta.id, MD_TASK_REJECTED, MD_TRAFFIC_NONE);
	world_settle(&w);
	assert_int_equal(update_state(&w, "a"), MD_UPDATE_PAUSED);

	world_add_node(&w, "n1");
	drain(&w);
	assert_int_equal(watch(&w).most_started, 1);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_int_equal(on_node(&w, "n0"), 0);
	assert_running(&w, "a", NULL, 1);
	world_close(&w);
}

static void sidecar(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_POD, "p");
}

static void server_of_pod(struct md_service_spec *s)
{
	sidecar(s);
	publish(s);
}

static void a_pod_serves_until_the_next_one_is_whole(void **)
{
	struct world w;
	begin(&w, 1, server_of_pod);
	world_add_service(&w, "b", 1, sidecar);
	world_run(&w);
	world_add_node(&w, "n1");
	drain(&w);
	world_settle(&w);
	world_status(&w, task_of(&w, "a", 1)->meta.id, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	world_settle(&w);
	assert_int_equal(on_node(&w, "n0"), 2);

	world_run(&w);
	assert_int_equal(on_node(&w, "n0"), 0);
	assert_int_equal(on_node(&w, "n1"), 2);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_drain_leaves_one_replica_up),
		cmocka_unit_test(a_task_that_listens_takes_clients),
		cmocka_unit_test(replicas_that_stop_first_leave_one_up_too),
		cmocka_unit_test(a_single_worker_never_runs_beside_its_successor),
		cmocka_unit_test(without_another_node_it_stays_until_the_drain_is_forced),
		cmocka_unit_test(a_forced_drain_still_waits_for_a_successor_that_comes),
		cmocka_unit_test(the_end_of_the_drain_keeps_the_task),
		cmocka_unit_test(a_paused_update_holds_up_no_drain),
		cmocka_unit_test(a_pod_serves_until_the_next_one_is_whole),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
