/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/id.h"
#include "base/core/mem.h"
#include "dataplane/state/hset.h"
#include "tests/support/test.h"

struct thing {
	int other;
	uint8_t key[5];
};

static void *toggle(struct hset *h, struct thing *t, bool *in)
{
	*in = !*in;
	return *in ? hset_put(h, t) : hset_del(h, t->key);
}

/* Compares with an array that tells which items are in the set. */
static void a_set_finds_what_is_in_it(void **)
{
	static struct thing things[3000];
	static bool in[ARRAY_SIZE(things)];
	struct hset h = HSET(struct thing, key);
	struct mesh_rng r;
	size_t count = 0, seen = 0;
	mesh_rng_seed(&r, 11);
	for (uint16_t i = 0; i < ARRAY_SIZE(things); i++)
		memcpy(things[i].key + 1, &i, sizeof(i));
	assert_null(hset_get(&h, things[0].key));
	assert_null(hset_del(&h, things[0].key));
	for (int step = 0; step < 40000; step++) {
		size_t i = mesh_rng_below(&r, ARRAY_SIZE(things));
		assert_ptr_equal(hset_get(&h, things[i].key), in[i] ? &things[i] : NULL);
		void *had = in[i] ? &things[i] : NULL;
		bool again = in[i] && mesh_rng_below(&r, 2);
		assert_ptr_equal(again ? hset_put(&h, &things[i]) : toggle(&h, &things[i], &in[i]), had);
	}
	for (size_t i = 0; i < ARRAY_SIZE(things); i++) {
		assert_ptr_equal(hset_get(&h, things[i].key), in[i] ? &things[i] : NULL);
		count += in[i];
	}
	HSET_FOREACH(&h, struct thing, t)
		seen += in[t - things];
	assert_int_equal(seen, count);
	assert_int_equal(h.count, count);
	hset_fini(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_set_finds_what_is_in_it) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
