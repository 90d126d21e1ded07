/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which pairs of nodes encrypt, and two nodes that follow the setting in virtual time. */
#include "base/core/id.h"
#include "bpf/abi.h"
#include "dataplane/parts/pairs/ends.h"
#include "dataplane/parts/pairs/pair.h"
#include "dataplane/parts/pairs/steps_file.h"
#include "tests/support/test.h"

static void addresses_decide(void **)
{
	static const struct {
		struct pair_end a, b;
		bool encrypted;
	} rows[] = {
		{ { "10.0.0.1", 24 }, { "10.0.0.2", 24 }, false },
		{ { "10.0.0.1", 24 }, { "192.168.1.2", 24 }, false },
		{ { "100.64.0.1", 32 }, { "100.100.0.2", 32 }, false },
		{ { "127.0.0.1", 8 }, { "127.0.0.2", 0 }, false },
		{ { "fd00::1", 64 }, { "fd01::2", 64 }, false },
		{ { "192.0.2.1", 24 }, { "192.0.2.2", 24 }, false },
		{ { "2001:db8::1", 64 }, { "2001:db8::2", 64 }, false },
		{ { "192.0.2.1", 24 }, { "198.51.100.2", 24 }, true },
		{ { "192.0.2.1", 24 }, { "10.0.0.2", 24 }, true },
		{ { "192.0.2.1", 32 }, { "192.0.2.2", 32 }, true },
		{ { "192.0.2.1", 24 }, { "192.0.2.200", 28 }, true }, /* only one takes the other for a neighbour */
		{ { "192.0.2.1", 24 }, { "192.0.2.2", 0 }, true },    /* a router translates the address */
		{ { "2001:db8:1::1", 64 }, { "2001:db8:2::2", 64 }, true },
		{ { "10.0.0.1", 24 }, { "0.64.0.7", 10 }, true },
		{ { "0.64.0.8", 10 }, { "0.64.0.7", 10 }, true },
		{ { "10.0.0.1", 24 }, { NULL, 0 }, true },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(pair_needs_encryption(DP_ENCRYPT_AUTO, rows[i].a, rows[i].b), rows[i].encrypted);
		assert_int_equal(pair_needs_encryption(DP_ENCRYPT_AUTO, rows[i].b, rows[i].a), rows[i].encrypted);
		assert_true(pair_needs_encryption(DP_ENCRYPT_ALWAYS, rows[i].a, rows[i].b));
		assert_false(pair_needs_encryption(DP_ENCRYPT_NEVER, rows[i].a, rows[i].b));
	}
}

static void the_prefix_is_that_of_the_address(void **)
{
	struct str_list own = { 0 };
	strs_add(&own, "192.0.2.9/16");
	strs_add(&own, "192.0.2.1/28");
	strs_add(&own, "2001:db8::1/64");

	assert_int_equal(pair_end_of("192.0.2.1", &own).prefix, 28);
	assert_int_equal(pair_end_of("2001:db8::1", &own).prefix, 64);
	assert_int_equal(pair_end_of("192.0.2.2", &own).prefix, 0);
	strs_clear(&own);
}

/* Returns how long the first probe waits. */
static int64_t first_probe(enum pair_step step, struct pair_facts facts)
{
	struct pair p = { .step = step };
	const int64_t first_turn = 3 * NS_PER_SEC;
	int64_t now = first_turn;

	pair_learn(&p, facts, NS_PER_SEC);
	while (!pair_take_probe(&p, now))
		now = pair_probe_due(&p);
	return now - first_turn;
}

static void one_node_leaves_the_handshake_to_the_other(void **)
{
	struct pair_facts facts = { .needed = true, .possible = true };
	assert_int_equal(first_probe(PAIR_CLEAR, facts), 0);

	facts.yields = true;
	assert_int_equal(first_probe(PAIR_CLEAR, facts), PAIR_YIELD_NS);
	assert_int_equal(first_probe(PAIR_ENCRYPTED, facts), PAIR_YIELD_NS);

	facts.needed = false;
	assert_int_equal(first_probe(PAIR_READY, facts), 0);
}

/* ---- two nodes ---- */

#define TICK_NS (10 * NS_PER_MS)

enum packet_kind { DATA, PROBE, ANSWER };
struct packet {
	enum packet_kind kind;
	int to;
	bool encrypted;
	uint32_t answer;
	int64_t arrives_at;
};
struct world {
	struct pair pairs[2];
	struct pair_facts facts;
	int64_t wakes_at[2]; /* Until then the daemon is stopped, or has not heard of the setting. */
	bool closed[2];      /* the plain tunnel's port, and WireGuard's */
	struct VEC(struct packet) packets;
	struct mesh_rng rng;
	int64_t now;
	unsigned lost, sent_in_clear;
};

