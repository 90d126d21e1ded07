/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Nodes and addresses for tasks on macvlan networks. */
#include "control/model/labels/stateful.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"
#include "tests/support/orch_services.h"

static void on_lan(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("lan");
}

static void describe(struct md_node_description *d, const char *range)
{
	*LIST_ADD(&d->engine.plugins) = (struct md_plugin){ xstrdup("Network"), xstrdup("macvlan") };
	strs_add(&d->links, "eth0");
	strs_add(&d->host_addrs, "192.0.2.2/24");
	struct md_network_spec *c = LIST_ADD(&d->network_configs);
	c->name = xstrdup("config");
	smap_set(&c->driver.options, "parent", "eth0");
	c->ipam = sch_new(&md_ipam_options_schema);
	*LIST_ADD(&c->ipam->configs) = (struct md_ipam_config){ xstrdup("192.0.2.0/24"), xstrdup(range) };
	smap_set(&c->ipam->configs.v->reserved, "printer", "192.0.2.4");
}

#define EDIT_NODE(w, name, change) WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, change)

/* n1 and n2 have these ranges. The third node cannot have the network. */
static void open_with(struct world *w, const char *range1, const char *range2, uint64_t replicas)
{
	three_nodes(w);
	EDIT_NODE(w, "n1", describe(&n->description, range1));
	EDIT_NODE(w, "n2", describe(&n->description, range2));
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, "lan");
	n->spec = (struct md_network_spec){ .name = xstrdup("lan"),
		                            .driver.name = xstrdup("macvlan"),
		                            .config_from = xstrdup("config") };
	assert_int_equal(world_commit(w, tx), 0);
	world_add_service(w, "web", replicas, on_lan);
	world_run(w);
}

/* The last bytes of the addresses that may be on the wire, as bits. None is there twice. */
static unsigned in_use(const struct world *w)
{
	unsigned all = 0;
	STORE_EACH(w->s, STORE_TASK, struct md_task, t) {
		if (md_task_ended(t) || !t->attachments.n || t->desired_state < MD_TASK_RUNNING)
			continue;
		unsigned bit = 1u << atoi(strrchr(t->attachments.v->addresses.v[0], '.') + 1);
		assert_false(all & bit);
		all |= bit;
	}
	return all;
}

static void test_nodes_with_one_range_share_it_also_under_the_next_leader(void **)
{
	struct world w;
	open_with(&w, "192.0.2.0/29", "192.0.2.0/29", 2);
	world_new_leader(&w);
	set_scale(&w, "web", 6);
	world_run(&w);
	assert_running(&w, "web", NULL, 4);
	assert_int_equal(in_use(&w), 1 << 3 | 1 << 5 | 1 << 6 | 1 << 7);
	assert_int_equal(world_service(&w, "web")->endpoint.vips.n, 0);
	assert_string_equal(newest(&w, "web")->status.err,
	                    "no suitable node (no free address on 2 nodes; network not available on 1 node)");
	world_close(&w);
}

static void update_in_full_ranges(void (*set)(struct md_service_spec *))
{
	struct world w;
	open_with(&w, "192.0.2.8/32", "192.0.2.16/30", 5);
	assert_int_equal(on_node(&w, "n1"), 1);
	assert_int_equal(on_node(&w, "n2"), 4);
	world_update(&w, "web", set);
	for (int i = 0; i < 200; i++, w.now += NS_PER_SEC) {
		world_settle(&w);
		(void)in_use(&w);
		(void)world_obey(&w);
	}
	assert_running(&w, "web", "bb:2", 5);
	assert_int_equal(in_use(&w), 1 << 8 | 0xf << 16);
	world_close(&w);
}

static void test_tasks_go_where_addresses_are_left_and_are_updated_in_full_ranges(void **)
{
	update_in_full_ranges(image2);
	update_in_full_ranges(image2_first);
}

