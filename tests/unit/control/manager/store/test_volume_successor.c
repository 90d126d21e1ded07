/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which volume a service has in place of a saved one. */
#include "tests/support/volume_world.h"

#include "base/spec/folders.h"
#include "control/manager/store/successor.h"
#include "control/model/labels/labels.h"
#include "control/model/stacks/history.h"

static void set_source(struct md_service_spec *s, const char *source)
{
	struct md_container_spec *c = s->task.container;
	sch_list_clear(&md_mount_schema, &c->mounts);
	*LIST_ADD(&c->mounts) = (struct md_mount){ .type = *source == '/' ? MD_MOUNT_BIND : MD_MOUNT_VOLUME,
		                                   .source = xstrdup(source),
		                                   .target = xstrdup("/data") };
}

/* The service is in the stack shop, and has the source at /data. */
static void add(struct world *w, const char *name, const char *source)
{
	w->now += NS_PER_SEC;
	world_add_service(w, name, 0, NULL);
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, name)->meta.id, struct md_service, s, {
		smap_set(&s->spec.labels, MD_LABEL_STACK, "shop");
		set_source(&s->spec, source);
	});
}

static void change(struct world *w, const char *name, const char *source)
{
	SCH_LOCAL(md_service_spec, next);
	sch_copy(&md_service_spec_schema, &next, &world_service(w, name)->spec);
	set_source(&next, source);

	w->now += NS_PER_SEC;
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, name)->meta.id, struct md_service, s, {
		md_history_keep(s, &next, w->now);
		set_source(&s->spec, source);
	});
}

/* moved_from may be NULL. */
static void add_volume(struct world *w, const char *word, const char *moved_from)
{
	CLEAN_FREE char *name = folder_name_or_word(word);
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_volume *v = volume_edit(tx, name);

	v->path = *word == '/' ? xstrdup(word) : NULL;
	volume_copy_add(v, world_node(w, "n0"))->moved_from = xstrdup(moved_from);
	assert_int_equal(world_commit(w, tx), 0);
}

static const char *kind_of(const struct wire_successor *now)
{
	if (now->guessed)
		return "guessed";
	return now->same_data ? "moved" : "other";
}

/* The answer is "SOURCE moved", "SOURCE other", "SOURCE guessed" or "". */
static void expect(const struct world *w, struct successor_question q, const char *answer)
{
	SCH_LOCAL(wire_successor, now);
	successor_find(w->s, &q, &now);

	CLEAN_FREE char *got = now.source ? xasprintf("%s %s", now.source, kind_of(&now)) : xstrdup("");
	assert_string_equal(got, answer);
}

/* /new/data has moved from /old/data. The backup names this mount, which may be NULL. */
static void expect_noted(const char *saved, const char *mount, const char *of_db, const char *of_web,
                         const char *answer)
{
	struct world w;
	CLEAN_STRS struct str_list mounts = { 0 };
	if (mount)
		strs_add(&mounts, mount);

	world_open(&w, 1);
	add_volume(&w, "/new/data", "/old/data");
	add(&w, "db", of_db);
	add(&w, "web", of_web);
	expect(&w, (struct successor_question){ saved, mounts }, answer);
	world_close(&w);
}

static void a_volume_that_its_service_still_sees_has_none(void **)
{
	expect_noted("rows", "db /data", "rows", "pages", "");
	expect_noted("rows", "db /data", "rows{{.Task.Slot}}", "pages", "");
	expect_noted("/old/data", "db /data", "/old", "pages", "");
	expect_noted("rows", "removed /data", "other", "pages", "");
	expect_noted("/old/data", NULL, "/new/data", "/old/data", "");
}

static void only_a_move_that_the_service_has_followed_is_the_same_data(void **)
{
	expect_noted("/old/data", "db /data", "/new/data", "pages", "/new/data moved");
	expect_noted("/old/data", "db /data", "/new/data", "/old/data", "/new/data other");
	expect_noted("/old/data", NULL, "/new/data", "pages", "/new/data other");
	expect_noted("/old/data", "db /data", "/third/data", "/new/data", "/third/data other");
	expect_noted("rows", "db /data", "rows2", "pages", "rows2 other");
}

static void earlier_specs_say_who_had_a_deleted_volume(void **)
{
	struct world w;
	world_open(&w, 1);
	add(&w, "db", "rows");
	change(&w, "db", "rows2");
	change(&w, "db", "rows3");
	expect(&w, (struct successor_question){ "rows" }, "rows3 other");
	expect(&w, (struct successor_question){ "rows3" }, "");
	expect(&w, (struct successor_question){ "new" }, "");

	add(&w, "reader", "rows");
	expect(&w, (struct successor_question){ "rows" }, "");
	world_close(&w);
}

static void a_backup_without_mounts_goes_by_the_specs_since_its_time(void **)
{
	struct world w;
	world_open(&w, 1);
	add(&w, "db", "/old/data");
	int64_t before = w.now;
	change(&w, "db", "/new/data");
	add_volume(&w, "/new/data", "/old/data");
	expect(&w, (struct successor_question){ "/old/data", .saved_at = before }, "/new/data moved");

	add(&w, "web", "left");
	change(&w, "web", "pages");
	expect(&w, (struct successor_question){ "left", .saved_at = w.now + 1, .stack = "shop" }, "");
	world_close(&w);
}

static void a_stack_that_was_deployed_anew_has_no_earlier_specs(void **)
{
	struct world w;
	world_open(&w, 1);
	int64_t before = w.now;
	add(&w, "db", "/new/data");
	add_volume(&w, "/new/data", "/old/data");
	add(&w, "web", "/new/pages");
	add_volume(&w, "/new/pages", NULL);

	expect(&w, (struct successor_question){ "/old/data", .saved_at = before, .stack = "shop" }, "/new/data moved");
	expect(&w, (struct successor_question){ "/old/data", .saved_at = before, .stack = "blog" }, "/new/data other");
	expect(&w, (struct successor_question){ "/old/pages", .saved_at = before, .stack = "shop" },
	       "/new/pages guessed");
	expect(&w, (struct successor_question){ "/old/pages", .saved_at = before }, "");
	expect(&w, (struct successor_question){ "/old/pages", .saved_at = w.now, .stack = "shop" }, "");
	expect(&w, (struct successor_question){ "named", .saved_at = before, .stack = "shop" }, "");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_volume_that_its_service_still_sees_has_none),
		cmocka_unit_test(only_a_move_that_the_service_has_followed_is_the_same_data),
		cmocka_unit_test(earlier_specs_say_who_had_a_deleted_volume),
		cmocka_unit_test(a_backup_without_mounts_goes_by_the_specs_since_its_time),
		cmocka_unit_test(a_stack_that_was_deployed_anew_has_no_earlier_specs),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
