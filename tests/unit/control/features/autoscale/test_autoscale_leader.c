/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader scales services by the reports of its nodes. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/features/autoscale/autoscale.h"
#include "control/features/autoscale/autoscaler.h"
#include "control/features/autoscale/scale.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

static void autoscaled(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.autoscale", "1-9");
	smap_set(&s->labels, "mesh.autoscale.connections", "100");
	s->task.resources = sch_new(&md_resource_requirements_schema);
	s->task.resources->reservations = XNEW(struct md_resources);
	s->task.resources->reservations->nano_cpus = 1000000000; /* each of two nodes has four */
}

static void many(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.autoscale", "1-2000");
	smap_set(&s->labels, "mesh.autoscale.connections", "100");
}

/* Every node reports for its tasks, with so many connections to each. */
static void report(struct world *w, uint64_t each)
{
	const struct md_service *s = world_service(w, "web");
	STORE_EACH(w->s, STORE_NODE, struct md_node, n) {
		struct wire_load l = { .service = { { 0 } } };
		struct wire_loads all = { 0 };
		struct store_list tasks = store_tasks_of_service(w->s, s->meta.id);
		mesh_id_set(l.service.s, s->meta.id);
		for (size_t i = 0; i < tasks.n; i++) {
			const struct md_task *t = tasks.v[i];
			l.tasks +=
				md_task_wanted(t) && t->status.state == MD_TASK_RUNNING && streq(t->node.s, n->meta.id);
		}
		l.open = each * l.tasks;
		*LIST_ADD(&all.services) = l;
		int64_t at = autoscaler_report(w->b, n->meta.id, &all, w->now);
		w->wake = at < w->wake ? at : w->wake;
		free(all.services.v);
	}
}

static void balanced(struct md_service_spec *s)
{
	autoscaled(s);
	smap_set(&s->labels, "mesh.autoscale.balanced", "true");
}

static void the_leader_scales(void **)
{
	struct world w;
	world_open(&w, 1);
	(void)world_add_node(&w, "n1");
	(void)world_add_service(&w, "web", 2, balanced);
	world_run(&w);
	assert_int_equal(world_running(&w, "web", NULL), 2);
	for (int i = 0; i < 5; i++, world_run_for(&w, NS_PER_SEC))
		report(&w, 250);
	assert_true(world_running(&w, "web", NULL) >= 5);
	for (int i = 0; i < 5; i++, world_run_for(&w, NS_PER_SEC))
		report(&w, 250);
	/* There is room for eight; no task was made that has to wait. */
	assert_int_equal(world_running(&w, "web", NULL), 8);
	assert_int_equal(store_tasks_of_service(w.s, world_service(&w, "web")->meta.id).n, 8);
	assert_non_null(strstr(world_service(&w, "web")->scale->why, "no more have room: no suitable node "
	                                                             "(insufficient resources on 2 nodes)"));
	/* A new leader knows nothing, and leaves things as they are. */
	size_t commits = w.commits;
	world_new_leader(&w);
	world_run_for(&w, 600 * NS_PER_SEC);
	assert_int_equal(w.commits, commits);
	for (int i = 0; i < 123; i++, world_run_for(&w, NS_PER_SEC))
		report(&w, 10);
	assert_int_equal(world_running(&w, "web", NULL), 1);
	assert_int_equal(md_service_replicas(&world_service(&w, "web")->spec), 2);
	world_close(&w);
}

static void named(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.autoscale", "1-9");
	smap_set(&s->labels, "mesh.autoscale.connections", "100");
	smap_set(&s->labels, "mesh.autoscale.requests", "20");
	smap_set(&s->labels, "mesh.http.port", "80");
}

static void report_requests(struct world *w, uint64_t each)
{
	STORE_EACH(w->s, STORE_NODE, struct md_node, n) {
		struct wire_requests r = { .rate = each * 1000 };
		mesh_id_set(r.service.s, world_service(w, "web")->meta.id);
		int64_t at = autoscaler_report(w->b, n->meta.id, &(struct wire_loads){ .requests = { &r, 1 } }, w->now);
		w->wake = at < w->wake ? at : w->wake;
	}
}

static void the_leader_withholds_tasks_until_requests_are_balanced(void **)
{
	struct world w;
	world_open(&w, 1);
	(void)world_add_node(&w, "n1");
	(void)world_add_node(&w, "n2");
	(void)world_add_service(&w, "web", 1, named);
	world_run(&w);
	for (int i = 0; i < 10; i++, world_run_for(&w, NS_PER_SEC))
		report(&w, 250);
	assert_non_null(strstr(world_service(&w, "web")->scale->withheld, "250 open connections"));
	/* Other numbers cause no write, and a new leader does not take the words back. */
	size_t commits = w.commits;
	for (uint64_t i = 0; i < 60; i++, world_run_for(&w, NS_PER_SEC))
		report(&w, 250 - i);
	assert_int_equal(w.commits, commits);
	world_new_leader(&w);
	world_run_for(&w, 3 * NS_PER_SEC);
	assert_non_null(world_service(&w, "web")->scale->withheld);
	report(&w, 10);
	world_run_for(&w, 2 * NS_PER_SEC);
	assert_null(world_service(&w, "web")->scale->withheld);
	/* Two of the three nodes run no task. */
	for (int i = 0; i < 5; i++, world_run_for(&w, NS_PER_SEC)) {
		report(&w, 3);
		report_requests(&w, 30);
	}
	assert_int_equal(world_running(&w, "web", NULL), 5);
	assert_string_equal(world_service(&w, "web")->scale->why, "90 requests a second, 20 a task wanted");
	/* The proxies fall silent. */
	for (int i = 0; i < 140; i++, world_run_for(&w, NS_PER_SEC))
		report(&w, 3);
	assert_int_equal(world_running(&w, "web", NULL), 1);
	world_close(&w);
}

/* A thousand nodes that report each second cause one step a second, and no write. */
static void many_nodes_are_no_storm(void **)
{
	struct world w;
	size_t steps = 0;
	world_open(&w, 1);
	for (int i = 1; i < 1000; i++) {
		char name[16];
		snprintf(name, sizeof(name), "n%d", i);
		(void)world_add_node(&w, name);
	}
	(void)world_add_service(&w, "web", 1000, many);
	world_run(&w);
	assert_int_equal(world_running(&w, "web", NULL), 1000);
	size_t commits = w.commits;
	for (int s = 0; s < 10; s++) {
		STORE_EACH(w.s, STORE_NODE, struct md_node, n) {
			struct wire_load l = { .tasks = 1, .open = 95 };
			struct wire_loads all = { { &l, 1 } };
			mesh_id_set(l.service.s, world_service(&w, "web")->meta.id);
			int64_t at = autoscaler_report(w.b, n->meta.id, &all, w.now);
			w.wake = at < w.wake ? at : w.wake;
			w.now += NS_PER_SEC / 1000;
			for (; w.wake <= w.now; steps++)
				(void)world_step(&w);
		}
	}
	assert_int_equal(w.commits, commits);
	assert_in_range(steps, 9, 11);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_leader_scales),
		cmocka_unit_test(the_leader_withholds_tasks_until_requests_are_balanced),
		cmocka_unit_test(many_nodes_are_no_storm),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
