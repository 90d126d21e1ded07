/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The orchestrator: tasks leave a node that can no longer encrypt their networks or enforce their policy. */
#include "control/model/objects/network.h"
#include "tests/support/check_spec.h"
#include "tests/support/orch_services.h"

enum driver { STARTING, EBPF, NO_WIREGUARD, NFT };

static struct world w;
static char network[MESH_ID_LEN + 1];

static void describe(struct md_node_description *d, enum driver is)
{
	str_set(&d->data_plane, is == STARTING ? "" : is == NFT ? "nft: no eBPF (a reason)" : "ebpf: has all it needs");
	bytes_set(&d->wireguard, "key", is == EBPF ? 3 : 0);
	str_set(&d->clear_why, is >= NO_WIREGUARD ? "a reason" : NULL);
}

static void set_driver(const char *node, enum driver is)
{
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, node)->meta.id, struct md_node, n, describe(&n->description, is));
	world_run(&w);
}

/* Two nodes with eBPF, and a network with this option. */
static void open_with(const char *option, const char *value)
{
	world_open(&w, 1);
	world_add_node(&w, "n1");
	set_driver("n0", EBPF);
	set_driver("n1", EBPF);

	struct store_tx *tx = store_tx_new(w.s, w.now);
	mesh_id_make(&w.rng, network);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, network);
	n->spec.name = xstrdup("net");
	if (option)
		smap_set(&n->spec.driver.options, option, value);
	assert_int_equal(world_commit(&w, tx), 0);
}

static void on_network(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup(network);
}

static void starts_first(struct md_service_spec *s)
{
	on_network(s);
	md_service_spec_defaults(s);
	s->update->order = MD_ORDER_START_FIRST;
}

static void everywhere(struct md_service_spec *s)
{
	on_network(s);
	s->mode.global = XNEW(struct md_empty);
}

static void add_rule(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.allow.from", "none");
}

static void assert_leaves_with(enum driver is, const char *why)
{
	world_add_service(&w, "web", 2, starts_first);
	world_add_service(&w, "agent", 0, everywhere);
	world_add_service(&w, "plain", 2, NULL);
	world_run(&w);
	set_driver("n1", STARTING);
	assert_int_equal(on_node(&w, "n1"), 3);
	assert_int_equal(store_count(w.s, STORE_TASK), 6);

	w.now += NS_PER_SEC;
	set_driver("n1", is);
	assert_running(&w, "web", NULL, 2);
	assert_running(&w, "agent", NULL, 1);
	assert_non_null(strstr(newest(&w, "agent")->status.err, why));
	assert_int_equal(store_tasks_of_service(w.s, world_service(&w, "plain")->meta.id).n, 2);

	/* The old tasks do not wait for successors that find no node. */
	set_driver("n0", is);
	assert_running(&w, "web", NULL, 0);
	size_t commits = w.commits;
	world_new_leader(&w);
	world_run_for(&w, 600 * NS_PER_SEC);
	assert_int_equal(w.commits, commits);

	set_driver("n1", EBPF);
	assert_running(&w, "web", NULL, 2);
	assert_running(&w, "agent", NULL, 1);
	world_close(&w);
}

static void encrypted_tasks_leave_a_node_without_wireguard(void **)
{
	open_with("encrypted", "");
	assert_leaves_with(NO_WIREGUARD, "no encryption of networks");
}

static void tasks_of_a_closed_network_leave_the_nft_driver(void **)
{
	open_with("mesh.default", "deny");
	assert_leaves_with(NFT, "not enforced");
}

static void a_rule_that_came_later_counts(void **)
{
	open_with(NULL, NULL);
	world_add_service(&w, "db", 2, on_network);
	world_run(&w);
	world_update(&w, "db", add_rule);
	set_driver("n1", NO_WIREGUARD);
	assert_int_equal(on_node(&w, "n1"), 1);
	set_driver("n1", NFT);
	assert_int_equal(on_node(&w, "n1"), 0);
	assert_running(&w, "db", NULL, 2);
	world_close(&w);
}

static int check_rule(const char *rule, struct mesh_err *err)
{
	const struct md_service *web = world_service(&w, "web");
	struct md_service_spec *spec = sch_dup(&md_service_spec_schema, &web->spec);

	smap_set(&spec->labels, "mesh.allow.to", rule);
	int rc = check_spec(w.s, spec, web->meta.id, err);
	sch_free(&md_service_spec_schema, spec);
	return rc;
}

static void a_rule_is_refused_for_a_task_on_the_nft_driver(void **)
{
	struct mesh_err err = { 0 };
	open_with(NULL, NULL);
	world_add_service(&w, "web", 2, on_network);
	world_run(&w);
	set_driver("n1", NFT);

	assert_int_equal(check_rule("none", &err), MESH_E_CONFLICT);
	assert_non_null(strstr(err.msg, "(it has the nft driver, and rules need eBPF): move it first"));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(encrypted_tasks_leave_a_node_without_wireguard),
		cmocka_unit_test(tasks_of_a_closed_network_leave_the_nft_driver),
		cmocka_unit_test(a_rule_that_came_later_counts),
		cmocka_unit_test(a_rule_is_refused_for_a_task_on_the_nft_driver),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
