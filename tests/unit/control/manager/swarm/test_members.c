/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The managers of the cluster: from roles in the store to members of Raft, step by step. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/manager/swarm/quorum.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "tests/support/commit.h"
#include "tests/support/test.h"

static struct store *store;
static struct raft_conf conf;
static struct mesh_rng rng;
static uint64_t silent, silent_too, lost;
static size_t changed; /* number of changes in the last call */

static const char *where(void *, uint64_t member)
{
	return member == silent || member == silent_too ? NULL : "10.0.0.1:2377";
}

static bool heard(void *, uint64_t member)
{
	return member != lost;
}

static bool connected(void *, const char *node)
{
	return strcmp(node, "away") != 0;
}

static void set_role(const char *id, int role)
{
	struct store_tx *tx = store_tx_new(store, 1);
	struct md_node *n = store_get(store, STORE_NODE, id) ? store_tx_edit(tx, STORE_NODE, id)
	                                                     : store_tx_create(tx, STORE_NODE, id);
	n->spec.role = role;
	commit_tx(store, tx);
}

static uint64_t member(const char *id)
{
	const struct md_node *n = store_get(store, STORE_NODE, id);
	return n && n->manager ? n->manager->raft_id : 0;
}

/* One step of the leader. A change of members succeeds at once. */
static struct members_change look(uint64_t self)
{
	struct members_view v = { &conf, self, where, heard, connected, NULL };
	struct store_tx *tx = store_tx_new(store, 1);
	struct members_change c = members_step(tx, &v, &rng);
	changed = store_tx_changes(tx);
	commit_tx(store, tx);
	for (unsigned i = 0; i < conf.n; i++) {
		if (conf.m[i].id != c.member)
			continue;
		if (c.op == MEMBERS_PROMOTE)
			conf.m[i].voter = true;
		if (c.op == MEMBERS_REMOVE)
			conf.m[i--] = conf.m[--conf.n];
	}
	if (c.op == MEMBERS_ADD)
		conf.m[conf.n++] = (struct raft_member){ c.member, false };
	return c;
}

static void settle(uint64_t self)
{
	for (int i = 0; i < 50; i++)
		if (look(self).op == MEMBERS_KEEP && !changed)
			return;
	fail_msg("the members do not settle");
}

static int begin(void **)
{
	store = store_new();
	silent = silent_too = lost = 0;
	mesh_rng_seed(&rng, 7);
	struct store_tx *tx = store_tx_new(store, 1);
	struct md_node *n = store_tx_create(tx, STORE_NODE, "a");
	n->spec.role = MD_ROLE_MANAGER;
	n->manager = XNEW(struct md_manager_status);
	n->manager->raft_id = 1;
	commit_tx(store, tx);
	conf = (struct raft_conf){ .n = 1, .m = { { 1, true } } };
	return 0;
}

static int end(void **)
{
	store_free(store);
	return 0;
}

static void a_promoted_node_learns_before_it_votes(void **)
{
	set_role("b", MD_ROLE_MANAGER);
	assert_int_equal(look(1).op, MEMBERS_KEEP); /* the store does not know its Raft id yet */
	uint64_t b = member("b");
	assert_true(b > 1);
	assert_int_equal(look(1).op, MEMBERS_ADD);
	assert_int_equal(look(1).op, MEMBERS_PROMOTE);
	assert_int_equal(look(1).op, MEMBERS_KEEP);
	assert_int_equal(conf.n, 2);
	const struct md_node *n = store_get(store, STORE_NODE, "b");
	assert_int_equal(n->manager->reachability, MD_REACH_REACHABLE);
	assert_false(n->manager->leader);
}

static void nobody_is_added_before_it_answers(void **)
{
	set_role("b", MD_ROLE_MANAGER);
	(void)look(1);
	silent = member("b");
	assert_int_equal(look(1).op, MEMBERS_KEEP);
	silent = 0;
	assert_int_equal(look(1).op, MEMBERS_ADD);
}

