/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which images a node removes by itself, and what it remembers for that. */
#include "control/image/collect.h"
#include "tests/support/images_fixture.h"

static void nothing_is_lost(void **)
{
	static const struct {
		struct image_facts image;
		bool goes;
	} rows[] = {
		{ { "pulled for a task", 1, .named = true, .in_registry = true, .fetched = true }, true },
		{ { "pushed, then deployed", 1, .named = true, .in_registry = true }, true },
		{ { "built, deployed, and its name has moved on", 1 }, true },
		{ { "a copy", 1, .named = true, .fetched = true, .origin = "ready" }, true },
		{ { "a copy from a lost node", 1, .named = true, .fetched = true, .origin = "lost" }, false },
		{ { "the same without a name", 1, .fetched = true, .origin = "lost" }, false },
		{ { "a copy from anywhere", 1, .named = true, .fetched = true }, false },
		{ { "built and deployed", 1, .named = true }, false },
		{ { "a copy that a user has tagged", 1, .named = true, .origin = "ready" }, false },
		{ { "pulled by hand, never deployed", 0, .named = true, .in_registry = true }, false },
		{ { "committed without a name", 0 }, false },
	};
	struct str_list ready = { 0 };
	strs_add(&ready, "ready");
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (image_dispensable(&rows[i].image, &ready) != rows[i].goes)
			fail_msg("%s", rows[i].image.id);
	strs_clear(&ready);
}

static void assert_plan(int64_t before, uint64_t wanted, const char *expected)
{
	struct image_facts v[] = {
		{ "c", 30, 10 }, { "kept", 5, 1000, .named = true }, { "a", 10, 10 }, { "b", 20, 10 }
	};
	struct str_list ids = { 0 };
	struct buf got = { 0 };
	image_collect_plan(v, ARRAY_SIZE(v), &(struct image_collection){ before, wanted }, &ids);
	for (size_t i = 0; i < ids.n; i++)
		buf_puts(&got, ids.v[i]);
	assert_string_equal(buf_str(&got), expected);
	buf_fini(&got);
	strs_clear(&ids);
}

static void the_oldest_go_until_there_is_room(void **)
{
	assert_plan(10, 0, "");
	assert_plan(21, 0, "ab");
	assert_plan(0, 10, "a");
	assert_plan(0, 11, "ab");
	assert_plan(0, UINT64_MAX, "abc");
}

static void a_need_survives_a_restart_and_a_users_tag_ends_it(void **state)
{
	struct fixture *f = *state;
	struct str_list refs = { 0 };
	CLEAN_FREE const struct image **v = NULL;
	load(f, f->archive);
	strs_add(&refs, "docker.io/library/mesh-demo:1");
	strs_add(&refs, "elsewhere:1");
	assert_int_equal(images_unneeded(f->im, &refs, &v), 1);
	assert_ptr_equal(v[0], images_find(f->im, "mesh-demo:2"));
	images_note_needed(f->im, &refs);
	close_store(f);
	open_store(f);
	assert_true(images_find(f->im, "mesh-demo:1")->needed_at);
	assert_false(images_find(f->im, "mesh-demo:2")->needed_at);
	assert_int_equal(images_tag(f->im, "mesh-demo:1", "mine:1", NULL), 0);
	assert_false(images_find(f->im, "mesh-demo:1")->needed_at);
	strs_clear(&refs);
}

static void on_fetch_later(uv_timer_t *t)
{
	struct images_fetch *x = t->data;
	x->done(x, MESH_E_NOT_FOUND, NULL, &(struct mesh_err){ MESH_E_NOT_FOUND, "nobody has it" });
}

static void nobody_has_it(void *timer, struct images_fetch *x)
{
	((uv_timer_t *)timer)->data = x;
	uv_timer_start(timer, on_fetch_later, 0, 0);
}

/* A registry may have a stranger's image under the name of one that was built here. */
static void a_second_copy_never_comes_from_a_registry(void **state)
{
	struct fixture *f = *state;
	const char *error = NULL;
	uv_timer_t timer;
	CLEAN_FREE char *ref = xasprintf("127.0.0.1:%d/app:1", free_port());
	uv_timer_init(&f->loop, &timer);
	images_set_source(f->im, nobody_has_it, &timer);
	images_fetch_spare(f->im, ref, NULL);
	while (images_fetching(f->im, ref, &error))
		uv_run(&f->loop, UV_RUN_ONCE);
	assert_string_equal(error, "nobody has it");
	uv_close((uv_handle_t *)&timer, NULL);
	close_store(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_lost),
		cmocka_unit_test(the_oldest_go_until_there_is_room),
		cmocka_unit_test_setup_teardown(a_need_survives_a_restart_and_a_users_tag_ends_it, setup, teardown),
		cmocka_unit_test_setup_teardown(a_second_copy_never_comes_from_a_registry, setup, teardown),
	};
	return cmocka_run_group_tests_name("collect", tests, NULL, NULL);
}
