/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "base/os/clock.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/features/door/marks.h"
#include "control/features/policy/rules.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/routes/certificate.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/bans.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/wire/tasks.h"
#include "tests/support/commit.h"
#include "tests/support/disp_world.h"
#include "tests/support/test.h"

/* The messages queued for a node, combined; version: that of the last one. */
struct heard {
	bool snapshot;
	uint64_t version;
	size_t tasks, removed;
	int endpoint_state; /* state in the last endpoint of the task; -1 deleted, -2 none */
	size_t networks, services, bans, door;
	int64_t former; /* until of the last former address; -1 deleted, 0 none */
};

static struct heard listen_to(struct world *w, int node)
{
	struct heard h = { .endpoint_state = -2 };
	node_id id;
	struct wire_assign a;
	while (disp_next(w->d, &id, &a)) {
		if (streq(id.s, id_of('n', node))) {
			h.snapshot |= a.snapshot;
			h.version = a.version;
			h.tasks += a.tasks.n;
			h.door += a.door.changes.n;
			h.removed += a.removed.n;
			for (size_t i = 0; i < a.net.changes.n; i++) {
				const struct dp_change *c = &a.net.changes.v[i];
				h.networks += c->kind == DP_NETWORK && !c->del;
				h.bans += c->kind == DP_BANS;
				if (c->kind == DP_FORMER)
					h.former = c->del ? -1 : c->former->until;
				h.services += c->kind == DP_SERVICE && !c->del;
				if (c->kind == DP_ENDPOINT)
					h.endpoint_state = c->del ? -1 : c->endpoint->state;
			}
		}
		sch_clear(&wire_assign_schema, &a);
	}
	return h;
}

static uint64_t version_of(struct world *w, int node)
{
	return listen_to(w, node).version;
}

static void say(struct world *w, int node, int task, int task_state, int traffic)
{
	struct wire_status st = { 0 };
	struct wire_task_status *t = LIST_ADD(&st.tasks);
	mesh_id_set(t->task.s, id_of('t', task));
	t->status.state = task_state;
	t->status.traffic = traffic;
	disp_status(w->d, id_of('n', node), &st);
	sch_clear(&wire_status_schema, &st);
}

static const struct md_task *task(struct world *w, int n)
{
	return store_get(w->store, STORE_TASK, id_of('t', n));
}

static void want(struct world *w, int n, int desired)
{
	struct store_tx *tx = begin(w);
	struct md_task *t = store_tx_edit(tx, STORE_TASK, id_of('t', n));
	t->desired_state = desired;
	commit_tx(w->store, tx);
}

static void snapshot_holds_only_what_a_node_needs(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	step(w);
	struct heard h = listen_to(w, 1);
	assert_true(h.snapshot);
	assert_int_equal(h.tasks, 1);
	assert_int_equal(h.networks, 2); /* ingress and blue */
	assert_int_equal(h.services, 1);
	assert_int_equal(h.endpoint_state, DP_STARTING);
	connect_node(w, 2);
	step(w);
	h = listen_to(w, 2);
	assert_true(h.snapshot);
	assert_int_equal(h.tasks, 0);
	assert_int_equal(h.networks, 1); /* no task on this node uses blue */
	assert_int_equal(h.endpoint_state, -2);
}

