/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Earlier forms of tasks, nodes and services. The tests of histories, releases and certificates have their conversions. */
#include "control/migrate/conversions.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "tests/support/commit.h"
#include "tests/support/migrated.h"

static void *create(struct store_tx *tx, enum store_kind k, size_t number)
{
	CLEAN_FREE char *id = xasprintf("%025zu", number);
	return store_tx_create(tx, k, id);
}

static void the_flag_of_a_task_becomes_its_replacement(void **)
{
	static const int expected[] = { MD_REPLACEMENT_RESTART, MD_REPLACEMENT_MOVE, MD_REPLACEMENT_NONE };
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	for (size_t i = 0; i < 3 * MIGRATE_OBJECTS_MAX; i++) {
		struct md_task *t = create(tx, STORE_TASK, i);
		t->spec_version.index = i % 3;
		t->old_moving = expected[i % 3] != MD_REPLACEMENT_NONE;
	}
	commit_tx(s, tx);

	assert_int_equal(migrate_all(s, 2), 2);
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		assert_int_equal(t->replacement, expected[t->spec_version.index]);
		assert_false(t->old_moving);
	}
	store_free(s);
}

static void the_texts_of_a_reboot_become_counts(void **)
{
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	create(tx, STORE_NODE, 1);
	struct md_node *n = create(tx, STORE_NODE, 2);
	n->reboot = XNEW(struct md_reboot);
	smap_set(&n->reboot->old_counts, "db", "3 2");
	smap_set(&n->reboot->old_counts, "web", "5");
	commit_tx(s, tx);

	assert_int_equal(migrate_all(s, 2), 1);
	const struct md_node *converted = store_all(s, STORE_NODE).v[1];
	const struct md_reboot *r = converted->reboot;
	assert_int_equal(r->old_counts.n, 0);
	assert_int_equal(r->counts.n, 2);
	assert_string_equal(r->counts.v[0].service.s, "db");
	assert_true(r->counts.v[0].up == 3 && r->counts.v[0].ready == 2);
	assert_true(r->counts.v[1].up == 5 && r->counts.v[1].ready == 0);
	store_free(s);
}

/* Together they exceed an entry of the log, which migrate_all checks. */
static void large_services_take_several_commands(void **)
{
	CLEAN_FREE char *large = xasprintf("%*s", 100 << 10, "");
	struct store *s = store_new();
	for (size_t i = 0; i < 50; i++) {
		struct store_tx *tx = store_tx_new(s, 1);
		struct md_service *svc = create(tx, STORE_SERVICE, i);
		svc->spec.name = xasprintf("web%zu", i);
		smap_set(&svc->spec.labels, "large", large);
		svc->previous_spec = sch_dup(&md_service_spec_schema, &svc->spec);
		commit_tx(s, tx);
	}

	assert_true(migrate_all(s, 2) > 1);
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		assert_true(svc->spec_number == 2 && svc->earlier.n == 1);
	store_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_flag_of_a_task_becomes_its_replacement),
		cmocka_unit_test(the_texts_of_a_reboot_become_counts),
		cmocka_unit_test(large_services_take_several_commands),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
