/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The addresses of members. tests/sim/members.h checks them under faults, with moves, pods and global services. */
#include "control/manager/allocator/former.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "tests/support/orch_services.h"

#define A_WHILE (600 * NS_PER_SEC)

static void on_blue(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("blue");
}

static void on_green(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("green");
}

static void leave_last_network(struct md_service_spec *s)
{
	sch_clear(&md_network_config_schema, &s->task.networks.v[--s->task.networks.n]);
}

/* world_update() counts only a changed task as a new version. */
static void add_label(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_STATEFUL, "true");
	s->task.force_update++;
}

static void remove_label(struct md_service_spec *s)
{
	smap_clear(&s->labels);
	s->task.force_update++;
}

static void stateful(struct md_service_spec *s)
{
	on_blue(s);
	add_label(s);
}

static void add_network(struct world *w, const char *name, const char *subnet)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, name);

	n->spec.name = xstrdup(name);
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup(subnet);
	assert_int_equal(world_commit(w, tx), 0);
}

/* Each network has room for a virtual IP and four tasks. */
static void open_with(struct world *w, uint64_t replicas, void (*set)(struct md_service_spec *))
{
	three_nodes(w);
	add_network(w, "blue", "10.9.0.0/29");
	add_network(w, "green", "10.9.1.0/29");

	world_add_service(w, "db", replicas, set);
	world_run_for(w, A_WHILE);
	assert_running(w, "db", NULL, replicas);
}

static const struct md_task *in_slot(const struct world *w, uint64_t slot)
{
	const struct md_task *last = NULL;

	STORE_EACH(w->s, STORE_TASK, struct md_task, t)
		if (t->slot == slot && streq(t->service_name, "db"))
			last = t;
	assert_non_null(last);
	return last;
}

static int address_of(const struct world *w, uint64_t slot)
{
	return atoi(strrchr(md_task_attachment(in_slot(w, slot), "blue")->addresses.v[0], '.') + 1);
}

static size_t endpoints(const struct world *w)
{
	size_t n = 0;

	STORE_EACH(w->s, STORE_TASK, struct md_task, t) {
		char key[WORLD_KEY_MAX];
		SCH_LOCAL(dp_change, change);
		world_key(key, 'e', t->meta.id, "blue");
		n += world_object(w->s, key, WORLD_NODE_UP, &change);
	}
	return n;
}

static void update(struct world *w, void (*set)(struct md_service_spec *))
{
	world_update(w, "db", set);
	world_run_for(w, A_WHILE);
	assert_int_equal(update_state(w, "db"), MD_UPDATE_COMPLETED);
}

static void delete_object(struct world *w, enum store_kind kind, const char *id)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);

	store_tx_delete(tx, kind, id);
	assert_int_equal(world_commit(w, tx), 0);
	world_run_for(w, A_WHILE);
}

static void test_a_full_subnet_is_updated_and_gives_no_address_away(void **)
{
	struct world w;
	open_with(&w, 4, stateful);
	int first = address_of(&w, 1), last = address_of(&w, 4);

	world_add_service(&w, "web", 1, on_blue);
	world_status(&w, in_slot(&w, 1)->meta.id, MD_TASK_FAILED, MD_TRAFFIC_NONE);
	world_new_leader(&w);
	update(&w, image2_first);
	assert_running(&w, "db", "bb:2", 4);

	set_scale(&w, "db", 0);
	world_run_for(&w, A_WHILE);
	set_scale(&w, "db", 4);
	world_run_for(&w, A_WHILE);
	assert_int_equal(address_of(&w, 1), first);
	assert_int_equal(address_of(&w, 4), last);
	assert_int_equal(world_service(&w, "web")->endpoint.vips.n, 0);

	set_scale(&w, "db", 2);
	world_run_for(&w, A_WHILE);
	assert_running(&w, "web", NULL, 1);
	delete_object(&w, STORE_SERVICE, world_service(&w, "db")->meta.id);
	assert_int_equal(store_count(w.s, STORE_MEMBER), 0);
	world_close(&w);
}

static void test_the_label_takes_over_the_address_of_a_running_task(void **)
{
	struct world w;
	open_with(&w, 1, on_blue);
	int address = address_of(&w, 1);

	world_update(&w, "db", add_label);
	world_settle(&w);
	assert_int_equal(store_count(w.s, STORE_TASK), 2);
	assert_int_equal(endpoints(&w), 1);
	assert_string_equal(former_service(w.s, task_of(&w, "db", 0)).s, "");
	world_run_for(&w, A_WHILE);
	assert_int_equal(in_slot(&w, 1)->status.state, MD_TASK_RUNNING);
	assert_int_equal(address_of(&w, 1), address);

	update(&w, remove_label);
	assert_int_equal(store_count(w.s, STORE_MEMBER), 0);
	assert_int_equal(endpoints(&w), 1);
	world_close(&w);
}

