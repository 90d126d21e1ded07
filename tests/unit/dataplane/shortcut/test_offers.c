/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Offers of TCP shortcuts in virtual time, to one node behind a network that may drop packets. */
#include "dataplane/parts/shortcut/offers.h"
#include "tests/support/test.h"

#define NODE 7

static struct world {
	struct offers o;
	int64_t now;
	enum way way;               /* as this node's link has it */
	enum abi_probe_kind answer; /* to offers; PROBE_PLAIN: none */
	bool passes;
	uint64_t offered, tested; /* tokens on their way */
	unsigned offers, segments, entries;
	uint16_t port; /* of the last segment */
	struct abi_shortcut entry;
} w;
static const struct abi_stream stream = { .node = NODE, .vni = 4097 };
static const struct abi_stream answers = { .node = NODE, .vni = 4096, .dmac = { 0x02, 0x50, 0, 0, 0, 1 } };

static void send_offer(void *, const struct abi_offer *offer, uint64_t token)
{
	assert_int_not_equal(offer->label.tag, 0);
	w.offered = token;
	w.offers++;
}

static void send_segment(void *, const struct abi_offer *offer, uint64_t token)
{
	w.port = offer->label.port;
	w.tested = token;
	w.segments++;
}

static void set(void *, const struct abi_offer *offer, enum abi_shortcut_state state)
{
	w.entries += state == SHORTCUT_CLOSED;
	w.entry = (struct abi_shortcut){ .label = offer->label, .state = state };
}

static struct abi_shortcut get(void *, const struct abi_stream *)
{
	return w.entry;
}

static void del(void *, const struct abi_stream *)
{
	w.entries--;
}

static void deliver(void)
{
	uint64_t offered = w.offered;
	w.offered = 0;
	if (w.answer != PROBE_PLAIN)
		offers_hear(&w.o, w.answer, offered, w.now);
	if (w.passes)
		offers_hear(&w.o, PROBE_PASSED, w.tested, w.now);
	w.tested = 0;
}

static void run(int seconds)
{
	while (seconds--) {
		w.now += NS_PER_SEC;
		offers_node(&w.o, NODE, "n2", w.way);
		offers_step(&w.o, w.now);
		deliver();
	}
}

static void expect_way(const char *text)
{
	CLEAN_BUF struct buf said = { 0 };
	offers_describe(&w.o, WAY_UNTESTED, 4789, &said);
	assert_string_equal(buf_str(&said), text);
}

static int setup(void **)
{
	static const struct offer_ops ops = { send_offer, send_segment, set, get, del };
	struct mesh_rng rng;
	mesh_rng_seed(&rng, 1);
	w = (struct world){ .now = NS_PER_SEC, .way = WAY_UNTESTED, .answer = PROBE_ACCEPTED, .passes = true };
	offers_init(&w.o, &ops, NULL, &(struct abi_stream){ .vni = ABI_PROBE_VNI }, &rng);
	return 0;
}

static int teardown(void **)
{
	offers_fini(&w.o);
	return 0;
}

static bool opens(void)
{
	offers_bulk(&w.o, &stream, w.now);
	deliver();
	return w.entry.state == SHORTCUT_OPEN;
}

static void a_shortcut_needs_a_probe_that_passed(void **)
{
	w.passes = false;
	run(5);
	expect_way("tunnel to all nodes: a firewall drops or changes TCP to port 4789");
	assert_false(opens());
	w.passes = true;
	run(10);
	expect_way("shortcut to all nodes: the link does not segment tunnels");
	assert_true(opens());
	w.way = WAY_OFFLOADED;
	run(1);
	assert_int_equal(w.entries, 0);
	assert_int_equal(offers_scope(&w.o), SHORTCUTS_FOR_ANSWERS);
}

