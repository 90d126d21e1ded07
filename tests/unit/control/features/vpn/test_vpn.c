/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the leader decides about the VPN, and what nodes get of it. */
#include "control/features/vpn/requests.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/model/objects/network.h"
#include "dataplane/state/gateway.h"
#include "tests/support/orch_services.h"

static struct world w;
static struct mesh_err err;

static int finish(struct store_tx *tx, int rc)
{
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(&w, tx), 0);
	world_settle(&w);
	return rc;
}

static struct store_tx *begin(void)
{
	err = (struct mesh_err){ 0 };
	return store_tx_new(w.s, w.now);
}

static const struct md_network *add_network(const char *name, bool ingress)
{
	struct store_tx *tx = begin();
	char id[MESH_ID_LEN + 1];

	mesh_id_make(&w.rng, id);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup(name);
	n->spec.ingress = ingress;
	n->spec.ipv6_enabled = !ingress;
	finish(tx, 0);
	return store_get(w.s, STORE_NETWORK, id);
}

static void remove_network(const char *name)
{
	const struct md_network *n = store_by_name(w.s, STORE_NETWORK, name);
	struct store_tx *tx = begin();

	store_tx_delete(tx, STORE_NETWORK, n->meta.id);
	finish(tx, 0);
}

static int add_peer(const char *name, uint8_t key_byte, const char *network)
{
	uint8_t key[32] = { key_byte };
	const struct peer_request asked = { (char *)name, { key, sizeof(key) }, { (char **)&network, 1 } };
	struct store_tx *tx = begin();
	char id[MESH_ID_LEN + 1];

	mesh_id_make(&w.rng, id);
	return finish(tx, peer_add(tx, id, &asked, &err));
}

static const struct md_grant *grant_of(const char *peer)
{
	return ((const struct md_peer *)store_by_name(w.s, STORE_PEER, peer))->grants.v;
}

static void add_manager(const char *name)
{
	world_add_node(&w, name);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, name)->meta.id, struct md_node, n,
	           (n->spec.role = MD_ROLE_MANAGER, n->description.level = STORE_LEVEL_PRIVATE));
}

static int open_world(void **)
{
	uint8_t private_key[32] = { 1 }, public_key[32] = { 2 };
	const struct vpn_settings asked = { .private_key = { private_key, 32 }, .public_key = { public_key, 32 } };
	CLEAN_STRS struct str_list warnings = { 0 };

	world_open(&w, 1);
	add_manager("m1");
	add_manager("m2");
	if (!store_by_name(w.s, STORE_NETWORK, "ingress"))
		add_network("ingress", true);
	add_network("shop", false);

	struct store_tx *tx = begin();
	return finish(tx, vpn_enable(tx, &asked, &warnings, &err));
}

static int close_world(void **)
{
	world_close(&w);
	return 0;
}

static bool gets_gateway(const char *node)
{
	char key[WORLD_KEY_MAX];
	SCH_LOCAL(dp_change, c);

	world_key(key, 'G', MD_VPN_ID, world_node(&w, node)->meta.id);
	return world_object(w.s, key, WORLD_NODE_UP, &c) && c.gateway->private_key.n;
}

static void tell_of(const char *node, struct md_absence is)
{
	orch_absent(w.b, world_node(&w, node)->meta.id, &is, w.now);
	(void)world_step(&w);
	world_settle(&w);
}

static void the_gateway_leaves_only_a_lost_machine(void **)
{
	CLEAN_FREE char *addr = xstrdup(vpn_enabled(w.s)->addr);
	assert_true(gets_gateway("m1") && !gets_gateway("m2") && !gets_gateway("n0"));

	tell_of("m1", (struct md_absence){ .missed = true, .answers = true });
	assert_true(gets_gateway("m1"));

	tell_of("m1", (struct md_absence){ .missed = true, .unreached = true });
	assert_true(!gets_gateway("m1") && gets_gateway("m2"));
	assert_string_not_equal(vpn_enabled(w.s)->addr, addr);

	tell_of("m2", (struct md_absence){ .missed = true, .unreached = true });
	assert_false(gets_gateway("n0"));
}

static void a_grant_keeps_its_addresses_for_the_next_network(void **)
{
	assert_int_equal(add_peer("laptop", 3, "shop"), 0);
	CLEAN_FREE char *subnet = xstrdup(grant_of("laptop")->subnet);

	remove_network("shop");
	for (int i = 0; i < 3; i++) {
		CLEAN_FREE char *name = xasprintf("other%d", i);
		assert_string_not_equal(add_network(name, false)->ipam.configs.v[0].subnet, subnet);
	}
	assert_true(md_grant_fits6(grant_of("laptop"), add_network("shop", false)));

	assert_int_equal(add_peer("phone", 4, "shop"), 0);
	assert_string_not_equal(grant_of("phone")->addr, grant_of("laptop")->addr);
}

static void peers_are_limited(void **)
{
	assert_int_equal(add_peer("same-as-the-cluster", 2, "shop"), MESH_E_INVALID);
	assert_int_equal(add_peer("zero", 0, "shop"), MESH_E_INVALID);
	for (size_t i = 0; i < MD_PEERS_MAX; i++) {
		CLEAN_FREE char *name = xasprintf("p%zu", i);
		assert_int_equal(add_peer(name, (uint8_t)(3 + i), "shop"), 0);
		assert_non_null(grant_of(name)->addr);
	}
	assert_int_equal(add_peer("more", 255, "shop"), MESH_E_EXHAUSTED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_gateway_leaves_only_a_lost_machine, open_world, close_world),
		cmocka_unit_test_setup_teardown(a_grant_keeps_its_addresses_for_the_next_network, open_world,
		                                close_world),
		cmocka_unit_test_setup_teardown(peers_are_limited, open_world, close_world),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
