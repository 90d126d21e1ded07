/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which node gets the second copy of an image, and which images the cluster needs. */
#include "control/manager/store/needed_images.h"
#include "control/features/images/spare.h"
#include "tests/support/orch_services.h"

#define PINNED "app:1@sha256:1"
#define N 4

static char one[] = "sha256:1", two[] = "sha256:2", broken[] = "no answer";
static struct md_manager_status status;
static struct md_node nodes[N];
static struct wire_holding has[N];
static struct spare_node v[N];

/* Node 0 is a manager. No node has the image; those with higher numbers have more room. */
static int reset(void **)
{
	for (size_t i = 0; i < N; i++) {
		nodes[i] = (struct md_node){ .manager = i ? NULL : &status };
		has[i] = (struct wire_holding){ .bytes = 100 };
		v[i] = (struct spare_node){ &nodes[i], 1000 + i, &has[i] };
	}
	return 0;
}

static void assert_goes_to(const char *image, size_t node, bool nameless)
{
	struct spare_plan p = spare_plan(image, v, N);
	assert_int_equal(p.verdict, SPARE_FETCH);
	assert_int_equal(p.to - v, node);
	assert_int_equal(p.nameless, nameless);
}

static void a_single_copy_gets_a_second_one(void **)
{
	assert_int_equal(spare_plan(PINNED, v, N).verdict, SPARE_FINE);
	has[0].id = one;
	assert_int_equal(spare_plan(PINNED, v, 1).verdict, SPARE_FINE);
	assert_goes_to(PINNED, 3, false);
	assert_goes_to(PINNED, 2, false); /* the first has taken some of the room */
	has[1].fetching = true;
	assert_int_equal(spare_plan(PINNED, v, N).verdict, SPARE_COMING);
	has[1] = has[0];
	assert_int_equal(spare_plan(PINNED, v, N).verdict, SPARE_FINE);
}

static void a_registry_is_copy_enough(void **)
{
	has[0] = (struct wire_holding){ .id = one, .in_registry = true };
	assert_int_equal(spare_plan(PINNED, v, N).verdict, SPARE_FINE);
}

static void nodes_that_are_full_drained_or_failed_come_last(void **)
{
	has[0].id = one;
	v[3].room = 200;
	nodes[2].spec.availability = MD_AVAIL_DRAIN;
	v[2].room = 5000;
	assert_goes_to(PINNED, 1, false);
	has[1].error = broken;
	assert_goes_to(PINNED, 2, false);
	v[2].room = 0;
	struct spare_plan p = spare_plan(PINNED, v, N);
	assert_int_equal(p.verdict, SPARE_NOWHERE);
	assert_ptr_equal(p.to, &v[1]);
}

static void a_name_without_digest_needs_two_managers(void **)
{
	has[0].id = one;
	has[3].id = two; /* neither a copy, nor a place for one */
	assert_goes_to("app:1", 2, false);
	has[2].id = one;
	assert_int_equal(spare_plan("app:1", v, N).verdict, SPARE_FINE);
	nodes[1].manager = &status;
	assert_int_equal(spare_plan(PINNED, v, N).verdict, SPARE_FINE);
	assert_goes_to("app:1", 1, false);
}

/* With the name, the manager would vouch for the worker's image, and other nodes would run it. */
static void a_workers_image_is_copied_without_its_name(void **)
{
	has[2].id = one;
	assert_goes_to("app:1", 0, true);
	has[0] = (struct wire_holding){ .id = one, .nameless = true };
	assert_int_equal(spare_plan("app:1", v, N).verdict, SPARE_FINE);
	has[2].id = two; /* built again */
	assert_goes_to("app:1", 0, true);
	has[2].id = NULL;
	struct spare_plan p = spare_plan("app:1", v, N);
	assert_int_equal(p.verdict, SPARE_NAMELESS);
	assert_ptr_equal(p.from, &v[0]);
}

static void services_without_tasks_and_previous_specs_need_their_images(void **)
{
	struct world w;
	struct wire_needs needs = { 0 };
	three_nodes(&w);
	world_add_service(&w, "web", 0, NULL);
	world_update(&w, "web", image2);
	world_update(&w, "web", image3);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n, n->status.state = MD_NODE_DOWN);
	world_run(&w);
	needed_images_tell(w.s, &needs);
	assert_int_equal(needs.images.n, 2);
	assert_true(strs_has(&needs.images, "bb:2") && strs_has(&needs.images, "bb:3"));
	assert_int_equal(needs.nodes.n, 2);
	assert_false(strs_has(&needs.nodes, world_node(&w, "n1")->meta.id));
	sch_clear(&wire_needs_schema, &needs);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_single_copy_gets_a_second_one, reset),
		cmocka_unit_test_setup(a_registry_is_copy_enough, reset),
		cmocka_unit_test_setup(nodes_that_are_full_drained_or_failed_come_last, reset),
		cmocka_unit_test_setup(a_name_without_digest_needs_two_managers, reset),
		cmocka_unit_test_setup(a_workers_image_is_copied_without_its_name, reset),
		cmocka_unit_test(services_without_tasks_and_previous_specs_need_their_images),
	};
	return cmocka_run_group_tests_name("spare", tests, NULL, NULL);
}
