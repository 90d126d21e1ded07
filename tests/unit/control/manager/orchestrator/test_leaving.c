/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The tasks of a machine that shuts down. */
#include "control/model/labels/pod.h"
#include "tests/support/orch_services.h"

static void shut_down(struct world *w, const char *node)
{
	WORLD_EDIT(w, STORE_NODE, world_node(w, node)->meta.id, struct md_node, n, n->description.leaving = true);
	world_settle(w);
}

/* Services a and, unless it is NULL, b run on n0. Then n1 joins and n0 shuts down. */
static void begin(struct world *w, void (*a)(struct md_service_spec *), void (*b)(struct md_service_spec *))
{
	world_open(w, 1);
	world_add_service(w, "a", 1, a);
	if (b)
		world_add_service(w, "b", 1, b);
	world_run(w);
	world_add_node(w, "n1");
	shut_down(w, "n0");
}

static bool old_stays(const struct world *w, const char *service)
{
	return task_of(w, service, 0)->desired_state == MD_TASK_RUNNING;
}

static void successor_is(struct world *w, const char *service, int state, int traffic)
{
	world_status(w, task_of(w, service, 1)->meta.id, state, traffic);
	world_settle(w);
}

static void the_successor_serves_first(void **state)
{
	struct world w;
	(void)state;
	begin(&w, publish, NULL);
	assert_int_equal(task_of(&w, "a", 1)->desired_state, MD_TASK_RUNNING);
	successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_STARTING);
	world_new_leader(&w);
	world_settle(&w);
	assert_true(old_stays(&w, "a"));
	successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	assert_false(old_stays(&w, "a"));
	world_close(&w);
}

static void mounts(struct md_service_spec *s, int type, const char *source, bool read_only)
{
	*LIST_ADD(&s->task.container->mounts) = (struct md_mount){
		.type = type, .source = xstrdup(source), .target = xstrdup("/data"), .read_only = read_only
	};
}

static void writes_volume(struct md_service_spec *s)
{
	mounts(s, MD_MOUNT_VOLUME, "rows", false);
}

static void writes_folder(struct md_service_spec *s)
{
	mounts(s, MD_MOUNT_BIND, "/mnt/nfs", false);
}

static void reads_folder(struct md_service_spec *s)
{
	mounts(s, MD_MOUNT_BIND, "/mnt/nfs", true);
}

static void pinned_and_starts_first(struct md_service_spec *s)
{
	image2_first(s);
	s->task.placement = s->task.placement ? s->task.placement : sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n0");
}

static void job(struct md_service_spec *s)
{
	s->mode.replicated_job = XNEW(struct md_replicated_job);
}

static void who_stays(void **state)
{
	static const struct {
		void (*set)(struct md_service_spec *);
		bool stays;
	} table[] = {
		{ NULL, true },           { reads_folder, true }, { writes_volume, false },
		{ writes_folder, false }, { job, false },         { pinned_and_starts_first, false },
	};
	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct world w;
		begin(&w, table[i].set, NULL);
		if (old_stays(&w, "a") != table[i].stays)
			fail_msg("row %zu", i);
		world_close(&w);
	}
}

static void a_failed_successor_ends_the_wait(void **state)
{
	struct world w;
	(void)state;
	begin(&w, NULL, NULL);
	successor_is(&w, "a", MD_TASK_REJECTED, MD_TRAFFIC_NONE);
	assert_false(old_stays(&w, "a"));
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_running(&w, "a", NULL, 1);
	world_close(&w);
}

static void so_does_the_shutdown_of_the_last_node(void **state)
{
	struct world w;
	(void)state;
	begin(&w, NULL, NULL);
	shut_down(&w, "n1");
	assert_false(old_stays(&w, "a"));
	world_close(&w);
}

static void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_POD, "p");
}

static void in_pod_after_a(struct md_service_spec *s)
{
	in_pod(s);
	smap_set(&s->labels, MD_LABEL_POD_AFTER, "a");
}

static void in_pod_and_writes(struct md_service_spec *s)
{
	in_pod(s);
	writes_folder(s);
}

static void a_pod_leaves_together(void **state)
{
	struct world w;
	(void)state;
	begin(&w, in_pod, in_pod_after_a);
	assert_int_equal(task_of(&w, "b", 1)->desired_state, MD_TASK_READY);
	successor_is(&w, "a", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	assert_int_equal(task_of(&w, "b", 1)->desired_state, MD_TASK_RUNNING);
	assert_true(old_stays(&w, "a") && old_stays(&w, "b"));
	successor_is(&w, "b", MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	assert_false(old_stays(&w, "a") || old_stays(&w, "b"));
	world_close(&w);

	begin(&w, in_pod, in_pod_and_writes);
	assert_false(old_stays(&w, "a") || old_stays(&w, "b"));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_successor_serves_first),
		cmocka_unit_test(who_stays),
		cmocka_unit_test(a_failed_successor_ends_the_wait),
		cmocka_unit_test(so_does_the_shutdown_of_the_last_node),
		cmocka_unit_test(a_pod_leaves_together),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
