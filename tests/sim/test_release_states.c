/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A team's month: releases, deploys by docker's client, bad versions, migrations, rollbacks and lost leaders, in virtual
 * time. A stack has a job and a service that waits for it; the number in an image's name says how its tasks behave.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include "control/features/releases/states.h"
#include "control/model/labels/labels.h"
#include "tests/support/release_world.h"
#include "tests/support/test.h"

#define VERSIONS 64
#define ACTIONS 40

struct team {
	struct world w;
	struct mesh_rng rng;
	uint64_t seed;
	unsigned newest, web, job, commit;      /* the file has the versions web and job */
	bool ran[VERSIONS], migrated[VERSIONS]; /* as the nodes have seen it */
	uint64_t back;                          /* the release of the last rollback, if nothing came after it */
};

static bool is_bad(unsigned version)
{
	return version % 5 == 4;
}

static unsigned version_of(const struct md_task_spec *spec)
{
	return (unsigned)atoi(spec->container->image + 1);
}

#define CHECK(t, condition)                                                                                            \
	do {                                                                                                           \
		if (!(condition))                                                                                      \
			fail_msg("seed %llu: %s", (unsigned long long)(t)->seed, #condition);                          \
	} while (0)

/* ---- the nodes ---- */

/* Every third migration takes longer than a release waits for progress. */
static bool end_a_task(struct team *t)
{
	STORE_EACH(t->w.s, STORE_TASK, struct md_task, task) {
		unsigned v = version_of(&task->spec);
		bool job = task->job_iteration;
		int64_t up = t->w.now - task->status.timestamp;
		if (task->status.state != MD_TASK_RUNNING)
			continue;
		CHECK(t, !job || task->desired_state <= MD_TASK_COMPLETE);
		t->ran[v] |= !job && !is_bad(v);
		if (job ? up < (v % 3 ? 3 : 400) * NS_PER_SEC : !is_bad(v))
			continue;

		t->migrated[v] |= job && !is_bad(v);
		WORLD_EDIT(&t->w, STORE_TASK, task->meta.id, struct md_task, e, {
			e->status.state = is_bad(v) ? MD_TASK_FAILED : MD_TASK_COMPLETE;
			str_set(&e->status.err, is_bad(v) ? "exit 3" : NULL);
		});
		return true;
	}
	return false;
}

static unsigned planned(const struct team *t, const struct md_release *r, const char *service)
{
	const struct md_planned_service *p = md_planned_service(release_plan(t->w.s, r), service);
	return p ? version_of(&p->spec.task) : 0;
}

static void check_history(struct team *t)
{
	STORE_EACH(t->w.s, STORE_RELEASE, struct md_release, r) {
		if (r->state != MD_RELEASE_COMPLETED)
			continue;
		CHECK(t, !planned(t, r, "s_web") || t->ran[planned(t, r, "s_web")]);
		CHECK(t, !md_release_step(r, "s_job") || t->migrated[planned(t, r, "s_job")]);
	}
}

static void run(struct team *t, uint64_t seconds)
{
	for (; seconds--; t->w.now += NS_PER_SEC) {
		do
			world_settle(&t->w);
		while (end_a_task(t) || world_obey(&t->w));
		check_history(t);
	}
}

static const struct md_release *run_to_the_end(struct team *t)
{
	for (int i = 0; release_newest(t->w.s, "s")->state == MD_RELEASE_RUNNING; i++) {
		CHECK(t, i < 1500);
		run(t, 1);
	}
	return release_newest(t->w.s, "s");
}

/* ---- the clients ---- */

static json_t *web_spec(unsigned version)
{
	return json_pack("{s:s,s:{s:s},s:{s:{s:o}},s:{s:s}}", "Name", "s_web", "Labels", MD_LABEL_STACK, "s",
	                 "TaskTemplate", "ContainerSpec", "Image", json_sprintf("v%u", version), "UpdateConfig",
	                 "FailureAction", version % 2 ? "rollback" : "pause");
}

static json_t *step_of(json_t *spec)
{
	return json_pack("{s:s,s:s,s:O,s:o}", "Kind", "service", "Action", "update", "Name",
	                 json_object_get(spec, "Name"), "Spec", spec);
}

static void submit(struct team *t, json_t *body)
{
	CLEAN_BUF struct buf said = { 0 };
	CHECK(t, world_release(&t->w, body, &said) < 300);
	json_decref(body);
}

/* Each push has another commit, and another token of the registry. */
static void push(struct team *t)
{
	json_t *web = step_of(web_spec(t->web));
	json_t *job = step_of(json_pack("{s:s,s:{s:{}},s:{s:{s:o},s:{s:s}}}", "Name", "s_job", "Mode", "ReplicatedJob",
	                                "TaskTemplate", "ContainerSpec", "Image", json_sprintf("v%u", t->job),
	                                "RestartPolicy", "Condition", "none"));
	t->commit++;
	json_object_set_new(job, "RegistryAuth", json_sprintf("token%u", t->commit));
	json_object_set_new(web, "After",
	                    json_pack("[{s:s,s:s,s:b}]", "Service", "s_job", "Condition",
	                              "service_completed_successfully", "Required", true));
	submit(t, json_pack("{s:[o,o],s:o}", "Steps", job, web, "Commit", json_sprintf("%u", t->commit)));
	t->back = 0;
}

static void deploy_by_docker(struct team *t)
{
	const struct md_service *old = store_by_name(t->w.s, STORE_SERVICE, "s_web");
	json_auto_t *json = web_spec(t->web);
	CLEAN_STRS struct str_list warnings = { 0 };
	const struct admission a = { t->w.s, store_tx_new(t->w.s, t->w.now), &warnings };
	SCH_LOCAL(md_service_spec, spec);
	CHECK(t, !md_json_read(&md_service_spec_schema, &spec, json, "", NULL, NULL));
	CHECK(t, !admission_update_service(&a, old, &spec, false, NULL) && !world_commit(&t->w, a.tx));
	t->back = 0;
}

static void roll_back(struct team *t)
{
	uint64_t number = stack_way_back(t->w.s, "s");
	const struct md_release *to = number ? release_find(t->w.s, "s", number) : NULL;
	CHECK(t, !t->back || number < t->back);
	if (!to)
		return;

	unsigned version = planned(t, to, "s_web");
	CHECK(t, to->state == MD_RELEASE_COMPLETED && t->ran[version]);
	submit(t, json_pack("{s:[o],s:I}", "Steps", step_of(web_spec(version)), "RollbackOf", (json_int_t)number));
	CHECK(t, run_to_the_end(t)->state == MD_RELEASE_COMPLETED);
	CLEAN_FREE char *image = xasprintf("v%u", version);
	CHECK(t, world_running(&t->w, "s_web", image) == 1);
	t->back = number;
}

/* Pushes that change nothing leave the way back as it is, and run nothing. */
static void push_the_same(struct team *t)
{
	push(t);
	if (run_to_the_end(t)->state != MD_RELEASE_COMPLETED)
		return;

	uint64_t back = stack_way_back(t->w.s, "s");
	uint64_t run_of_job = world_service(&t->w, "s_job")->job_status->iteration.index;
	unsigned version = back ? planned(t, release_find(t->w.s, "s", back), "s_web") : 0;
	for (int i = 0; i <= RELEASES_KEPT; i++) {
		push(t);
		CHECK(t, run_to_the_end(t)->state == MD_RELEASE_COMPLETED);
	}
	back = stack_way_back(t->w.s, "s");
	CHECK(t, version == (back ? planned(t, release_find(t->w.s, "s", back), "s_web") : 0));
	CHECK(t, run_of_job == world_service(&t->w, "s_job")->job_status->iteration.index);
}

static void act(struct team *t)
{
	uint64_t what = mesh_rng_below(&t->rng, 16);
	if (what < 8)
		t->web = ++t->newest;
	if (what < 3)
		t->job = t->newest;

	if (what < 6)
		push(t);
	else if (what < 8)
		deploy_by_docker(t);
	else if (what < 13)
		roll_back(t);
	else if (what < 14)
		push_the_same(t);
	else
		world_new_leader(&t->w);
	run(t, mesh_rng_below(&t->rng, 2) ? mesh_rng_below(&t->rng, 4) : 15);
}

static void test_what_has_completed_did_run_and_a_rollback_ends_there(void **)
{
	const char *one = getenv("MESH_SIM_SEED"), *many = getenv("MESH_SIM_SEEDS");
	uint64_t first = one ? strtoull(one, NULL, 10) : 1, n = one ? 1 : many ? strtoull(many, NULL, 10) : 10;
	for (uint64_t seed = first; seed < first + n; seed++) {
		struct team t = { .seed = seed, .newest = 1, .web = 1, .job = 1 };
		mesh_rng_seed(&t.rng, seed);
		world_open(&t.w, seed);
		push(&t);
		CHECK(&t, run_to_the_end(&t)->state == MD_RELEASE_COMPLETED);
		for (int i = 0; i < ACTIONS; i++)
			act(&t);
		world_close(&t.w);
	}
}

static void test_a_failed_release_is_not_completed_by_another_clients_update(void **)
{
	struct team t = { .web = 1, .job = 1 };
	world_open(&t.w, 1);
	push(&t);
	run_to_the_end(&t);
	t.web = 4;
	push(&t);
	do
		world_settle(&t.w);
	while (!end_a_task(&t) && world_obey(&t.w));
	t.web = 5;
	deploy_by_docker(&t);
	assert_int_equal(run_to_the_end(&t)->state, MD_RELEASE_FAILED);
	world_close(&t.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_has_completed_did_run_and_a_rollback_ends_there),
		cmocka_unit_test(test_a_failed_release_is_not_completed_by_another_clients_update),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
