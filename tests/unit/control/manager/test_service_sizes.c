/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What is too large is refused with its limit, and a stored service may stay as large as it is. */
#include "control/api/http/json_values.h"
#include "control/manager/admission/admission.h"
#include "control/model/objects/secret.h"
#include "tests/support/orch_services.h"

static struct world w;
static struct md_service_spec spec;

/* Submits spec as a new service, or as an update if its name is stored. error: a part of the refusal, or NULL. */
static void submit(const char *error)
{
	CLEAN_STRS struct str_list warnings = { 0 };
	struct mesh_err err = { 0 };
	char id[MESH_ID_LEN + 1];
	const struct admission a = { .store = w.s, .tx = store_tx_new(w.s, w.now), .warnings = &warnings };
	const struct md_service *old = world_service(&w, spec.name);

	int rc = old ? admission_update_service(&a, old, &spec, false, &err)
	             : admission_create_service(&a, &spec, &w.rng, id, &err);
	store_tx_free(a.tx);
	if (error ? !rc || !strstr(err.msg, error) : rc)
		fail_msg("want %s, got %d %s", error ?: "no error", rc, err.msg);
}

static void copy_spec(struct md_service_spec *to)
{
	sch_replace(&md_service_spec_schema, to, &spec);
}

/* Stores spec without admission, as an earlier version may have. */
static void store_spec(void)
{
	world_add_service(&w, spec.name, md_service_replicas(&spec), copy_spec);
}

static void set_replicas(uint64_t n)
{
	spec.mode.replicated->replicas = (struct opt_u64){ true, n };
}

static void set_variable(int bytes)
{
	strs_clear(&spec.task.container->env);
	strs_addf(&spec.task.container->env, "A=%0*d", bytes, 0);
}

static void add_configs(int n)
{
	for (int i = 0; i < n; i++) {
		struct md_config_ref *ref = LIST_ADD(&spec.task.container->configs);
		struct store_tx *tx = store_tx_new(w.s, w.now);
		mesh_id_make(&w.rng, ref->config.s);
		struct md_config *c = store_tx_create(tx, STORE_CONFIG, ref->config.s);
		c->spec.name = xstrdup(ref->config.s);
		c->spec.data = (struct bytes){ xcalloc(950000, 1), 950000 };
		assert_int_equal(world_commit(&w, tx), 0);
	}
}

static int setup(void **)
{
	world_open(&w, 1);
	spec.name = xstrdup("web");
	spec.task.runtime = xstrdup("container");
	spec.task.container = sch_new(&md_container_spec_schema);
	spec.task.container->image = xstrdup("bb:1");
	spec.task.container->isolation = xstrdup("default");
	md_service_spec_defaults(&spec);
	return 0;
}

static int teardown(void **)
{
	sch_clear(&md_service_spec_schema, &spec);
	world_close(&w);
	return 0;
}

static void replicas(void **)
{
	set_replicas(1000000);
	submit(NULL);
	set_variable(2000);
	submit("may take 1024 MiB");
	set_replicas(1000000000);
	submit("may have 1000000");

	store_spec();
	submit(NULL);
	set_replicas(1000000001);
	submit("may have 1000000");
	set_replicas(3);
	submit(NULL);
}

static void a_job_counts_its_tasks_at_once(void **)
{
	free(TAKE(spec.mode.replicated));
	spec.mode.replicated_job = XNEW(struct md_replicated_job);
	spec.mode.replicated_job->total_completions = (struct opt_u64){ true, 1000000000 };
	submit(NULL);
	spec.mode.replicated_job->max_concurrent = (struct opt_u64){ true, 1000000000 };
	submit("may have 1000000");
}

static void specs(void **)
{
	set_variable(4000000);
	submit("may take 3840 KiB:");
	set_variable(3000000);
	submit(NULL);

	store_spec();
	set_replicas(2);
	submit(NULL);
	set_variable(2000000);
	submit("may take 3840 KiB together");
	set_variable(10);
	submit(NULL);
}

static void configs(void **)
{
	add_configs(17);
	submit(NULL);
	add_configs(3);
	submit("may take 16368 KiB");

	store_spec();
	set_replicas(0);
	submit(NULL);
	add_configs(1);
	submit("may take 16368 KiB");
}

static void json_values(void **)
{
	CLEAN_BUF struct buf body = { 0 };
	struct mesh_err err = { 0 };

	/* Each round adds four values. The list and its numbers are four more. */
	buf_puts(&body, "[");
	for (size_t i = 0; i < (API_JSON_VALUES_MAX / 4) - 1; i++)
		buf_puts(&body, "{ },{\"a,\\\"[\":[\",\\\\\"]},");
	buf_puts(&body, "1,2,3");
	assert_int_equal(api_check_json_values(&body, &err), 0);

	buf_puts(&body, ",4]");
	assert_int_equal(api_check_json_values(&body, &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "has 1000001 JSON values, and may have 1000000"));
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(replicas), T(a_job_counts_its_tasks_at_once), T(specs), T(configs), cmocka_unit_test(json_values),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
