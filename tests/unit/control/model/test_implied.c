/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/model/implied.h"
#include "control/model/json.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"
#include "tests/support/test.h"

/* Texts have ' for ". */
static const char terse[] = "{'TaskTemplate':{'ContainerSpec':{'Image':'a','Privileges':{'Seccomp':{},'AppArmor':{}},"
			    "'Mounts':[{'Type':'bind','BindOptions':{}}]},'RestartPolicy':{}},"
			    "'UpdateConfig':{},'RollbackConfig':{},'EndpointSpec':{}}";
static const char named[] =
	"{'TaskTemplate':{'ContainerSpec':{'Image':'a','Privileges':{'Seccomp':{'Mode':'default'},"
	"'AppArmor':{'Mode':'default'}},'Mounts':[{'Type':'bind','BindOptions':{'Propagation':'rprivate'}}]},"
	"'RestartPolicy':{'Condition':'any','MaxAttempts':0}},"
	"'UpdateConfig':{'FailureAction':'pause','Order':'stop-first'},"
	"'RollbackConfig':{'FailureAction':'pause','Order':'stop-first'},'EndpointSpec':{'Mode':'vip'}}";
static const char other[] =
	"{'TaskTemplate':{'ContainerSpec':{'Image':'a','Privileges':{'Seccomp':{'Mode':'unconfined'},"
	"'AppArmor':{'Mode':'disabled'}},'Mounts':[{'Type':'bind','BindOptions':{'Propagation':'rslave'}}]},"
	"'RestartPolicy':{'Condition':'none','MaxAttempts':3}},"
	"'UpdateConfig':{'FailureAction':'rollback','Order':'start-first'},"
	"'RollbackConfig':{'FailureAction':'continue','Order':'start-first'},'EndpointSpec':{'Mode':'dnsrr'}}";
static const char bare[] = "{'TaskTemplate':{'ContainerSpec':{'Image':'a'}}}";

static struct md_service_spec *spec_of(const char *text)
{
	struct md_service_spec *s = sch_new(&md_service_spec_schema);
	CLEAN_FREE char *json = xstrdup(text);
	for (char *p = json; (p = strchr(p, '\''));)
		*p = '"';
	assert_int_equal(md_json_decode(&md_service_spec_schema, s, json, strlen(json), NULL, NULL), 0);
	return s;
}

/* Frees s. */
static void assert_spec(struct md_service_spec *s, const char *text)
{
	struct md_service_spec *want = spec_of(text);
	assert_true(sch_equal(&md_service_spec_schema, s, want));
	sch_free(&md_service_spec_schema, want);
	sch_free(&md_service_spec_schema, s);
}

static void answers_name_what_is_implied(void **)
{
	static const char *const rows[][2] = { { terse, named }, { named, named }, { other, other }, { bare, bare } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_service_spec *s = spec_of(rows[i][0]);
		md_service_spec_spell_out(s);
		assert_spec(s, rows[i][1]);
	}
}

static void an_order_that_was_stored_empty_reads_as_before(void **)
{
	struct md_service_spec *spec = spec_of(terse);
	struct md_service s = { .spec = *spec };
	md_service_spell_out(&s);
	assert_true(s.spec.update->failure_action == MD_FAILURE_PAUSE && !s.spec.update->order);
	md_service_spec_name_orders(&s.spec);
	assert_int_equal(s.spec.update->order, MD_ORDER_STOP_FIRST);
	sch_free(&md_service_spec_schema, spec);
}

static void another_spelling_is_no_change(void **)
{
	static const struct {
		const char *stored, *given, *want;
	} rows[] = { { terse, named, terse }, { named, terse, named }, { terse, other, other }, { named, other, other },
		     { other, terse, terse }, { other, named, named }, { terse, bare, bare },   { other, bare, bare } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_service_spec *stored = spec_of(rows[i].stored), *s = spec_of(rows[i].given);
		md_service_spec_spell_like(s, stored);
		assert_spec(s, rows[i].want);
		sch_free(&md_service_spec_schema, stored);
	}
}

static void a_rollback_beside_start_first_gets_no_order(void **)
{
	static const char unset[] = "{'UpdateConfig':{'Order':'start-first'},'RollbackConfig':{}}";
	static const char given[] = "{'UpdateConfig':{'Order':'start-first'},'RollbackConfig':{'Order':'stop-first'}}";
	static const char *const rows[][2] = { { unset, given }, { given, unset }, { unset, unset } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_service_spec *stored = spec_of(rows[i][0]), *s = spec_of(rows[i][1]);
		md_service_spec_spell_like(s, stored);
		md_service_spec_name_orders(s);
		assert_spec(s, rows[i][1]);
		sch_free(&md_service_spec_schema, stored);
	}
}

static void a_missing_endpoint_spec_means_vip(void **)
{
	const char *const texts[] = {
		bare, "{'TaskTemplate':{'ContainerSpec':{'Image':'a'}},'EndpointSpec':{'Mode':'vip'}}"
	};
	for (size_t i = 0; i < 2; i++) {
		struct md_service_spec *stored = spec_of(texts[i]), *s = spec_of(texts[!i]);
		md_service_spec_spell_like(s, stored);
		assert_true(md_template_equal(s, stored));
		sch_free(&md_service_spec_schema, stored);
		sch_free(&md_service_spec_schema, s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(answers_name_what_is_implied),
		                            cmocka_unit_test(an_order_that_was_stored_empty_reads_as_before),
		                            cmocka_unit_test(another_spelling_is_no_change),
		                            cmocka_unit_test(a_rollback_beside_start_first_gets_no_order),
		                            cmocka_unit_test(a_missing_endpoint_spec_means_vip) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