/* Packets overtake each other. */
static void transmit(struct world *w, struct packet p)
{
	p.arrives_at = w->now + (int64_t)(mesh_rng_next(&w->rng) % 40) * TICK_NS;
	vec_push(&w->packets, p);
}

static void arrive(struct world *w, struct packet p)
{
	struct pair *here = &w->pairs[p.to];
	bool accepted = p.encrypted ? here->step >= PAIR_READY : here->step < PAIR_ENCRYPTED;
	if (!accepted || w->closed[p.encrypted]) {
		w->lost += p.kind == DATA;
		return;
	}

	if (p.kind == ANSWER && w->now >= w->wakes_at[p.to])
		pair_hear(here, p.encrypted, p.answer, w->now);
	if (p.kind != PROBE)
		return;
	uint32_t answer = ANSWER_RETURNED;
	if (p.encrypted)
		answer |= ANSWER_CAME_ENCRYPTED;
	if (here->step >= PAIR_SENDING)
		answer |= ANSWER_SENDS_ENCRYPTED;
	transmit(w, (struct packet){ ANSWER, !p.to, p.encrypted, answer });
}

static void tick(struct world *w)
{
	w->now += TICK_NS;
	for (int i = 0; i < 2; i++) {
		struct pair *p = &w->pairs[i];
		if (w->now >= w->wakes_at[i]) {
			w->facts.yields = i == 1;
			pair_learn(p, w->facts, w->now);
			if (pair_probe_due(p) && pair_probe_due(p) <= w->now && pair_take_probe(p, w->now))
				transmit(w, (struct packet){ PROBE, !i, p->facts.needed });
		}
		w->sent_in_clear += p->step < PAIR_SENDING;
		transmit(w, (struct packet){ DATA, !i, p->step >= PAIR_SENDING });
	}

	for (size_t i = w->packets.len; i-- > 0;) {
		struct packet p = w->packets.data[i];
		if (p.arrives_at > w->now)
			continue;
		vec_remove(&w->packets, i);
		arrive(w, p);
	}
}

static void run(struct world *w, int seconds)
{
	for (int64_t end = w->now + seconds * NS_PER_SEC; w->now < end;)
		tick(w);
}

static void assert_settled(const struct world *w, enum pair_step step)
{
	enum dp_pair_state state;
	for (int i = 0; i < 2; i++) {
		assert_int_equal(w->pairs[i].step, step);
		assert_true(pair_is_settled(&w->pairs[i], w->now, &state));
	}
}

static void assert_state(const struct world *w, enum dp_pair_state expected)
{
	enum dp_pair_state state;
	assert_false(pair_is_settled(&w->pairs[0], w->now, &state));
	assert_int_equal(state, expected);
}

static struct world world_of(struct pair_facts facts)
{
	struct world w = { .facts = facts };
	mesh_rng_seed(&w.rng, 1);
	return w;
}

static void no_change_loses_a_packet(void **)
{
	struct world w = world_of((struct pair_facts){ .possible = true });

	for (int round = 0; round < 200; round++) {
		w.facts.needed = !w.facts.needed;
		for (int i = 0; i < 2; i++)
			w.wakes_at[i] =
				w.now + (int64_t)(mesh_rng_next(&w.rng) % 4 * (mesh_rng_next(&w.rng) % 500)) * TICK_NS;
		run(&w, 25);
		assert_settled(&w, w.facts.needed ? PAIR_ENCRYPTED : PAIR_CLEAR);
	}
	assert_int_equal(w.lost, 0);
	vec_fini(&w.packets);
}

static void a_closed_port_cuts_nothing(void **)
{
	struct world w = world_of((struct pair_facts){ .needed = true, .possible = true });

	w.closed[true] = true;
	run(&w, 5);
	assert_state(&w, DP_PAIR_CHANGING);
	run(&w, 60);
	assert_state(&w, DP_PAIR_IN_CLEAR);
	w.closed[true] = false;
	run(&w, 10);
	assert_settled(&w, PAIR_ENCRYPTED);

	w.closed[false] = true;
	w.facts.needed = false;
	run(&w, 60);
	assert_state(&w, DP_PAIR_STILL_ENCRYPTED);
	assert_int_equal(w.lost, 0);
	vec_fini(&w.packets);
}

static void a_pair_never_falls_back(void **)
{
	struct world w = world_of((struct pair_facts){ .needed = true, .possible = true, .is_new = true });

	run(&w, 5);
	assert_settled(&w, PAIR_ENCRYPTED);
	w.facts.is_new = false;
	w.closed[true] = true;
	run(&w, 60);
	assert_state(&w, DP_PAIR_SILENT);
	w.facts.possible = false;
	run(&w, 60);
	assert_state(&w, DP_PAIR_SILENT);
	assert_int_equal(w.sent_in_clear, 0);

	w.facts = (struct pair_facts){ .possible = true };
	run(&w, 10);
	assert_settled(&w, PAIR_CLEAR);
	vec_fini(&w.packets);
}