static void where_links_segment_tunnels_only_answers_start_tests_and_get_offers(void **)
{
	w.way = WAY_OFFLOADED;
	run(30);
	assert_false(opens());
	run(30);
	assert_int_equal(w.offers, 0);

	offers_bulk(&w.o, &answers, w.now);
	deliver(); /* the test passes */
	deliver();
	assert_int_equal(w.entry.state, SHORTCUT_OPEN);
	assert_false(opens());
	assert_int_equal(offers_scope(&w.o), SHORTCUTS_FOR_ANSWERS);
	expect_way("tunnel to all nodes: the link segments tunnels");
}

static void answers_keep_the_tunnel_until_a_test_passes(void **)
{
	w.way = WAY_OFFLOADED;
	w.passes = false;
	offers_bulk(&w.o, &answers, w.now); /* the node is not known yet */
	run(5);
	assert_int_equal(w.segments, OFFERS_TRIES);
	assert_int_equal(w.entry.state, SHORTCUT_CLOSED);
	assert_int_equal(offers_scope(&w.o), SHORTCUTS_FOR_NONE);
	expect_way("tunnel to all nodes: the link segments tunnels");
	w.passes = true;
	run(10);
	assert_int_equal(offers_scope(&w.o), SHORTCUTS_FOR_ANSWERS);
}

static void a_stream_from_before_the_first_test_gets_its_offer(void **)
{
	assert_false(opens());
	run(2);
	deliver();
	assert_int_equal(w.entry.state, SHORTCUT_OPEN);
}

static void a_node_that_accepts_nothing_gets_no_segment(void **)
{
	w.answer = PROBE_OFFER;
	run(2);
	expect_way("tunnel to all nodes: the nft driver runs there");
	w.answer = PROBE_REFUSED;
	run(10);
	expect_way("tunnel to all nodes: --tcp-shortcut is off there, or IPsec is on");
	assert_int_equal(w.segments, 0);
}

static void silence_changes_no_way_and_a_lost_offer_is_repeated(void **)
{
	run(2);
	w.answer = PROBE_PLAIN;
	run(15);
	assert_int_equal(offers_scope(&w.o), SHORTCUTS_FOR_ALL);
	assert_false(opens());
	w.answer = PROBE_ACCEPTED;
	run(1);
	assert_int_equal(w.entry.state, SHORTCUT_OPEN);
}

static void a_failed_shortcut_rests_and_its_node_is_tested(void **)
{
	run(2);
	uint16_t port = w.port;
	run(10);
	assert_int_equal(w.port, port);
	assert_true(opens());
	w.entry.state = SHORTCUT_FAILED;
	run(1);
	assert_int_equal(w.segments, 3);
	assert_int_not_equal(w.port, port);
	run(9);
	assert_false(opens());
	run(1);
	assert_true(opens());
}

static void shortcuts_are_bounded_and_end_when_idle(void **)
{
	run(2);
	for (uint16_t port = 0; port < 2 * ABI_SHORTCUTS; port++) {
		offers_bulk(&w.o, &(struct abi_stream){ .node = NODE, .sport = port }, w.now);
		deliver();
	}
	for (int i = 0; i < 20; i++) {
		w.entry.sent_ns = (uint64_t)(w.now + NS_PER_SEC / 2);
		run(1);
	}
	assert_int_equal(w.entries, ABI_SHORTCUTS);
	run(1);
	assert_int_equal(w.entries, 0);
	offers_step(&w.o, w.now); /* the node has left */
	assert_int_equal(offers_scope(&w.o), SHORTCUTS_FOR_NONE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_shortcut_needs_a_probe_that_passed),
		TEST(where_links_segment_tunnels_only_answers_start_tests_and_get_offers),
		TEST(answers_keep_the_tunnel_until_a_test_passes),
		TEST(a_stream_from_before_the_first_test_gets_its_offer),
		TEST(a_node_that_accepts_nothing_gets_no_segment),
		TEST(silence_changes_no_way_and_a_lost_offer_is_repeated),
		TEST(a_failed_shortcut_rests_and_its_node_is_tested),
		TEST(shortcuts_are_bounded_and_end_when_idle),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