static void a_demoted_node_is_another_member_when_it_comes_back(void **)
{
	set_role("b", MD_ROLE_MANAGER);
	settle(1);
	uint64_t first = member("b");
	set_role("b", MD_ROLE_WORKER);
	assert_int_equal(look(1).op, MEMBERS_REMOVE);
	settle(1);
	assert_int_equal(member("b"), 0);
	set_role("b", MD_ROLE_MANAGER);
	settle(1);
	assert_true(member("b") && member("b") != first);
}

static void a_leader_that_goes_hands_over(void **)
{
	set_role("b", MD_ROLE_MANAGER);
	set_role("c", MD_ROLE_MANAGER);
	settle(1);
	set_role("a", MD_ROLE_WORKER);
	struct members_change c = look(1);
	assert_int_equal(c.op, MEMBERS_HAND_OVER);
	assert_true(c.member == member("b") || c.member == member("c"));
	assert_int_equal(look(c.member).op, MEMBERS_REMOVE);
	settle(c.member);
	assert_int_equal(conf.n, 2);
	assert_int_equal(member("a"), 0);
}

static void nobody_goes_when_no_majority_would_be_left(void **)
{
	struct mesh_err err = { 0 };
	set_role("b", MD_ROLE_MANAGER);
	set_role("c", MD_ROLE_MANAGER);
	settle(1);
	silent = member("c");
	settle(1);
	/* Without b, only a of the two others answers. */
	assert_int_equal(members_may_go(store, store_get(store, STORE_NODE, "b"), &err), MESH_E_IN_USE);
	assert_non_null(strstr(err.msg, "1 of the 2 other managers answer"));
	set_role("b", MD_ROLE_WORKER);
	assert_int_equal(look(1).op, MEMBERS_KEEP);
	/* A manager that is down may be removed. */
	set_role("b", MD_ROLE_MANAGER);
	settle(1);
	assert_int_equal(members_may_go(store, store_get(store, STORE_NODE, "c"), &err), 0);
	set_role("c", MD_ROLE_WORKER);
	assert_int_equal(look(1).op, MEMBERS_REMOVE);
}

/* c has just lost its power, and nobody knows it yet. */
static void nobody_goes_on_the_word_of_a_lost_manager(void **)
{
	set_role("b", MD_ROLE_MANAGER);
	set_role("c", MD_ROLE_MANAGER);
	settle(1);
	lost = member("c");
	set_role("b", MD_ROLE_WORKER);
	assert_int_equal(look(1).op, MEMBERS_KEEP);
	lost = 0;
	assert_int_equal(look(1).op, MEMBERS_REMOVE);
}

static void the_last_manager_stays(void **)
{
	struct mesh_err err = { 0 };
	assert_int_equal(members_may_go(store, store_get(store, STORE_NODE, "a"), &err), MESH_E_IN_USE);
	assert_non_null(strstr(err.msg, "the last manager"));
}

/* Both of two managers are demoted at once. */
static void one_manager_is_left(void **)
{
	set_role("b", MD_ROLE_MANAGER);
	settle(1);
	set_role("a", MD_ROLE_WORKER);
	set_role("b", MD_ROLE_WORKER);
	settle(1);
	assert_int_equal(((const struct md_node *)store_get(store, STORE_NODE, "a"))->spec.role, MD_ROLE_MANAGER);
	assert_int_equal(conf.n, 1);
}

/* ---- a number of managers that is kept ---- */

static int64_t silence(void *, uint64_t m)
{
	return m == silent || m == silent_too ? 90 * INT64_C(1000000000) : 0;
}

/* One step of healing, and what follows from it; false: there was none. */
static bool heal(const struct str_map *labels, char why[300])
{
	struct members_view v = { &conf, 1, where, heard, connected, NULL };
	struct quorum_want w;
	assert_int_equal(quorum_want(labels, &w, NULL), 0);
	struct store_tx *tx = store_tx_new(store, 1);
	bool did = quorum_step(tx, &w, &v, silence, why, 300);
	commit_tx(store, tx);
	settle(1);
	return did;
}

