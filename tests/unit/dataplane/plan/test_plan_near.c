/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which tasks get the connections of a virtual IP that prefers near ones. Task tK has 10.0.1.1K and runs on nK. */
#include "tests/unit/dataplane/plan/plan_world.h"

#define ZONE "node.labels.zone"

static void apply(struct world *w, struct dp_delta *d)
{
	desired_apply(&w->desired, d);
	pass(w);
}

static void set_zone(struct world *w, int k, const char *zone)
{
	struct dp_delta *d = delta(2, false);
	CLEAN_FREE char *id = xasprintf("n%d", k), *addr = xasprintf("192.0.2.%d", k);
	node(d, id, addr);
	d->changes.v[0].node->hostname = xstrdup(id);
	if (zone)
		smap_set(&d->changes.v[0].node->labels, ZONE, zone);
	apply(w, d);
}

static void set_task(struct world *w, int k, const char *whose, int state)
{
	struct dp_delta *d = delta(2, false);
	CLEAN_FREE char *id = xasprintf("t%d", k), *on = xasprintf("n%d", k), *addr = xasprintf("10.0.1.1%d", k);
	endpoint(d, id, "blue", whose, on, addr, state);
	apply(w, d);
}

static void set_silent(struct world *w, const char *node)
{
	map_put(&w->silent, node, w);
	desired_touch_nodes(&w->desired, &w->silent);
	pass(w);
}

/* n1, which plans, and n2 are in the east, n3 is in the west, and n4 has no label. */
static void four_nodes(struct world *w, bool split)
{
	static const char *const zones[] = { "east", "east", "west", NULL };
	struct dp_delta *d = delta(1, true);
	*w = (struct world){ .scoped = true };
	network(d, "blue", 4097, "10.0.1.0/24", "10.0.1.1");
	struct dp_service *web = service(d, "web", "blue", "10.0.1.2");
	strs_add(&web->near, DP_NEAR_NODE);
	strs_add(&web->near, ZONE);
	if (split) {
		share(web, "web", 90);
		share(web, "canary", 10);
	}
	apply(w, d);
	for (int k = 1; k <= 4; k++) {
		set_zone(w, k, zones[k - 1]);
		set_task(w, k, split && k > 2 ? "canary" : "web", DP_SERVING);
	}
}

/* The numbers of the tasks that get new flows. All four stay backends, for their open ones. */
static const char *chosen(const struct world *w)
{
	static char text[5];
	const struct item *i = service_item(w);
	size_t n = 0;
	assert_int_equal(i->backends.len, 4);
	for (size_t k = 0; k < 4; k++)
		if (i->backends.data[k].state == DP_SERVING && !i->backends.data[k].spare)
			text[n++] = (char)('1' + k);
	text[n] = '\0';
	return text;
}

static void the_nearest_tasks_that_serve_are_chosen(void **)
{
	struct world w;
	four_nodes(&w, false);
	assert_string_equal(chosen(&w), "1");
	set_task(&w, 1, "web", DP_DRAINING);
	assert_string_equal(chosen(&w), "2");
	set_task(&w, 1, "web", DP_STARTING);
	assert_string_equal(chosen(&w), "2");
	set_silent(&w, "n2");
	assert_string_equal(chosen(&w), "34");
	assert_false(service_item(&w)->backends.data[1].spare); /* that would end the affinity of its clients */
	set_silent(&w, "n3");
	set_silent(&w, "n4");
	assert_string_equal(chosen(&w), "234");
	world_fini(&w);
}

static void the_choice_follows_the_labels_of_nodes(void **)
{
	struct world w;
	four_nodes(&w, false);
	set_task(&w, 1, "web", DP_STARTING);
	set_zone(&w, 4, "east");
	assert_string_equal(chosen(&w), "24");
	set_zone(&w, 1, "west");
	assert_string_equal(chosen(&w), "3");
	set_zone(&w, 1, NULL);
	set_zone(&w, 4, NULL);
	assert_string_equal(chosen(&w), "234");
	world_fini(&w);
}

static void a_split_keeps_its_weights(void **)
{
	struct world w;
	four_nodes(&w, true);
	assert_string_equal(chosen(&w), "134");
	set_zone(&w, 4, "east");
	assert_string_equal(chosen(&w), "14");
	assert_int_equal(service_item(&w)->backends.data[0].weight, 9 * service_item(&w)->backends.data[3].weight);
	world_fini(&w);
}

static void a_split_keeps_its_weights_while_a_task_is_ejected(void **)
{
	struct world w;
	struct dp_delta *d = delta(2, false);
	four_nodes(&w, true);
	endpoint(d, "t3", "blue", "canary", "n3", "10.0.1.13", DP_SERVING);
	*LIST_ADD(&d->changes.v[0].endpoint->ports) = (struct dp_port_state){ 80, DP_PORT_HUNG };
	apply(&w, d);
	assert_string_equal(chosen(&w), "14");
	assert_int_equal(service_item(&w)->backends.data[0].weight, 9 * service_item(&w)->backends.data[3].weight);

	set_task(&w, 4, "canary", DP_DRAINING);
	assert_string_equal(chosen(&w), "13");
	world_fini(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_nearest_tasks_that_serve_are_chosen),
		cmocka_unit_test(the_choice_follows_the_labels_of_nodes),
		cmocka_unit_test(a_split_keeps_its_weights),
		cmocka_unit_test(a_split_keeps_its_weights_while_a_task_is_ejected),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
