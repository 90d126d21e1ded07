/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The runner of the store's conversions, and that of its level. */
#include "control/migrate/store.h"
#include "control/model/objects/cluster.h"
#include "tests/support/test.h"

constexpr int64_t NOW = 1000;
constexpr int64_t EARLIER = 7;

static struct store *store_at(unsigned level, int64_t volumes_since)
{
	struct store *s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	CLEAN_BUF struct buf cmd = { 0 };
	struct md_cluster *c = store_tx_create(tx, STORE_CLUSTER, "c");
	c->level = level;
	c->volumes_since = volumes_since;
	store_tx_encode(tx, &cmd);
	store_tx_free(tx);
	assert_int_equal(store_apply(s, 1, cmd.data, cmd.len, NULL), 0);
	return s;
}

static bool has_work(const struct store *s)
{
	struct store_tx *tx = store_tx_new(s, NOW);
	bool work = migrate_store(tx);
	assert_int_equal(store_tx_changes(tx) > 0, work);
	store_tx_free(tx);
	return work;
}

static void an_empty_store_needs_nothing(void **)
{
	struct store *s = store_new();
	assert_false(has_work(s));
	store_free(s);
}

static void each_earlier_level_rises_once(void **)
{
	for (unsigned level = 0; level <= store_level_known; level++) {
		struct store *s = store_at(level, 0);
		uint64_t index = store_index(s);
		assert_int_equal(has_work(s), level < STORE_LEVEL_OLDEST);
		assert_int_equal(migrate_loaded_store(s, &index, NOW, NULL), 0);
		assert_int_equal(store_level(s), level < STORE_LEVEL_OLDEST ? STORE_LEVEL_OLDEST : level);
		assert_false(has_work(s));
		store_free(s);
	}
}

static int64_t volumes_since_after(unsigned level, int64_t before)
{
	struct store *s = store_at(level, before);
	assert_int_equal(migrate_loaded_store(s, &(uint64_t){ 1 }, NOW, NULL), 0);
	int64_t since = store_cluster(s)->volumes_since;
	store_free(s);
	return since;
}

static void only_a_store_from_before_volumes_notes_when_they_came(void **)
{
	assert_int_equal(volumes_since_after(5, 0), NOW);
	assert_int_equal(volumes_since_after(6, 0), 0);
	assert_int_equal(volumes_since_after(21, EARLIER), EARLIER);
}

/* The last entries of a log need not be commands, so its index may be ahead of the store's. */
static void commands_follow_the_given_index(void **)
{
	struct store *s = store_at(21, 0);
	uint64_t index = 40;
	assert_int_equal(migrate_loaded_store(s, &index, NOW, NULL), 0);
	assert_true(index > 40);
	assert_int_equal(store_index(s), index);

	uint64_t again = index;
	assert_int_equal(migrate_loaded_store(s, &again, NOW, NULL), 0);
	assert_int_equal(again, index);
	store_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_empty_store_needs_nothing),
		cmocka_unit_test(each_earlier_level_rises_once),
		cmocka_unit_test(only_a_store_from_before_volumes_notes_when_they_came),
		cmocka_unit_test(commands_follow_the_given_index),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