/* A node that would lose some of the state is not promoted, by hand or by itself. */
static void an_old_release_does_not_become_a_manager(void **)
{
	struct mesh_err err = { 0 };
	struct store_tx *tx = store_tx_new(store, 1);
	struct md_cluster *c = store_tx_create(tx, STORE_CLUSTER, "x");
	c->level = store_level_known;
	struct md_node *n = store_tx_create(tx, STORE_NODE, "old");
	n->description.hostname = xstrdup("n4");
	n->description.level = store_level_known - 1;
	n->status.state = MD_NODE_READY;
	commit_tx(store, tx);
	assert_int_equal(members_may_come(store, store_get(store, STORE_NODE, "old"), &err), MESH_E_VERSION);
	assert_non_null(strstr(err.msg, "n4 runs a version of meshd that is older"));
	struct str_map labels = { 0 };
	char why[300];
	smap_set(&labels, "mesh.managers", "3");
	assert_false(heal(&labels, why));
	tx = store_tx_new(store, 1);
	((struct md_node *)store_tx_edit(tx, STORE_NODE, "old"))->description.level = store_level_known;
	commit_tx(store, tx);
	assert_int_equal(members_may_come(store, store_get(store, STORE_NODE, "old"), &err), 0);
	assert_true(heal(&labels, why));
	smap_clear(&labels);
}

static void put_worker(const char *id, const char *key, const char *value)
{
	struct store_tx *tx = store_tx_new(store, 1);
	struct md_node *n = store_tx_create(tx, STORE_NODE, id);
	n->spec.role = MD_ROLE_WORKER;
	n->status.state = MD_NODE_READY;
	if (key)
		smap_set(&n->spec.labels, key, value);
	commit_tx(store, tx);
}

static const char *message_of(const char *node)
{
	return ((const struct md_node *)store_get(store, STORE_NODE, node))->status.message;
}

static void a_lost_manager_is_replaced(void **)
{
	struct str_map labels = { 0 };
	char why[300];
	set_role("b", MD_ROLE_MANAGER);
	set_role("c", MD_ROLE_MANAGER);
	settle(1);
	put_worker("d", QUORUM_CANDIDATE, "false");
	put_worker("e", NULL, NULL);
	put_worker("away", NULL, NULL); /* ready, says the store */
	silent = member("c");
	assert_false(heal(&labels, why)); /* nobody asked for it */
	smap_set(&labels, "mesh.managers", "3");
	assert_true(heal(&labels, why));
	assert_string_equal(why, "e became a manager: c has not answered for 90 s");
	assert_string_equal(message_of("e"), "became a manager: c has not answered for 90 s");
	assert_true(member("e") && !member("d"));
	assert_true(heal(&labels, why));
	assert_non_null(strstr(why, "c was demoted: it has not answered"));
	assert_string_equal(message_of("c"), why + 2);
	assert_int_equal(member("c"), 0);
	assert_int_equal(conf.n, 3);
	assert_false(heal(&labels, why));
	smap_clear(&labels);
}

/* Five managers are lost one after the other, and there is no worker: three go on, and may lose one more. */
static void lost_managers_without_a_successor_do_not_count(void **)
{
	struct str_map labels = { 0 };
	char why[300];
	smap_set(&labels, "mesh.managers", "5");
	for (char id[] = "b"; *id <= 'e'; (*id)++)
		set_role(id, MD_ROLE_MANAGER);
	settle(1);
	assert_int_equal(conf.n, 5);
	silent = member("b");
	assert_false(heal(&labels, why)); /* four of five may lose one more, and three of four, too */
	silent_too = member("c");
	assert_true(heal(&labels, why));
	assert_non_null(strstr(why, "no worker can take its place"));
	assert_true(heal(&labels, why));
	assert_int_equal(conf.n, 3);
	assert_true(!member("b") && !member("c"));
	assert_false(heal(&labels, why));
	smap_clear(&labels);
}

