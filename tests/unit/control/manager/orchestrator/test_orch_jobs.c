/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The orchestrator: global services and jobs. */
#include "tests/support/orch_services.h"

static void is_global(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
	md_service_spec_defaults(s);
	s->task.placement->constraints = (struct str_list){ 0 };
	strs_add(&s->task.placement->constraints, "node.labels.disk != slow");
}

static void global_service(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "agent", 0, is_global);
	world_run(&w);
	assert_running(&w, "agent", NULL, 3);
	world_add_node(&w, "n3");
	world_run(&w);
	assert_running(&w, "agent", NULL, 4);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n3")->meta.id, struct md_node, n,
	           smap_set(&n->spec.labels, "disk", "slow"));
	world_run(&w);
	assert_running(&w, "agent", NULL, 3);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_PAUSE);
	world_run(&w);
	assert_running(&w, "agent", NULL, 3);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_DRAIN);
	world_run(&w);
	assert_running(&w, "agent", NULL, 2);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           n->spec.availability = MD_AVAIL_ACTIVE);
	world_run(&w);
	assert_running(&w, "agent", NULL, 3);
	world_update(&w, "agent", image2);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "agent", "bb:2", 3);
	world_close(&w);
}

static void is_job(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
	s->mode.replicated_job->max_concurrent = (struct opt_u64){ true, 2 };
	s->mode.replicated_job->total_completions = (struct opt_u64){ true, 5 };
	md_service_spec_defaults(s);
	s->task.restart->condition = MD_RESTART_ANY; /* a task that has succeeded still does not run again */
}

static size_t complete(const struct world *w, const char *service)
{
	struct store_list l = store_tasks_of_service(w->s, world_service(w, service)->meta.id);
	size_t n = 0;
	for (size_t i = 0; i < l.n; i++)
		n += ((const struct md_task *)l.v[i])->status.state == MD_TASK_COMPLETE;
	return n;
}

static void end_one(struct world *w, const char *service, int state)
{
	struct store_list l = store_tasks_of_service(w->s, world_service(w, service)->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->status.state == MD_TASK_RUNNING) {
			world_status(w, t->meta.id, state, 0);
			return;
		}
	}
	fail_msg("no task of %s runs", service);
}

static void replicated_job_runs_to_its_end(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "job", 0, is_job);
	world_run(&w);
	assert_running(&w, "job", NULL, 2);
	end_one(&w, "job", MD_TASK_FAILED);
	world_run_for(&w, 6 * NS_PER_SEC);
	assert_running(&w, "job", NULL, 2);
	for (int i = 0; i < 5; i++) {
		end_one(&w, "job", MD_TASK_COMPLETE);
		world_run(&w);
	}
	assert_running(&w, "job", NULL, 0);
	assert_int_equal(complete(&w, "job"), 5);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "job", NULL, 0);
	/* A changed task template starts a new run. */
	world_update(&w, "job", image2);
	world_run(&w);
	assert_running(&w, "job", "bb:2", 2);
	assert_int_equal(complete(&w, "job"), 0);
	world_close(&w);
}

static void global_job_runs_once_a_node(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "job", 0, is_global_job);
	world_run(&w);
	assert_running(&w, "job", NULL, 3);
	for (int i = 0; i < 3; i++)
		end_one(&w, "job", MD_TASK_COMPLETE);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "job", NULL, 0);
	world_add_node(&w, "n3");
	world_run(&w);
	assert_running(&w, "job", NULL, 1);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(global_service),
		cmocka_unit_test(replicated_job_runs_to_its_end),
		cmocka_unit_test(global_job_runs_once_a_node),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