static void test_a_task_on_a_lost_node_keeps_its_address_until_the_node_is_removed(void **)
{
	for (int drained = 0; drained < 2; drained++) {
		struct world w;
		open_with(&w, "192.0.2.8/32", "192.0.2.8/32", 1);
		assert_int_equal(on_node(&w, "n1"), 1);
		if (drained) /* the successor has the address already when the node is lost */
			EDIT_NODE(&w, "n1", n->spec.availability = MD_AVAIL_DRAIN);
		world_settle(&w);
		EDIT_NODE(&w, "n1", n->status.state = MD_NODE_DOWN);
		world_new_leader(&w);
		world_run_for(&w, 3600 * NS_PER_SEC);
		assert_running(&w, "web", NULL, 0);
		assert_int_equal(on_node(&w, "n2"), drained);
		struct store_tx *tx = store_tx_new(w.s, w.now);
		store_tx_delete(tx, STORE_NODE, world_node(&w, "n1")->meta.id);
		assert_int_equal(world_commit(&w, tx), 0);
		world_run_for(&w, 10 * NS_PER_SEC);
		assert_running(&w, "web", NULL, 1);
		assert_int_equal(in_use(&w), 1 << 8);
		world_close(&w);
	}
}

static void assert_lacks(const struct md_network_spec *n, const struct md_node_description *d, const char *text)
{
	struct mesh_err why = { 0 };
	assert_null(md_lan_settings(n, d, &why));
	assert_non_null(strstr(why.msg, text));
}

static void test_a_node_is_told_what_it_lacks(void **)
{
	SCH_LOCAL(md_node_description, d);
	SCH_LOCAL(md_network_spec, n);
	n = (struct md_network_spec){ .name = xstrdup("lan"),
		                      .driver.name = xstrdup("ipvlan"),
		                      .config_from = xstrdup("other") };
	describe(&d, "");
	assert_lacks(&n, &d, "no ipvlan driver");
	str_set(&n.driver.name, "macvlan");
	assert_lacks(&n, &d, "config-only network other is missing");
	str_set(&n.config_from, "config");
	smap_set(&d.network_configs.v->driver.options, "parent", "eth1.10");
	assert_lacks(&n, &d, "link eth1 is missing");
	strs_add(&d.links, "eth1");
	assert_lacks(&n, &d, "no VLAN driver");
	strs_add(&d.links, "eth1" MD_LAN_VLANS);
	assert_ptr_equal(md_lan_settings(&n, &d, NULL), d.network_configs.v);
	smap_set(&d.network_configs.v->driver.options, "parent", "eth1.4095");
	assert_lacks(&n, &d, "link eth1.4095 is missing");
}

static void stateful(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_STATEFUL, "true");
	image2(s);
}

/* The member begins on n1 with 192.0.2.8, is updated there, moves to n2, and is updated again. */
static void move_member(const char *range2, unsigned expected)
{
	struct world w;
	open_with(&w, "192.0.2.8/32", range2, 1);

	world_update(&w, "web", stateful);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:2", 1);
	assert_int_equal(in_use(&w), 1 << 8);

	EDIT_NODE(&w, "n1", n->spec.availability = MD_AVAIL_DRAIN);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(in_use(&w), 1u << expected);

	world_new_leader(&w);
	world_update(&w, "web", image3);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "web", "bb:3", 1);
	assert_int_equal(in_use(&w), 1u << expected);
	world_close(&w);
}

static void test_a_member_keeps_its_address_where_the_range_has_it(void **)
{
	move_member("192.0.2.0/28", 8);
	move_member("192.0.2.16/30", 16);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_nodes_with_one_range_share_it_also_under_the_next_leader),
		cmocka_unit_test(test_tasks_go_where_addresses_are_left_and_are_updated_in_full_ranges),
		cmocka_unit_test(test_a_task_on_a_lost_node_keeps_its_address_until_the_node_is_removed),
		cmocka_unit_test(test_a_node_is_told_what_it_lacks),
		cmocka_unit_test(test_a_member_keeps_its_address_where_the_range_has_it),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
