/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Nodes 1 and 2 each run a task with mesh.ready. The tests look at the endpoints that node 2 is sent. */
#include "base/core/mem.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/wire/tasks.h"
#include "tests/support/commit.h"
#include "tests/support/test.h"

#define ID(last) "00000000000000000000000" last
static const char *const nodes[] = { NULL, ID("n1"), ID("n2") };
static const char *const tasks[] = { NULL, ID("t1"), ID("t2"), ID("t3") };
enum verdict { FAILS, PASSES };

static struct store *store;
static struct disp *disp;
static int64_t now;
static struct sent_endpoint {
	int state;
	bool unready, runs;
} seen[ARRAY_SIZE(tasks)];

static void deliver(void)
{
	node_id to;
	struct wire_assign a;

	while (disp_next(disp, &to, &a)) {
		LIST_EACH(&a.net.changes, const struct dp_change, c) {
			const struct dp_endpoint *e = c->endpoint;
			if (e && streq(to.s, nodes[2]))
				seen[e->task.s[MESH_ID_LEN - 1] - '0'] =
					(struct sent_endpoint){ e->state, e->unready, e->runs };
		}
		sch_clear(&wire_assign_schema, &a);
	}
}

static void settle(void)
{
	do {
		struct store_tx *tx = store_tx_new(store, now);
		(void)disp_step(disp, tx, now);
		if (store_tx_changes(tx))
			commit_tx(store, tx);
		else
			store_tx_free(tx);
		disp_settled(disp, true);
		deliver();
	} while (disp_pending(disp));
}

static void connect_node(int node)
{
	disp_connect(disp, nodes[node], "192.0.2.1", &(struct md_node_description){ .level = store_level_known }, now);
	settle();
}

static void report(int n, enum verdict verdict)
{
	struct md_readiness readiness = { .ready = verdict == PASSES };
	struct wire_task_status one = {
		.status = { .state = MD_TASK_RUNNING, .traffic = MD_TRAFFIC_SERVING, .readiness = &readiness }
	};

	mesh_id_set(one.task.s, tasks[n]);
	disp_status(disp, nodes[n], &(struct wire_status){ .tasks = { &one, 1 } });
	settle();
}

static void node_1_is_silent(int seconds)
{
	now += seconds * NS_PER_SEC;
	disp_beat(disp, nodes[2], now);
	settle();
}

static struct md_task *add_task(struct store_tx *tx, int n, int node, const char *service)
{
	struct md_task *t = store_tx_create(tx, STORE_TASK, tasks[n]);
	mesh_id_set(t->service.s, service);
	mesh_id_set(t->node.s, nodes[node]);
	str_set(&t->service_name, service);
	smap_set(&t->service_labels, MD_LABEL_POD, "db");
	t->slot = (uint64_t)node;
	t->desired_state = t->status.state = MD_TASK_RUNNING;
	t->status.traffic = MD_TRAFFIC_SERVING;

	struct md_attachment *a = LIST_ADD(&t->attachments);
	mesh_id_set(a->network.s, ID("b1"));
	strs_addf(&a->addresses, "10.0.1.1%d/24", n);
	return t;
}

/* Task 1 is ready. Task 3 is its sidecar, and has no check. */
static int setup(void **)
{
	struct disp_config config = disp_config_of(5 * NS_PER_SEC);
	store = store_new();
	now = NS_PER_SEC;

	struct store_tx *tx = store_tx_new(store, now);
	((struct md_cluster *)store_tx_create(tx, STORE_CLUSTER, ID("c1")))->level = store_level_known;
	commit_tx(store, tx);

	tx = store_tx_new(store, now);
	for (int n = 1; n <= 2; n++) {
		((struct md_node *)store_tx_create(tx, STORE_NODE, nodes[n]))->status.state = MD_NODE_READY;
		smap_set(&add_task(tx, n, n, ID("s1"))->service_labels, MD_LABEL_READY, "true");
	}
	add_task(tx, 3, 1, ID("s2"));
	commit_tx(store, tx);

	disp = disp_new(store, &config, now);
	while (!disp_learn(disp, 1))
		;
	connect_node(1);
	connect_node(2);
	report(1, PASSES);
	report(2, FAILS);
	return 0;
}

static int teardown(void **)
{
	disp_free(disp);
	store_free(store);
	return 0;
}

static void a_pod_is_ready_as_one(void **)
{
	assert_int_equal(seen[3].state, DP_SERVING);
	report(1, FAILS);
	assert_true(seen[3].unready);
}

static void an_old_verdict_yields_to_a_current_one(void **)
{
	disp_disconnect(disp, nodes[1], true, now);
	node_1_is_silent(3);
	assert_int_equal(seen[1].state, DP_SERVING);

	report(2, PASSES);
	assert_true(seen[1].unready && seen[3].unready);
	connect_node(1);
	assert_true(seen[1].unready);
	report(1, PASSES);
	assert_int_equal(seen[1].state, DP_SERVING);
}

static void a_node_that_was_cut_off_must_report_again(void **)
{
	node_1_is_silent(8);
	connect_node(1);
	disp_beat(disp, nodes[1], now);
	settle();
	assert_true(seen[1].unready);

	report(1, PASSES);
	assert_int_equal(seen[1].state, DP_SERVING);
}

static void a_connection_that_outlasts_the_silence_needs_no_report(void **)
{
	report(2, PASSES);
	node_1_is_silent(2);
	assert_true(seen[1].unready);

	disp_beat(disp, nodes[1], now);
	settle();
	assert_int_equal(seen[1].state, DP_SERVING);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(a_pod_is_ready_as_one),
		T(an_old_verdict_yields_to_a_current_one),
		T(a_node_that_was_cut_off_must_report_again),
		T(a_connection_that_outlasts_the_silence_needs_no_report),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