static void test_networks_come_and_go(void **)
{
	struct world w;
	char id[MESH_ID_LEN + 1];
	open_with(&w, 1, stateful);
	int address = address_of(&w, 1);
	md_member_id_of(in_slot(&w, 1), id);

	update(&w, on_green);
	assert_true(
		md_member_has_address(store_get(w.s, STORE_MEMBER, id), md_task_attachment(in_slot(&w, 1), "green")));
	update(&w, leave_last_network);
	assert_null(md_member_attachment(store_get(w.s, STORE_MEMBER, id), "green"));
	assert_int_equal(address_of(&w, 1), address);
	world_close(&w);
}

static void test_a_slot_that_comes_back_waits_for_its_last_task(void **)
{
	struct world w;
	open_with(&w, 2, stateful);
	int address = address_of(&w, 2);

	set_scale(&w, "db", 1);
	world_settle(&w);
	set_scale(&w, "db", 2);
	world_settle(&w);
	w.now += A_WHILE;
	world_new_leader(&w);
	world_settle(&w);
	assert_int_equal(in_slot(&w, 2)->desired_state, MD_TASK_READY);
	assert_int_equal(endpoints(&w), 2);

	world_run(&w);
	assert_running(&w, "db", NULL, 2);
	assert_int_equal(address_of(&w, 2), address);
	world_close(&w);
}

static void lose_and_remove(struct world *w, node_id node)
{
	int address = address_of(w, 1);

	WORLD_EDIT(w, STORE_NODE, node.s, struct md_node, n, n->status.state = MD_NODE_DOWN);
	world_run_for(w, A_WHILE);
	assert_running(w, "db", NULL, 0);
	assert_int_equal(in_slot(w, 1)->status.cause, CAUSE_AWAITS_MEMBER);

	delete_object(w, STORE_NODE, node.s);
	assert_running(w, "db", NULL, 1);
	assert_null(in_slot(w, 1)->status.err);
	assert_int_equal(address_of(w, 1), address);
}

static void test_a_lost_node_is_waited_for_until_it_is_removed(void **)
{
	struct world w;
	open_with(&w, 1, stateful);
	lose_and_remove(&w, in_slot(&w, 1)->node);

	/* This time the successor has its node already. */
	node_id node = in_slot(&w, 1)->node;
	WORLD_EDIT(&w, STORE_NODE, node.s, struct md_node, n, n->spec.availability = MD_AVAIL_DRAIN);
	world_settle(&w);
	lose_and_remove(&w, node);
	world_close(&w);
}

static void test_a_refused_step_leaves_no_address_behind(void **)
{
	struct world w;
	open_with(&w, 1, stateful);

	set_scale(&w, "db", 4);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	(void)orch_step(w.b, tx);
	store_tx_free(tx);
	orch_retry(w.b);

	set_scale(&w, "db", 1);
	world_add_service(&w, "web", 2, on_blue);
	world_run(&w);
	assert_running(&w, "web", NULL, 2);
	world_close(&w);
}

static void patient_global(struct md_service_spec *s)
{
	on_blue(s);
	s->mode.global = XNEW(struct md_empty);
	smap_set(&s->labels, "mesh.replace.after", "never");
}

static void add_label_and_leave_n1(struct md_service_spec *s)
{
	add_label(s);
	if (!s->task.placement)
		s->task.placement = XNEW(struct md_placement);
	strs_add(&s->task.placement->constraints, "node.hostname!=n1");
}

static void test_a_member_stays_while_its_absent_node_keeps_the_task(void **)
{
	struct world w;
	open_with(&w, 3, patient_global);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n, n->status.state = MD_NODE_DOWN);

	world_update(&w, "db", add_label_and_leave_n1);
	world_run(&w);
	assert_false(orch_pending(w.b));
	assert_int_equal(store_count(w.s, STORE_MEMBER), 3);

	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n, n->status.state = MD_NODE_READY);
	world_run_for(&w, A_WHILE);
	assert_int_equal(store_count(w.s, STORE_MEMBER), 2);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_full_subnet_is_updated_and_gives_no_address_away),
		cmocka_unit_test(test_the_label_takes_over_the_address_of_a_running_task),
		cmocka_unit_test(test_networks_come_and_go),
		cmocka_unit_test(test_a_slot_that_comes_back_waits_for_its_last_task),
		cmocka_unit_test(test_a_lost_node_is_waited_for_until_it_is_removed),
		cmocka_unit_test(test_a_refused_step_leaves_no_address_behind),
		cmocka_unit_test(test_a_member_stays_while_its_absent_node_keeps_the_task),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
