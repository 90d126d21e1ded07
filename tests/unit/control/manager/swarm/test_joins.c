/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Whether a joining node stays, waits or is refused. The cluster begins with the node m at 198.51.100.1/24. */
#include "control/manager/swarm/joins.h"
#include "control/manager/swarm/members.h"
#include "control/model/objects/cluster.h"
#include "tests/support/commit.h"

#define FAR "203.0.113.2"
#define NEAR "198.51.100.2"
#define PATIENCE (PAIR_PATIENCE_S * NS_PER_SEC)

static struct store *store;
static struct store_tx *tx;
static struct joins joins;
static struct mesh_rng rng;
static int64_t now;
static bool is_connected, is_known;

static bool connected(void *, const char *)
{
	return is_connected;
}

static bool known(void *, const char *)
{
	return is_known;
}

static void commit(void)
{
	commit_tx(store, tx);
	tx = store_tx_new(store, NS_PER_SEC);
}

static struct md_node *edit(const char *id)
{
	return store_tx_edit(tx, STORE_NODE, id);
}

static const struct md_node *get(const char *id)
{
	return store_get(store, STORE_NODE, id);
}

static struct md_node *add(const char *id, const char *addr, bool joining)
{
	struct md_node *n = store_tx_create(tx, STORE_NODE, id);
	n->joining = joining;
	n->status.state = joining ? MD_NODE_UNKNOWN : MD_NODE_READY;
	n->description.level = store_level_known;
	n->description.pairs.turn = 1;
	str_set(&n->description.hostname, id);
	str_set(&n->description.data_path_addr, addr);
	strs_addf(&n->description.host_addrs, "%s/24", addr);
	bytes_set(&n->description.wireguard, "key", 3);
	return n;
}

static void lose_key(struct md_node *n, const char *why)
{
	bytes_set(&n->description.wireguard, NULL, 0);
	str_set(&n->description.clear_why, why);
}

/* silent may be NULL. */
static void report(const char *id, uint32_t encrypted, const char *silent)
{
	struct dp_pairs *pairs = &edit(id)->description.pairs;
	sch_clear(&dp_pairs_schema, pairs);
	*pairs = (struct dp_pairs){ .turn = 1, .encrypted = encrypted, .unsettled = silent != NULL };
	if (silent)
		mesh_id_set(LIST_ADD(&pairs->listed)->node.s, silent);
}

static void step(int64_t later)
{
	commit();
	now += later;
	(void)joins_step(&joins, tx, &(struct joins_view){ connected, known, NULL, &rng }, now);
	commit();
}

#define assert_waits(id) assert_true(get(id) && get(id)->joining && get(id)->status.state == MD_NODE_UNKNOWN)
#define assert_stays(id) assert_true(get(id) && !get(id)->joining && get(id)->status.state == MD_NODE_READY)

static void assert_refused(const char *id, const char *part)
{
	const char *why = joins_refusal(&joins, id);
	assert_null(get(id));
	if (!why || !strstr(why, part))
		fail_msg("'%s' is not in: %s", part, why ?: "no refusal");
}

static int begin(void **)
{
	store = store_new();
	tx = store_tx_new(store, NS_PER_SEC);
	is_connected = is_known = true;
	mesh_rng_seed(&rng, 1);

	struct md_cluster *c = store_tx_create(tx, STORE_CLUSTER, "c");
	c->level = store_level_known;
	c->data_path_port = 5000;
	commit();
	add("m", "198.51.100.1", false);
	commit();
	return 0;
}

static int end(void **)
{
	joins_fini(&joins);
	store_tx_free(tx);
	store_free(store);
	return 0;
}

static void set_mode(enum dp_encrypt mode)
{
	((struct md_cluster *)store_tx_edit(tx, STORE_CLUSTER, "c"))->spec.encryption.mode = mode;
	commit();
}

static void a_private_cluster_has_no_wait(void **)
{
	assert_true(joins_may_wait(store, NEAR, NEAR, NEAR));
	str_set(&edit("m")->description.data_path_addr, "10.0.0.1");
	commit();
	assert_false(joins_may_wait(store, "10.1.0.2", "10.1.0.2", "10.1.0.2"));
	assert_true(joins_may_wait(store, "10.1.0.2", "10.1.0.2", "10.9.0.1")); /* behind NAT */
	assert_true(joins_may_wait(store, FAR, FAR, FAR));

	set_mode(DP_ENCRYPT_ALWAYS);
	assert_true(joins_may_wait(store, "10.1.0.2", "10.1.0.2", "10.1.0.2"));
	set_mode(DP_ENCRYPT_NEVER);
	assert_false(joins_may_wait(store, FAR, FAR, "10.9.0.1"));
}

static void a_node_that_was_welcomed_without_a_wait_stays(void **)
{
	lose_key(add("j", NEAR, true), "the nft driver cannot");
	commit();
	assert_true(joins_waits(&joins, get("j")));
	assert_int_equal(joins_greet(&joins, store, "j", &get("j")->description, now, NULL), 0);
	assert_false(joins_waits(&joins, get("j")));

	add("far", FAR, false);
	step(0);
	assert_stays("j");
}

static bool never_heard(void *, uint64_t)
{
	return false;
}

static const char *nowhere(void *, uint64_t)
{
	return NULL;
}

