/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The last specs of a service, and the way back to one of them. */
#include "control/manager/admission/admission.h"
#include "control/model/stacks/history.h"
#include "tests/support/migrated.h"
#include "tests/support/orch_services.h"

static void open_with_web(struct world *w)
{
	three_nodes(w);
	world_add_service(w, "web", 3, NULL);
	world_run_for(w, NS_PER_SEC);
}

static int finish(struct world *w, struct store_tx *tx, int rc)
{
	if (rc || !store_tx_changes(tx))
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(w, tx), 0);
	world_run_for(w, 60 * NS_PER_SEC);
	return rc;
}

/* Changes the spec of "web" as a request does. */
#define UPDATE(w, change)                                                                                              \
	do {                                                                                                           \
		struct str_list warnings = { 0 };                                                                      \
		struct admission a = { (w)->s, store_tx_new((w)->s, (w)->now), &warnings };                            \
		struct md_service_spec *s = sch_dup(&md_service_spec_schema, &world_service(w, "web")->spec);          \
		change;                                                                                                \
		int rc_ = admission_update_service(&a, world_service(w, "web"), s, false, NULL);                       \
		assert_int_equal(finish(w, a.tx, rc_), 0);                                                             \
		sch_free(&md_service_spec_schema, s);                                                                  \
		strs_clear(&warnings);                                                                                 \
	} while (0)

/* number 0: to the previous spec. */
static int roll_back(struct world *w, uint64_t number, struct mesh_err *err)
{
	struct str_list warnings = { 0 };
	struct admission a = { w->s, store_tx_new(w->s, w->now), &warnings };
	int rc = number ? admission_rollback_service_to(&a, world_service(w, "web"), number, err)
	                : admission_rollback_service(&a, world_service(w, "web"), err);
	strs_clear(&warnings);
	return finish(w, a.tx, rc);
}

/* expected: "number=image " for each spec, oldest first. */
static void assert_history(const struct world *w, const char *expected)
{
	struct md_history h;
	struct buf text = { 0 };
	md_history_read(world_service(w, "web"), &h);
	for (size_t i = 0; i < h.n; i++)
		buf_printf(&text, "%llu=%s ", (unsigned long long)h.v[i].number, h.v[i].spec.task.container->image);
	assert_string_equal(buf_str(&text), expected);
	buf_fini(&text);
	md_history_fini(&h);
}

static void every_change_is_kept_and_can_be_returned_to(void **)
{
	struct mesh_err err = { 0 };
	struct world w;
	open_with_web(&w);
	assert_history(&w, "1=bb:1 ");
	UPDATE(&w, image2(s));
	UPDATE(&w, image2(s));
	UPDATE(&w, image3(s));
	assert_history(&w, "1=bb:1 2=bb:2 3=bb:3 ");
	assert_int_equal(roll_back(&w, 1, NULL), 0);
	assert_running(&w, "web", "bb:1", 3);
	assert_int_equal(update_state(&w, "web"), MD_UPDATE_ROLLBACK_COMPLETED);
	assert_int_equal(roll_back(&w, 1, NULL), 0);
	assert_history(&w, "1=bb:1 2=bb:2 3=bb:3 4=bb:1 ");
	assert_int_equal(roll_back(&w, 0, NULL), 0);
	assert_running(&w, "web", "bb:3", 3);
	assert_history(&w, "1=bb:1 2=bb:2 3=bb:3 4=bb:1 5=bb:3 ");
	assert_int_equal(roll_back(&w, 6, &err), MESH_E_NOT_FOUND);
	assert_non_null(strstr(err.msg, "has no version 6: its history has 1 to 5"));
	world_close(&w);
}

static void a_return_over_a_forced_update_replaces_no_task(void **)
{
	struct world w;
	open_with_web(&w);
	UPDATE(&w, s->mode.replicated->replicas.v = 2);
	UPDATE(&w, s->task.force_update++);
	size_t tasks = store_count(w.s, STORE_TASK);
	assert_int_equal(roll_back(&w, 1, NULL), 0);
	assert_running(&w, "web", "bb:1", 3);
	assert_int_equal(store_count(w.s, STORE_TASK), tasks + 1);
	world_close(&w);
}

static void scaling_pushes_no_other_change_out(void **)
{
	struct world w;
	open_with_web(&w);
	UPDATE(&w, image2(s));
	UPDATE(&w, image3(s));
	for (uint64_t i = 0; i < 12; i++)
		UPDATE(&w, s->mode.replicated->replicas.v = 1 + i % 2);
	assert_history(&w, "1=bb:1 2=bb:2 8=bb:3 9=bb:3 10=bb:3 11=bb:3 12=bb:3 13=bb:3 14=bb:3 15=bb:3 ");
	assert_int_equal(roll_back(&w, 1, NULL), 0);
	assert_running(&w, "web", "bb:1", 3);
	world_close(&w);
}

static void the_history_is_bounded(void **)
{
	CLEAN_FREE char *large = memset(xcalloc(MD_HISTORY_BYTES / 3 + 1, 1), 'x', MD_HISTORY_BYTES / 3);
	struct world w;
	open_with_web(&w);
	for (uint64_t i = 0; i < 11; i++)
		UPDATE(&w, s->mode.replicated->replicas.v = i % 2);
	assert_history(&w, "3=bb:1 4=bb:1 5=bb:1 6=bb:1 7=bb:1 8=bb:1 9=bb:1 10=bb:1 11=bb:1 12=bb:1 ");
	UPDATE(&w, str_set(&s->task.container->pull_auth, "another token"));
	assert_int_equal(world_service(&w, "web")->spec_number, 12);
	for (int i = 0; i < 4; i++)
		UPDATE(&w, (large[i] = 'y', smap_set(&s->labels, "large", large)));
	assert_history(&w, "14=bb:1 15=bb:1 16=bb:1 ");
	world_close(&w);
}

static void forget_history(struct md_service *s)
{
	while (s->earlier.n)
		bytes_set(&s->earlier.v[--s->earlier.n].spec, NULL, 0);
	s->spec_number = 0;
	s->spec_since = 0;
}

static void a_service_without_a_history_gets_one(void **)
{
	struct world w;
	open_with_web(&w);
	UPDATE(&w, image3(s));
	UPDATE(&w, image2(s));
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, old, forget_history(old));
	assert_int_equal(migrate_all(w.s, w.now), 1);
	w.index = store_index(w.s);
	assert_history(&w, "1=bb:3 2=bb:2 ");
	UPDATE(&w, str_set(&s->task.container->image, "bb:1"));
	assert_history(&w, "1=bb:3 2=bb:2 3=bb:1 ");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_change_is_kept_and_can_be_returned_to),
		cmocka_unit_test(a_return_over_a_forced_update_replaces_no_task),
		cmocka_unit_test(scaling_pushes_no_other_change_out),
		cmocka_unit_test(the_history_is_bounded),
		cmocka_unit_test(a_service_without_a_history_gets_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
