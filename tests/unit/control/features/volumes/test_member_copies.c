/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A member goes to the copy of its slot, also if its service has had another name. */
#include "tests/support/volume_world.h"

static void members(struct md_service_spec *s)
{
	rows(s);
	smap_set(&s->labels, "mesh.stateful", "true");
}

static void members_on_n2(struct md_service_spec *s)
{
	members(s);
	s->task.placement = s->task.placement ?: sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n2");
}

static void remove_service(struct world *w, const char *name)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	store_tx_delete(tx, STORE_SERVICE, world_service(w, name)->meta.id);
	assert_int_equal(world_commit(w, tx), 0);
}

/* The members 1 and 2 of the service a have their files on n1 and n0. */
static void members_on_n1_and_n0(struct world *w)
{
	cluster(w);
	node_is(w, "n0", MD_NODE_READY, MD_AVAIL_PAUSE);
	node_is(w, "n2", MD_NODE_READY, MD_AVAIL_PAUSE);
	world_add_service(w, "a", 2, members);
	world_run(w);
	node_is(w, "n0", MD_NODE_READY, MD_AVAIL_ACTIVE);
	node_is(w, "n2", MD_NODE_READY, MD_AVAIL_ACTIVE);
	assert_string_equal(where(w, "a", 1), "n1");
	assert_string_equal(where(w, "a", 2), "n0");
	report(w, "n0", "rows", MB, 2);
	report(w, "n1", "rows", MB, 1);
}

static void rename_members(struct world *w, const char *from, const char *to, uint64_t replicas)
{
	remove_service(w, from);
	world_add_service(w, to, replicas, members);
	world_run_for(w, 10 * NS_PER_SEC);
}

static void renamed_members_keep_their_copies(void **)
{
	struct world w;
	members_on_n1_and_n0(&w);
	rename_members(&w, "a", "b", 2);
	assert_string_equal(where(&w, "b", 1), "n1");
	assert_string_equal(where(&w, "b", 2), "n0");

	rename_members(&w, "b", "c", 1);
	assert_string_equal(where(&w, "c", 1), "n1");
	scale(&w, "c", 3);
	assert_string_equal(where(&w, "c", 2), "n0");
	assert_string_equal(where(&w, "c", 3), "n2");

	node_is(&w, "n1", MD_NODE_READY, MD_AVAIL_PAUSE);
	rename_members(&w, "c", "a", 3);
	assert_says(where(&w, "a", 1), "waits for volume rows on n1");
	assert_string_equal(where(&w, "a", 3), "n2");
	world_close(&w);
}

static void members_join_those_of_their_slots(void **)
{
	struct world w;
	members_on_n1_and_n0(&w);
	world_add_service(&w, "b", 2, members);
	world_run(&w);
	assert_string_equal(where(&w, "b", 1), "n1");
	assert_string_equal(where(&w, "b", 2), "n0");
	world_close(&w);
}

static void a_member_waits_if_two_removed_services_had_its_slot(void **)
{
	struct world w;
	members_on_n1_and_n0(&w);
	remove_service(&w, "a");
	world_add_service(&w, "other", 2, members_on_n2);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_string_equal(where(&w, "other", 1), "n2");
	report(&w, "n2", "rows", MB, 3);

	rename_members(&w, "other", "b", 1);
	assert_says(where(&w, "b", 1), "a on n1");
	assert_says(where(&w, "b", 1), "other on n2");
	rename_members(&w, "b", "a", 2);
	assert_string_equal(where(&w, "a", 1), "n1");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(renamed_members_keep_their_copies),
		cmocka_unit_test(members_join_those_of_their_slots),
		cmocka_unit_test(a_member_waits_if_two_removed_services_had_its_slot),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