static void a_manager_gets_its_place_when_its_pairs_answer(void **)
{
	const struct members_view view = { &(struct raft_conf){ 0 }, 1, nowhere, never_heard, connected, NULL };
	add("j", FAR, true)->spec.role = MD_ROLE_MANAGER;
	step(0);
	assert_waits("j"); /* Its report knows of no pair yet. */
	report("j", 0, "m");
	step(PATIENCE / 2);
	(void)members_step(tx, &view, &rng);
	commit();
	assert_waits("j");
	assert_null(get("j")->manager);

	report("j", 1, NULL);
	step(0);
	assert_stays("j");
	assert_non_null(get("j")->manager);
}

static void a_closed_port_is_named(void **)
{
	add("j", FAR, true)->spec.role = MD_ROLE_MANAGER;
	report("j", 0, "m");
	step(0);
	step(PATIENCE - 1);
	assert_waits("j");
	step(1);
	assert_refused("j", "open 5001/udp between " FAR " and 198.51.100.1");
	assert_refused("j", "--encrypt=never");
	assert_true(members_past(store, "j", 0));

	add("home", "0.64.0.7", true);
	report("home", 0, "m");
	step(0);
	step(PATIENCE);
	assert_refused("home", "open 5003/udp at m");
}

static void silence_counts_only_while_both_have_the_keys(void **)
{
	lose_key(add("j", FAR, true), NULL);
	report("j", 0, "m");
	step(0);
	step(PATIENCE);
	bytes_set(&edit("j")->description.wireguard, "key", 3);
	is_known = false;
	step(0);
	step(PATIENCE);
	is_known = true;
	step(0);
	step(PATIENCE - 1);
	assert_waits("j");

	is_known = false;
	step(JOINS_LIMIT_NS);
	assert_refused("j", "between j and m has not been proven");
}

static void known_causes_are_refused_at_once(void **)
{
	lose_key(add("j", FAR, true), "the nft driver cannot");
	step(0);
	assert_refused("j", "j cannot encrypt: the nft driver cannot");

	lose_key(add("plain", NEAR, false), "no WireGuard");
	add("k", FAR, true);
	step(0);
	assert_refused("k", "plain cannot encrypt: no WireGuard");

	edit("m")->description.level = 23;
	edit("plain")->status.state = MD_NODE_DOWN;
	add("l", FAR, true);
	step(0);
	assert_refused("l", "m cannot encrypt: it runs meshd 0.5.0");
}

static void an_earlier_release_gets_no_welcome(void **)
{
	struct mesh_err err = { 0 };
	add("near", NEAR, true)->description.level = 23;
	add("j", FAR, true)->description.level = 23;
	commit();
	assert_int_equal(joins_greet(&joins, store, "near", &get("near")->description, now, &err), 0);
	assert_int_not_equal(joins_greet(&joins, store, "j", &get("j")->description, now, &err), 0);
	assert_non_null(strstr(err.msg, "j cannot encrypt: it runs meshd 0.5.0"));

	is_connected = false;
	step(2 * NS_PER_SEC);
	assert_waits("j"); /* It would show another error if it were removed while it calls. */
	step(4 * NS_PER_SEC);
	assert_null(get("j"));
}

static void absent_nodes_are_not_tested(void **)
{
	add("stopped", NEAR, false)->status.state = MD_NODE_DISCONNECTED;
	struct md_node *gone = add("gone", "198.51.100.3", false);
	gone->status.state = MD_NODE_DOWN;
	lose_key(gone, "the nft driver cannot");
	add("j", FAR, true);
	report("j", 1, "stopped");
	step(0);
	assert_stays("j");

	/* This one has only lost its daemon, and would be cut off when that returns. */
	edit("gone")->status.cause = CAUSE_MACHINE_ANSWERS;
	add("k", FAR, true);
	step(0);
	assert_refused("k", "gone cannot encrypt");
}

static void of_two_at_once_the_second_tests_their_pair(void **)
{
	lose_key(add("nft", "192.0.2.4", true), NULL);
	add("a", FAR, true);
	add("b", "192.0.2.3", true);
	report("b", 1, "a");
	report("a", 1, "b");
	step(0);
	assert_stays("a");
	assert_waits("b");

	report("b", 2, NULL);
	step(0);
	assert_stays("b");
}

static void a_join_that_never_ends_leaves_no_node(void **)
{
	((struct md_node *)store_tx_create(tx, STORE_NODE, "j"))->joining = true;
	is_connected = false;
	step(0);
	step(JOINS_AWAY_NS - 1);
	assert_waits("j");
	step(1);
	assert_refused("j", "join again");
	step(0);
	assert_int_equal(joins.nodes.count, 0);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, begin, end)
	const struct CMUnitTest tests[] = {
		T(a_private_cluster_has_no_wait),
		T(a_node_that_was_welcomed_without_a_wait_stays),
		T(a_manager_gets_its_place_when_its_pairs_answer),
		T(a_closed_port_is_named),
		T(silence_counts_only_while_both_have_the_keys),
		T(known_causes_are_refused_at_once),
		T(an_earlier_release_gets_no_welcome),
		T(absent_nodes_are_not_tested),
		T(of_two_at_once_the_second_tests_their_pair),
		T(a_join_that_never_ends_leaves_no_node),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
