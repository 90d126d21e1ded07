/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which nodes an image comes from, and how it spreads over many. */
#include <stdio.h>

#include "base/core/id.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/features/images/node/share.h"
#include "control/meshd/manager/finds.h"
#include "tests/support/test.h"

#define ID_ONE "sha256:1"
#define ID_TWO "sha256:2"

static struct find_holder holder(unsigned number, const char *id, bool manager)
{
	struct find_holder h = { .manager = manager };
	snprintf(h.node.s, sizeof(h.node.s), "node%u", number);
	snprintf(h.id, sizeof(h.id), "%s", id);
	return h;
}

static void only_a_managers_word_counts_for_a_name(void **)
{
	const struct find_holder h[] = { holder(1, ID_TWO, false), holder(2, ID_ONE, true), holder(3, ID_ONE, false),
		                         holder(4, "", false) };
	struct wire_found found = { 0 };
	finds_choose(h, 4, false, &h[2].node, 0, &found);
	assert_string_equal(found.id, ID_ONE);
	assert_int_equal(found.nodes.n, 1); /* neither node1, which has another image, nor the asker */
	assert_string_equal(found.nodes.v[0], "node2");
	assert_true(found.wait);
	strs_clear(&found.nodes);
	found = (struct wire_found){ 0 };
	finds_choose(h, 1, false, &h[2].node, 0, &found);
	assert_null(found.id);
	assert_int_equal(found.nodes.n, 0);
	/* With a digest in the name the asker can check the image itself. */
	finds_choose(h, 3, true, &h[2].node, 1, &found);
	assert_int_equal(found.nodes.n, 2);
	assert_string_equal(found.nodes.v[0], "node2");
	strs_clear(&found.nodes);
}

static void the_asker_learns_where_the_original_is(void **)
{
	struct find_holder h[] = { holder(1, ID_ONE, false), holder(2, ID_ONE, false), holder(3, "", false) };
	struct wire_found found = { 0 };
	h[0].origin = holder(9, "", false).node;
	finds_choose(h, 1, true, &h[2].node, 0, &found);
	assert_string_equal(found.origin.s, "node9");
	strs_clear(&found.nodes);
	found = (struct wire_found){ 0 };
	finds_choose(h, 2, true, &h[2].node, 0, &found);
	assert_string_equal(found.origin.s, "node2");
	strs_clear(&found.nodes);
}

/*
 * All nodes but one need an image at the same moment. In each round they ask who has it, and try those nodes in the
 * order they were told. Each node sends it to SERVING_MAX others in a round.
 */
static void spread(unsigned nodes, uint64_t seed, unsigned *rounds, unsigned *most)
{
	struct mesh_rng rng;
	struct VEC(struct find_holder) have = { 0 };
	unsigned *given = xcalloc(nodes, sizeof(*given));
	bool *has = xcalloc(nodes, sizeof(*has));
	mesh_rng_seed(&rng, seed);
	vec_push(&have, holder(0, ID_ONE, true));
	has[0] = true;
	*most = 0;
	for (*rounds = 0; have.len < nodes; (*rounds)++) {
		unsigned *busy = xcalloc(nodes, sizeof(*busy));
		size_t before = have.len;
		for (unsigned k = 1; k < nodes; k++) {
			struct wire_found found = { 0 };
			const struct find_holder me = holder(k, "", false);
			if (has[k])
				continue;
			finds_choose(have.data, before, true, &me.node, mesh_rng_below(&rng, before), &found);
			for (size_t i = 0; i < found.nodes.n && !has[k]; i++) {
				unsigned from = (unsigned)atoi(found.nodes.v[i] + 4);
				if (busy[from] == SERVING_MAX)
					continue;
				busy[from]++;
				given[from]++;
				has[k] = true;
				vec_push(&have, holder(k, ID_ONE, false));
			}
			strs_clear(&found.nodes);
		}
		free(busy);
	}
	for (unsigned k = 0; k < nodes; k++)
		*most = given[k] > *most ? given[k] : *most;
	vec_fini(&have);
	free(given);
	free(has);
}

static void a_hundred_nodes_do_not_all_ask_the_same_one(void **)
{
	unsigned rounds, most;
	for (uint64_t seed = 1; seed <= 50; seed++) {
		spread(100, seed, &rounds, &most);
		/* At best 4 rounds, as the number of nodes that have it grows from 1 to 4, 16, 64, 256. */
		if (rounds > 5 || most > 5 * SERVING_MAX)
			fail_msg("seed %d: %u rounds, one node gave it to %u", (int)seed, rounds, most);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_managers_word_counts_for_a_name),
		cmocka_unit_test(the_asker_learns_where_the_original_is),
		cmocka_unit_test(a_hundred_nodes_do_not_all_ask_the_same_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