static void interest_comes_and_goes_with_tasks(void **state)
{
	struct world *w = *state;
	connect_node(w, 2);
	step(w);
	(void)listen_to(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	struct heard h = listen_to(w, 2);
	assert_false(h.snapshot);
	assert_int_equal(h.networks, 1);
	assert_int_equal(h.tasks, 1);
	tx = begin(w);
	store_tx_delete(tx, STORE_TASK, id_of('t', 2));
	commit_tx(w->store, tx);
	h = listen_to(w, 2);
	assert_int_equal(h.removed, 1);
	assert_int_equal(h.endpoint_state, -1);
}

static void a_task_stops_only_after_all_nodes_acknowledged(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	connect_node(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	step(w);
	(void)listen_to(w, 1);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	assert_int_equal(task(w, 1)->status.state, MD_TASK_RUNNING);
	assert_int_equal(listen_to(w, 2).endpoint_state, DP_SERVING);
	want(w, 1, MD_TASK_SHUTDOWN);
	step(w);
	assert_false(task(w, 1)->drained);
	/* Both nodes get the change. Versions differ between nodes, so each acknowledges its own. */
	node_id id;
	struct wire_assign a;
	uint64_t v[4] = { 0 };
	while (disp_next(w->d, &id, &a)) {
		v[id.s[MESH_ID_LEN - 1] - '0'] = a.version;
		sch_clear(&wire_assign_schema, &a);
	}
	assert_true(v[1] && v[2]);
	disp_ack(w->d, id_of('n', 1), v[1], w->now);
	disp_ack(w->d, id_of('n', 2), v[2] - 1, w->now); /* what came before the change */
	step(w);
	assert_false(task(w, 1)->drained);
	disp_ack(w->d, id_of('n', 2), v[2], w->now);
	step(w);
	/* n3 has no session, but is ready in the store. It is not on the network, so nobody waits for it. */
	assert_true(task(w, 1)->drained);
}

static void a_task_is_known_once_all_nodes_acknowledged_that_it_serves(void **state)
{
	struct world *w = *state;
	uint64_t v[4] = { 0 };
	struct wire_assign a;
	node_id id;
	connect_node(w, 1);
	connect_node(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	step(w);
	(void)listen_to(w, 1);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_STARTING);
	step(w);
	(void)listen_to(w, 1);
	assert_false(task(w, 1)->known);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	assert_false(task(w, 1)->known);
	while (disp_next(w->d, &id, &a)) {
		v[id.s[MESH_ID_LEN - 1] - '0'] = a.version;
		sch_clear(&wire_assign_schema, &a);
	}
	disp_ack(w->d, id_of('n', 1), v[1], w->now);
	step(w);
	assert_false(task(w, 1)->known);
	disp_ack(w->d, id_of('n', 2), v[2], w->now);
	assert_true(disp_pending(w->d));
	step(w);
	assert_true(task(w, 1)->known);
}

/* What goes out now: the last version of each node. */
static void send_all(struct world *w, uint64_t v[4])
{
	struct wire_assign a;
	node_id id;
	while (disp_next(w->d, &id, &a)) {
		v[id.s[MESH_ID_LEN - 1] - '0'] = a.version;
		sch_clear(&wire_assign_schema, &a);
	}
}

static void a_change_is_delivered_once_all_live_nodes_acknowledged(void **state)
{
	struct world *w = *state;
	uint64_t v[4] = { 0 };
	for (int n = 1; n <= 3; n++)
		connect_node(w, n);
	step(w);
	send_all(w, v);
	for (int n = 1; n <= 3; n++) {
		assert_false(disp_delivered(w->d));
		disp_ack(w->d, id_of('n', n), v[n], w->now);
	}
	assert_true(disp_delivered(w->d));
	want(w, 1, MD_TASK_SHUTDOWN);
	assert_false(disp_delivered(w->d));
}

/* n1 is lost while n2 sends traffic to its task. Lost from sight, n1 may still run the task, until it is told that it is drained. */
static void the_removal_of_a_lost_task_is_acknowledged(void **state)
{
	struct world *w = *state;
	uint64_t v[4] = { 0 };
	connect_node(w, 1);
	connect_node(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	send_all(w, v);
	disp_ack(w->d, id_of('n', 2), v[2], w->now);
	w->now += config.away_ns;
	disp_beat(w->d, id_of('n', 2), w->now);
	want(w, 1, MD_TASK_SHUTDOWN);
	step(w);
	send_all(w, v);
	step(w);
	assert_false(task(w, 1)->drained);
	disp_ack(w->d, id_of('n', 2), v[2], w->now);
	step(w);
	assert_true(task(w, 1)->drained);
}

/* The same, and n2 was away when n1 was lost: it is given a whole state, which does not name the task at all. */
static void a_whole_state_is_acknowledged(void **state)
{
	struct world *w = *state;
	uint64_t v[4] = { 0 };
	connect_node(w, 1);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	w->now += config.away_ns;
	want(w, 1, MD_TASK_SHUTDOWN);
	connect_node(w, 2);
	step(w);
	send_all(w, v);
	step(w);
	assert_false(task(w, 1)->drained);
	disp_ack(w->d, id_of('n', 2), v[2], w->now);
	step(w);
	assert_true(task(w, 1)->drained);
}

static void a_task_that_never_served_is_drained_at_once(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	step(w);
	(void)listen_to(w, 1);
	want(w, 1, MD_TASK_SHUTDOWN);
	step(w);
	assert_true(task(w, 1)->drained);
}

static void a_dead_node_holds_nothing_up(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	connect_node(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	step(w);
	(void)listen_to(w, 1);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	(void)listen_to(w, 2);
	want(w, 1, MD_TASK_SHUTDOWN);
	step(w);
	disp_ack(w->d, id_of('n', 1), version_of(w, 1), w->now);
	step(w);
	assert_false(task(w, 1)->drained);
	w->now += 4 * NS_PER_SEC; /* n2 has been silent for longer than away_ns, n1 has not */
	disp_beat(w->d, id_of('n', 1), w->now);
	step(w);
	const struct md_node *n2 = store_get(w->store, STORE_NODE, id_of('n', 2));
	assert_int_equal(n2->status.state, MD_NODE_DISCONNECTED);
	disp_ack(w->d, id_of('n', 1), version_of(w, 1), w->now);
	step(w);
	assert_true(task(w, 1)->drained);
}

/* With a new heartbeat period, the time of silence starts again. */
static void another_period_counts_from_its_change(void **state)
{
	struct world *w = *state;
	struct disp_config slow = disp_config_of(60 * NS_PER_SEC), fast = disp_config_of(2 * NS_PER_SEC);
	connect_node(w, 1);
	step(w);
	disp_configure(w->d, &slow, w->now);
	w->now += 10 * NS_PER_SEC;
	step(w);
	assert_int_equal(((const struct md_node *)store_get(w->store, STORE_NODE, id_of('n', 1)))->status.state,
	                 MD_NODE_READY);
	disp_configure(w->d, &fast, w->now);
	assert_true(disp_pending(w->d));
	step(w);
	assert_int_equal(((const struct md_node *)store_get(w->store, STORE_NODE, id_of('n', 1)))->status.state,
	                 MD_NODE_READY);
	w->now += 2 * NS_PER_SEC;
	step(w);
	assert_int_equal(((const struct md_node *)store_get(w->store, STORE_NODE, id_of('n', 1)))->status.state,
	                 MD_NODE_DISCONNECTED);
}

static void silence_takes_traffic_away_before_the_node_is_down(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	connect_node(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	step(w);
	(void)listen_to(w, 2);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	assert_int_equal(listen_to(w, 2).endpoint_state, DP_SERVING);
	w->now += 2 * NS_PER_SEC;
	disp_beat(w->d, id_of('n', 2), w->now);
	step(w);
	assert_int_equal(listen_to(w, 2).endpoint_state, DP_DRAINING);
	const struct md_node *n1 = store_get(w->store, STORE_NODE, id_of('n', 1));
	assert_int_equal(n1->status.state, MD_NODE_READY);
	disp_beat(w->d, id_of('n', 1), w->now);
	step(w);
	assert_int_equal(listen_to(w, 2).endpoint_state, DP_SERVING);
}

/*
 * All nodes send heartbeats. The leader is stopped for an hour several times, and checks its deadlines before it reads:
 * no node may count as silent. Then one node really stops, and must be noticed.
 */
static void a_leader_that_stalls_blames_nobody(void **state)
{
	struct world *w = *state;
	struct turn_clock c = { .ns = w->now };
	int64_t mono = 0;
	for (int n = 1; n <= 3; n++)
		connect_node(w, n);
	for (int turn = 0; turn < 200; turn++) {
		mono += turn % 10 ? TURN_TICK_MS * NS_PER_MS : 3600 * NS_PER_SEC;
		w->now = turn_clock_now(&c, mono);
		step(w);
		for (int n = 1; n <= (turn < 100 ? 3 : 2); n++)
			disp_beat(w->d, id_of('n', n), w->now);
		for (int n = 1; n <= 2; n++)
			assert_int_equal(
				((const struct md_node *)store_get(w->store, STORE_NODE, id_of('n', n)))->status.state,
				MD_NODE_READY);
		const struct md_node *third = store_get(w->store, STORE_NODE, id_of('n', 3));
		if (turn <= 100 || turn == 199)
			assert_int_equal(third->status.state, turn <= 100 ? MD_NODE_READY : MD_NODE_DISCONNECTED);
		(void)turn_clock_turn(&c, mono);
	}
}

static void a_closed_session_leaves_traffic_alone(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	connect_node(w, 2);
	struct store_tx *tx = begin(w);
	add_task(tx, 2, 2);
	commit_tx(w->store, tx);
	step(w);
	(void)listen_to(w, 2);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	assert_int_equal(listen_to(w, 2).endpoint_state, DP_SERVING);
	disp_disconnect(w->d, id_of('n', 1), true, w->now);
	for (int i = 0; i < 9; i++) {
		w->now += NS_PER_SEC;
		disp_beat(w->d, id_of('n', 2), w->now);
		step(w);
		assert_int_equal(listen_to(w, 2).endpoint_state, -2);
	}
	w->now += 2 * NS_PER_SEC;
	disp_beat(w->d, id_of('n', 2), w->now);
	step(w);
	const struct md_node *n1 = store_get(w->store, STORE_NODE, id_of('n', 1));
	assert_int_equal(n1->status.state, MD_NODE_DISCONNECTED);
	assert_int_equal(listen_to(w, 2).endpoint_state, -2);
}

static void old_news_does_not_turn_time_back(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	step(w);
	say(w, 1, 1, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	step(w);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	say(w, 2, 1, MD_TASK_ORPHANED, MD_TRAFFIC_NONE); /* from a node that the task is not on */
	step(w);
	assert_int_equal(task(w, 1)->status.state, MD_TASK_FAILED);
}

static void a_refused_step_is_put_together_again(void **state)
{
	struct world *w = *state;
	connect_node(w, 1);
	step(w);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	struct store_tx *tx = begin(w);
	(void)disp_step(w->d, tx, w->now);
	assert_true(store_tx_changes(tx) > 0);
	store_tx_free(tx);
	disp_settled(w->d, false);
	assert_true(disp_pending(w->d));
	step(w);
	assert_int_equal(task(w, 1)->status.state, MD_TASK_RUNNING);
}

/* Keeps a new session of n2 for so many seconds, and returns the cause in the node's status. */
static enum cause after_session(struct world *w, int seconds)
{
	disp_disconnect(w->d, id_of('n', 2), true, w->now);
	connect_node(w, 2);
	for (int i = 0; i < seconds; i++) {
		w->now += NS_PER_SEC;
		disp_beat(w->d, id_of('n', 2), w->now);
		step(w);
	}
	return ((const struct md_node *)store_get(w->store, STORE_NODE, id_of('n', 2)))->status.cause;
}

static void sessions_that_keep_breaking_are_noted(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 5; i++)
		assert_int_not_equal(after_session(w, 2), CAUSE_SESSION_BREAKS);
	assert_int_equal(after_session(w, 29), CAUSE_SESSION_BREAKS);
	assert_int_not_equal(after_session(w, 30), CAUSE_SESSION_BREAKS);
	assert_int_not_equal(after_session(w, 2), CAUSE_SESSION_BREAKS);
}

static void sessions_that_end_in_order_are_no_breaks(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 10; i++) {
		assert_int_not_equal(after_session(w, 2), CAUSE_SESSION_BREAKS);
		disp_farewell(w->d, id_of('n', 2));
	}
}

/* Placeholders in aliases: one that differs between tasks names the task, any other the service. */
static void aliases_are_filled_in(void **state)
{
	struct world *w = *state;
	static const char *const aliases[] = { "plain", "{{.Service.Name}}-all", "web-{{.Task.Slot}}",
		                               "on-{{.node.hostname}}" };
	char key[WORLD_KEY_MAX];
	struct dp_change c = { 0 };
	struct store_tx *tx = begin(w);
	struct md_service *svc = store_tx_edit(tx, STORE_SERVICE, id_of('s', 1));
	struct md_task *task = store_tx_edit(tx, STORE_TASK, id_of('t', 1));
	for (size_t i = 0; i < ARRAY_SIZE(aliases); i++) {
		strs_add(&svc->spec.task.networks.v[0].aliases, aliases[i]);
		strs_add(&task->attachments.v[0].aliases, aliases[i]);
	}
	commit_tx(w->store, tx);
	world_key(key, 's', id_of('s', 1), id_of('b', 1));
	assert_true(world_object(w->store, key, WORLD_NODE_UP, &c));
	assert_int_equal(c.service->aliases.n, 2);
	assert_string_equal(c.service->aliases.v[0], "plain");
	assert_string_equal(c.service->aliases.v[1], "web-all");
	sch_clear(&dp_change_schema, &c);
	world_key(key, 'e', id_of('t', 1), id_of('b', 1));
	assert_true(world_object(w->store, key, WORLD_NODE_UP, &c));
	assert_int_equal(c.endpoint->names.n, 3); /* "web.1.<id>" is the first */
	assert_string_equal(c.endpoint->names.v[1], "web-1");
	assert_string_equal(c.endpoint->names.v[2], "on-n1");
	sch_clear(&dp_change_schema, &c);
}

static void add_service(struct store_tx *tx, int n, const char *name, const char *stack, const char *pod)
{
	struct md_service *svc = store_tx_create(tx, STORE_SERVICE, id_of('s', n));
	str_set(&svc->spec.name, name);
	if (stack)
		smap_set(&svc->spec.labels, "com.docker.stack.namespace", stack);
	if (pod)
		smap_set(&svc->spec.labels, "mesh.pod", pod);
}

/* Who names a service in mesh.allow.from: that of its own stack first, and with it the services that share its network. */
static void a_rule_names_the_own_stack_and_whole_pods(void **state)
{
	struct world *w = *state;
	static const struct {
		int by;
		const char *service, *stack;
		const char *names; /* digits of services */
	} rows[] = {
		{ 6, "web", NULL, "34" },  { 1, "web", NULL, "1" },    { 1, "shop_side", NULL, "43" },
		{ 1, "nobody", NULL, "" }, { 1, NULL, "shop", "346" },
	};
	struct store_tx *tx = begin(w);
	add_service(tx, 3, "shop_web", "shop", "p");
	add_service(tx, 4, "shop_side", "shop", "p");
	add_service(tx, 5, "other_side", "other", "p");
	add_service(tx, 6, "shop_db", "shop", NULL);
	commit_tx(w->store, tx);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct dp_service *o = sch_new(&dp_service_schema);
		const struct md_policy_rule a = { .service = (char *)rows[i].service, .stack = (char *)rows[i].stack };
		policy_put_rules(w->store, store_get(w->store, STORE_SERVICE, id_of('s', rows[i].by)), false, &a, o);
		assert_int_equal(o->rules.n, strlen(rows[i].names));
		for (size_t k = 0; k < o->rules.n; k++)
			assert_non_null(strchr(rows[i].names, o->rules.v[k].service.s[MESH_ID_LEN - 1]));
		sch_free(&dp_service_schema, o);
	}
}

/* What the node is told when it connects, in any order. */
static uint64_t told(struct world *w, struct disp *d, int node)
{
	struct wire_assign a;
	node_id to;
	uint64_t sum = 0;
	struct store_tx *tx = begin(w);
	disp_connect(d, id_of('n', node), "172.31.0.9", &(struct md_node_description){ 0 }, w->now);
	(void)disp_step(d, tx, w->now);
	store_tx_free(tx);
	disp_settled(d, true);
	while (disp_next(d, &to, &a)) {
		for (size_t i = 0; i < a.net.changes.n; i++) {
			struct buf b = { 0 };
			sch_encode(&dp_change_schema, &a.net.changes.v[i], &b);
			sum += hash64(b.data, b.len);
			buf_fini(&b);
		}
		for (size_t i = 0; i < a.tasks.n; i++)
			sum += hash64(a.tasks.v[i].task.meta.id, MESH_ID_LEN);
		sch_clear(&wire_assign_schema, &a);
	}
	return sum;
}

/* Whenever tasks change while a new leader learns of them, it tells nodes the same as one that learns of them afterwards. */
static void tasks_change_while_it_learns_of_them(void **state)
{
	struct world *w = *state;
	for (size_t pause = 0; pause < 16; pause++) {
		struct store_tx *tx = begin(w);
		for (int i = 1; i <= 6; i++)
			if (!store_tx_get(tx, STORE_TASK, id_of('t', i)))
				add_task(tx, i, i < 3 ? 1 : 2);
		store_tx_delete(tx, STORE_TASK, id_of('t', 7));
		commit_tx(w->store, tx);
		struct disp *d = disp_new(w->store, &config, w->now);
		for (size_t i = 0; i < pause; i++)
			(void)disp_learn(d, 1);
		tx = begin(w);
		store_tx_delete(tx, STORE_TASK, id_of('t', 1));
		store_tx_delete(tx, STORE_TASK, id_of('t', 2));
		store_tx_delete(tx, STORE_TASK, id_of('t', 6));
		((struct md_task *)store_tx_edit(tx, STORE_TASK, id_of('t', 3)))->status.state = MD_TASK_FAILED;
		((struct md_task *)store_tx_edit(tx, STORE_TASK, id_of('t', 5)))->status.state = MD_TASK_RUNNING;
		add_task(tx, 7, 3);
		commit_tx(w->store, tx);
		while (!disp_learn(d, 1))
			;
		struct disp *after = disp_new(w->store, &config, w->now);
		while (!disp_learn(after, SIZE_MAX))
			;
		for (int node = 1; node <= 3; node++)
			assert_int_equal(told(w, d, node), told(w, after, node));
		disp_free(after);
		disp_free(d);
	}
}

static void connect_known(struct world *w, int node)
{
	const struct md_node_description is = { .level = store_level_known };
	disp_connect(w->d, id_of('n', node), "172.31.0.11", &is, w->now);
}

static void nodes_get_the_bans(void **state)
{
	struct world *w = *state;
	struct store_tx *tx = begin(w);
	struct md_bans *l = store_tx_create(tx, STORE_BANS, id_of('x', 1));
	LIST_ADD(&l->bans)->address = xstrdup("192.0.2.7");
	commit_tx(w->store, tx);
	connect_known(w, 1);
	assert_int_equal(listen_to(w, 1).bans, 1);
}

/* Task 1 serves on n1. */
static void serve_on_n1(struct world *w)
{
	struct store_tx *tx = begin(w);
	((struct md_cluster *)store_tx_create(tx, STORE_CLUSTER, id_of('c', 1)))->level = store_level_known;
	add_task(tx, 2, 1); /* the node stays on the network */
	commit_tx(w->store, tx);
	connect_known(w, 1);
	say(w, 1, 1, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	step(w);
	struct heard h = listen_to(w, 1);
	assert_int_equal(h.former, 0);
	disp_ack(w->d, id_of('n', 1), h.version, w->now);
	step(w);
	assert_true(task(w, 1)->known);
}

static void an_order_waits_for_the_route_and_the_thumbprint(void **state)
{
	struct world *w = *state;
	connect_known(w, 1);
	for (int node = 2; node <= 3; node++) {
		connect_known(w, node);
		disp_leave(w->d, id_of('n', node), w->now);
	}
	for (int i = 0; i < 2; i++) {
		step(w);
		disp_ack(w->d, id_of('n', 1), version_of(w, 1), w->now);
		assert_true(door_routes_acknowledged(w->d));
		struct store_tx *tx = begin(w);
		if (i == 0) {
			struct md_service *svc = store_tx_edit(tx, STORE_SERVICE, id_of('s', 1));
			struct md_vip *vip = LIST_ADD(&svc->endpoint.vips);
			mesh_id_set(vip->network.s, id_of('b', 0));
			vip->addr = xstrdup("10.0.0.2/24");
			smap_set(&svc->spec.labels, MD_LABEL_HTTP_HOST, "web.test");
		} else {
			struct md_secret *secret = store_tx_create(tx, STORE_SECRET, id_of('k', 1));
			secret->spec.name = xstrdup(MD_SECRET_ACCOUNT);
			secret->account = XNEW(struct md_acme_account);
			secret->account->thumbprint = xstrdup("abc");
		}
		commit_tx(w->store, tx);
		assert_false(door_routes_acknowledged(w->d));
		step(w);
		struct heard h = listen_to(w, 1);
		assert_int_equal(h.door, 1);
		assert_false(door_routes_acknowledged(w->d));
		disp_ack(w->d, id_of('n', 1), h.version, w->now);
		assert_true(door_routes_acknowledged(w->d));
	}
}

static void a_stopped_task_leaves_a_former_address(void **state)
{
	struct world *w = *state;
	serve_on_n1(w);
	want(w, 1, MD_TASK_REMOVE);
	assert_true(listen_to(w, 1).former == INT64_MAX);
	say(w, 1, 1, MD_TASK_SHUTDOWN, MD_TRAFFIC_NONE);
	step(w);
	struct heard h = listen_to(w, 1);
	assert_true(h.endpoint_state == -1 && h.former == 62 * NS_PER_SEC);

	/* The task is deleted, and another manager leads. */
	struct store_tx *tx = begin(w);
	store_tx_delete(tx, STORE_TASK, id_of('t', 1));
	commit_tx(w->store, tx);
	disp_free(w->d);
	w->d = disp_new(w->store, &config, w->now);
	while (!disp_learn(w->d, 1))
		;
	connect_known(w, 1);
	assert_true(listen_to(w, 1).former == 62 * NS_PER_SEC);
	store_tx_delete(tx = begin(w), STORE_FORMER, id_of('t', 1));
	commit_tx(w->store, tx);
	assert_true(listen_to(w, 1).former == -1);
}

static void a_task_that_fails_leaves_none(void **state)
{
	struct world *w = *state;
	serve_on_n1(w);
	say(w, 1, 1, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	step(w);
	want(w, 1, MD_TASK_SHUTDOWN);
	step(w);
	assert_true(listen_to(w, 1).former == 0 && !store_count(w->store, STORE_FORMER));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
		T(snapshot_holds_only_what_a_node_needs),
		T(interest_comes_and_goes_with_tasks),
		T(a_task_stops_only_after_all_nodes_acknowledged),
		T(a_task_is_known_once_all_nodes_acknowledged_that_it_serves),
		T(a_change_is_delivered_once_all_live_nodes_acknowledged),
		T(the_removal_of_a_lost_task_is_acknowledged),
		T(a_whole_state_is_acknowledged),
		T(a_task_that_never_served_is_drained_at_once),
		T(a_dead_node_holds_nothing_up),
		T(another_period_counts_from_its_change),
		T(silence_takes_traffic_away_before_the_node_is_down),
		T(a_leader_that_stalls_blames_nobody),
		T(a_closed_session_leaves_traffic_alone),
		T(old_news_does_not_turn_time_back),
		T(a_refused_step_is_put_together_again),
		T(nodes_get_the_bans),
		T(an_order_waits_for_the_route_and_the_thumbprint),
		T(a_stopped_task_leaves_a_former_address),
		T(a_task_that_fails_leaves_none),
		T(sessions_that_keep_breaking_are_noted),
		T(sessions_that_end_in_order_are_no_breaks),
		T(aliases_are_filled_in),
		T(a_rule_names_the_own_stack_and_whole_pods),
		T(tasks_change_while_it_learns_of_them),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