static void an_answer_in_clear_proves_nothing(void **)
{
	struct pair p = { 0 };

	pair_learn(&p, (struct pair_facts){ .needed = true, .possible = true }, 1);
	pair_hear(&p, true, ANSWER_RETURNED, 2);
	pair_hear(&p, false, ANSWER_RETURNED | ANSWER_CAME_ENCRYPTED, 3);
	assert_int_equal(p.step, PAIR_READY);
}

static void the_file_keeps_the_steps(void **)
{
	static const char text[] = "one 3\nnone 0\nhigh 4\n 1\n\nmuch-too-long-for-the-id-of-a-node 2\ntwo 1\ncut 3";
	CLEAN_BUF struct buf again = { 0 };
	struct map steps = { 0 }, ends = { 0 };

	steps_file_parse(text, strlen(text), &steps, &ends);
	steps_file_format(&steps, &ends, &again);
	assert_string_equal(buf_str(&again), "one 3\ntwo 1\n");
	map_fini_with(&steps, free);
}

static void the_file_keeps_the_addresses(void **)
{
	static const char text[] = "one 3\none 10.0.0.1 24\ntwo 2001:db8::2 0\nbad 10.0.0 24\nwide 10.0.0.3 129\n"
				   "short 10.0.0.4\nmore 10.0.0.5 24 1\nempty 10.0.0.6 \ncut 10.0.0.7 2";
	const struct pair_end unknown = { "192.0.2.1", 24 };
	CLEAN_BUF struct buf again = { 0 };
	struct map steps = { 0 }, ends = { 0 };

	steps_file_parse(text, strlen(text), &steps, &ends);
	steps_file_format(&steps, &ends, &again);
	assert_string_equal(buf_str(&again), "one 3\none 10.0.0.1 24\ntwo 2001:db8::2 0\n");
	assert_string_equal(ends_get(&ends, "one", unknown).addr, "10.0.0.1");
	assert_string_equal(ends_get(&ends, "cut", unknown).addr, unknown.addr);

	assert_false(ends_note(&ends, "two", (struct pair_end){ "2001:db8:0::2", 0 }));
	assert_true(ends_note(&ends, "two", (struct pair_end){ "2001:db8::2", 64 }));
	assert_true(ends_note(&ends, "one", (struct pair_end){ "10.0.0.9", 24 }));
	map_fini_with(&steps, free);
	map_fini_with(&ends, free);
}

static void a_move_is_told_from_a_change_of_the_setting(void **)
{
	static const struct {
		enum dp_encrypt setting;
		struct pair_end was, now;
		bool moved;
	} rows[] = {
		{ DP_ENCRYPT_AUTO, { "192.0.2.2", 24 }, { "203.0.113.2", 24 }, true },
		{ DP_ENCRYPT_AUTO, { "192.0.2.2", 24 }, { "192.0.2.2", 32 }, true },
		{ DP_ENCRYPT_AUTO, { "198.51.100.2", 24 }, { "203.0.113.2", 24 }, true },
		{ DP_ENCRYPT_ALWAYS, { "192.0.2.2", 24 }, { "203.0.113.2", 24 }, true },
		{ DP_ENCRYPT_AUTO, { "203.0.113.2", 24 }, { "203.0.113.2", 24 }, false },
		{ DP_ENCRYPT_ALWAYS, { "192.0.2.2", 24 }, { "192.0.2.2", 24 }, false },
		/* A leader of 0.5.0 sends no prefix. */
		{ DP_ENCRYPT_AUTO, { "203.0.113.2", 0 }, { "203.0.113.2", 24 }, false },
		{ DP_ENCRYPT_ALWAYS, { "192.0.2.2", 0 }, { "192.0.2.2", 24 }, false },
	};
	const struct pair_end stays = { "192.0.2.1", 24 };

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const struct pair_end was[] = { stays, rows[i].was, stays }, now[] = { stays, rows[i].now, stays };
		assert_int_equal(ends_have_moved(rows[i].setting, was, now), rows[i].moved);
		assert_int_equal(ends_have_moved(rows[i].setting, was + 1, now + 1), rows[i].moved);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(addresses_decide),
		cmocka_unit_test(the_prefix_is_that_of_the_address),
		cmocka_unit_test(one_node_leaves_the_handshake_to_the_other),
		cmocka_unit_test(no_change_loses_a_packet),
		cmocka_unit_test(a_closed_port_cuts_nothing),
		cmocka_unit_test(a_pair_never_falls_back),
		cmocka_unit_test(an_answer_in_clear_proves_nothing),
		cmocka_unit_test(the_file_keeps_the_steps),
		cmocka_unit_test(the_file_keeps_the_addresses),
		cmocka_unit_test(a_move_is_told_from_a_change_of_the_setting),
	};
	return cmocka_run_group_tests_name("pairs", tests, NULL, NULL);
}