static void managers_are_spread_over_a_label(void **)
{
	struct str_map labels = { 0 };
	char why[300];
	put_worker("b", "rack", "1");
	put_worker("c", "rack", "1");
	put_worker("d", "rack", "2");
	smap_set(&labels, "mesh.managers", "3");
	smap_set(&labels, "mesh.managers.spread", "rack");
	while (heal(&labels, why))
		;
	assert_true(member("b") && !member("c") && member("d"));
	smap_clear(&labels);
}

static void labels_of_the_swarm(void **)
{
	static const char *const wrong[][2] = { { "mesh.managers", "4" },
		                                { "mesh.managers.after", "1s" },
		                                { "mesh.manager", "3" } };
	struct quorum_want w;
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		struct str_map labels = { 0 };
		struct mesh_err err = { 0 };
		smap_set(&labels, wrong[i][0], wrong[i][1]);
		assert_int_equal(quorum_want(&labels, &w, &err), MESH_E_INVALID);
		assert_non_null(strstr(err.msg, wrong[i][0]));
		smap_clear(&labels);
	}
}

static void a_former_managers_certificate_is_known(void **)
{
	struct store_tx *tx = store_tx_new(store, 1);
	(void)store_tx_create(tx, STORE_CLUSTER, "c");
	commit_tx(store, tx);
	set_role("b", MD_ROLE_MANAGER);
	settle(1);
	assert_false(members_past(store, "b", 0));
	assert_false(members_past(store, "stranger", 0));
	set_role("b", MD_ROLE_WORKER);
	settle(1);
	assert_true(members_past(store, "b", 0));
	assert_true(members_past(store, "b", 1)); /* demoted at 1 */
	assert_false(members_past(store, "b", 2));
	/* Also when the node is gone, as long as the certificate lives. */
	tx = store_tx_new(store, 5);
	members_remove_node(tx, store_get(store, STORE_NODE, "b"));
	commit_tx(store, tx);
	assert_null(store_get(store, STORE_NODE, "b"));
	assert_true(members_past(store, "b", 2));
	set_role("w", MD_ROLE_WORKER);
	tx = store_tx_new(store, INT64_MAX);
	members_remove_node(tx, store_get(store, STORE_NODE, "w"));
	commit_tx(store, tx);
	assert_false(members_past(store, "w", 0)); /* it never was one */
	/* A clock that is far ahead does not make the cluster forget it, unless many have followed. */
	for (int i = 0; i < 65; i++) {
		char id[8];
		snprintf(id, sizeof(id), "p%d", i);
		assert_true(members_past(store, "b", 2));
		tx = store_tx_new(store, 1);
		((struct md_node *)store_tx_create(tx, STORE_NODE, id))->demoted = 1;
		commit_tx(store, tx);
		tx = store_tx_new(store, INT64_MAX);
		members_remove_node(tx, store_get(store, STORE_NODE, id));
		commit_tx(store, tx);
	}
	assert_false(members_past(store, "b", 2));
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, begin, end)
	const struct CMUnitTest tests[] = {
		T(a_promoted_node_learns_before_it_votes),
		T(nobody_is_added_before_it_answers),
		T(a_demoted_node_is_another_member_when_it_comes_back),
		T(a_leader_that_goes_hands_over),
		T(nobody_goes_when_no_majority_would_be_left),
		T(nobody_goes_on_the_word_of_a_lost_manager),
		T(the_last_manager_stays),
		T(one_manager_is_left),
		T(an_old_release_does_not_become_a_manager),
		T(a_lost_manager_is_replaced),
		T(lost_managers_without_a_successor_do_not_count),
		T(managers_are_spread_over_a_label),
		T(labels_of_the_swarm),
		T(a_former_managers_certificate_is_known),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
