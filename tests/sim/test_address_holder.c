/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Nodes elect the holder of an address in virtual time, while machines die, daemons stop and the network splits. Each
 * node has a kernel, which answers probes and ARP whatever its daemon does. A client follows the last announcement.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include "tests/sim/address_world.h"

/* ---- deaths -------------------------------------------------------------------------------------- */

static void test_another_has_it_within_half_a_second(void **)
{
	for (uint64_t seed = 1; seed <= 40; seed++) {
		struct world w;
		int dead = 1 + (int)(seed % 3);
		begin(&w, 2 + dead - (int)(seed % 2), seed);
		for (int i = 0; i < dead; i++)
			die(&w.nodes[i]);
		run(&w, 3 * NS_PER_SEC);
		assert_int_equal(holder(&w), dead);
		assert_int_equal(w.takes, 1);
		assert_in_range(w.unanswered, 100 * MS, 400 * MS);
		end(&w);
	}
}

static void test_a_node_that_returns_takes_nothing_back(void **)
{
	struct world w;
	begin(&w, 3, 1);
	die(&w.nodes[0]);
	run(&w, 20 * NS_PER_SEC);
	count_anew(&w);
	start(&w.nodes[0]);
	run(&w, 20 * NS_PER_SEC);
	assert_int_equal(holder(&w), 1);
	assert_int_equal(w.takes + w.unanswered, 0);
	end(&w);
}

static void test_answers_leave_the_dead_holder(void **)
{
	struct world w;
	begin(&w, 3, 1);
	move_to(&w, 1);
	run(&w, NS_PER_SEC);
	assert_int_equal(w.nodes[2].e.redirects.len, 0);
	die(&w.nodes[0]);
	run(&w, 5 * NS_PER_SEC);
	for (int i = 1; i < 3; i++) {
		const struct election_redirects *r = &w.nodes[i].e.redirects;
		assert_int_equal(r->len, 1);
		assert_true(r->data[0].from == name_of(0) && r->data[0].to == name_of(1));
	}
	end(&w);
}

static void test_only_nodes_on_the_link_and_in_the_list_take_it(void **)
{
	struct world w;
	make(&w, 4, 1);
	w.nodes[1].off_link = true;
	w.listed = 3;
	start_all(&w);
	die(&w.nodes[0]);
	run(&w, NS_PER_SEC);
	assert_int_equal(holder(&w), 2);
	die(&w.nodes[2]);
	run(&w, 20 * NS_PER_SEC);
	assert_int_equal(answering(&w), 0);
	end(&w);
}

/* ---- links and proxies that do not answer -------------------------------------------------------- */

static void test_it_leaves_a_deaf_link_for_one_that_hears(void **)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		struct world w;
		int deaf = 1 + (int)(seed % 2);
		begin(&w, deaf + 1, seed);
		for (int i = 0; i < deaf; i++)
			w.nodes[i].unplugged = true;
		run(&w, 20 * NS_PER_SEC);
		assert_int_equal(holder(&w), deaf);
		assert_int_equal(instance(&w, 0)->fault, DP_FAULT_LINK_DEAF);
		assert_in_range(w.unanswered, 2000 * MS, 3600 * MS);
		w.nodes[0].unplugged = false;
		run(&w, 1100 * MS);
		assert_int_equal(instance(&w, 0)->fault, DP_FAULT_NONE);
		assert_int_equal(holder(&w), deaf);
		end(&w);
	}
}

static void run_without_fault(struct world *w, int64_t ns)
{
	for (; ns > 0; ns -= 10 * MS) {
		run(w, 10 * MS);
		for (int i = 0; i < w->n; i++)
			assert_int_equal(instance(w, i)->fault, DP_FAULT_NONE);
	}
}

static void test_a_quiet_link_and_a_loss_on_all_links_are_not_deaf(void **)
{
	for (uint64_t seed = 1; seed <= 20; seed++) {
		struct world w;
		begin(&w, 3, seed);
		w.isolated = seed % 2;
		stop(&w.nodes[2]); /* it asks at other moments than the others */
		start(&w.nodes[2]);
		run(&w, 3 * NS_PER_SEC + (int64_t)mesh_rng_below(&w.rng, 1000) * MS);
		w.no_gateway = true;
		run_without_fault(&w, 12 * NS_PER_SEC);
		w.no_gateway = false;
		run_without_fault(&w, 5 * NS_PER_SEC);
		assert_int_equal(w.takes, 0);
		w.nodes[0].side = 1;
		run_without_fault(&w, 5 * NS_PER_SEC);
		w.nodes[0].side = 0;
		run_without_fault(&w, 3 * NS_PER_SEC);
		assert_int_equal(holder(&w), 0);
		end(&w);
	}
}

static void test_the_node_with_the_best_proxy_holds_it(void **)
{
	struct world w;
	begin(&w, 4, 1);
	for (int i = 0; i < 4; i++) {
		w.nodes[i].e.proxy_fault = DP_FAULT_PROXY_PROBLEM;
		run(&w, 2 * NS_PER_SEC);
	}
	run(&w, 20 * NS_PER_SEC);
	assert_int_equal(w.takes, 0);
	w.nodes[0].e.proxy_fault = w.nodes[1].e.proxy_fault = DP_FAULT_PROXY_SILENT;
	run(&w, NS_PER_SEC);
	assert_int_equal(holder(&w), 2);
	move_to(&w, 1);
	w.nodes[3].e.proxy_fault = DP_FAULT_NONE;
	run(&w, 11 * NS_PER_SEC);
	assert_int_equal(holder(&w), 3);
	assert_int_equal(w.unanswered, 0);
	for (int dead = 3; dead > 1; dead--) {
		die(&w.nodes[dead]);
		run(&w, 20 * NS_PER_SEC);
		assert_int_equal(holder(&w), dead - 1);
	}
	assert_int_equal(w.takes, 4);
	end(&w);
}

/* ---- daemons that do not run --------------------------------------------------------------------- */

static void test_a_restarted_daemon_keeps_it(void **)
{
	for (int n = 1; n <= 3; n++) {
		struct world w;
		begin(&w, n, 1);
		stop(&w.nodes[0]);
		run(&w, 8 * NS_PER_SEC);
		start(&w.nodes[0]);
		run(&w, 30 * NS_PER_SEC);
		assert_int_equal(holder(&w), 0);
		assert_int_equal(w.takes + w.unanswered, 0);
		end(&w);
	}
}

static void test_a_daemon_that_stays_away_loses_it(void **)
{
	for (uint64_t seed = 1; seed <= 12; seed++) {
		struct world w;
		begin(&w, 2 + (int)(seed % 2), seed);
		if (seed % 4 < 2)
			stop(&w.nodes[0]);
		else
			w.nodes[0].pause = w.now + 20 * NS_PER_SEC;
		for (int i = 0; i < 160; i++) {
			run(&w, 100 * MS);
			assert_false(instance_is_contested(instance(&w, 1)));
		}
		assert_true(instance(&w, 1)->holds && answering(&w) == 1 && w.client_goes_to == 1);
		if (!w.nodes[0].runs)
			start(&w.nodes[0]);
		run(&w, 10 * NS_PER_SEC);
		assert_int_equal(holder(&w), 1);
		assert_true(w.takes == 1 && !w.unanswered);
		end(&w);
	}
}

static void test_the_last_daemon_leaves_it_in_its_kernel(void **)
{
	struct world w;
	begin(&w, 3, 1);
	for (int i = 0; i < 3; i++) {
		w.nodes[i].e.resigned = true;
		w.nodes[i].due = 0;
		run(&w, 100 * MS);
		assert_int_equal(instance(&w, i)->holds, i == 2);
		stop(&w.nodes[i]);
	}
	run(&w, 60 * NS_PER_SEC);
	start(&w.nodes[0]);
	run(&w, 30 * NS_PER_SEC);
	assert_true(!instance(&w, 0)->holds && instance(&w, 0)->rival && !w.unanswered);
	die(&w.nodes[2]);
	run(&w, 2 * NS_PER_SEC);
	assert_int_equal(holder(&w), 0);
	end(&w);
}

static void test_starved_daemons_move_nothing(void **)
{
	for (uint64_t seed = 1; seed <= 6; seed++) {
		struct world w;
		begin(&w, 3, seed);
		w.loss = 2;
		for (int round = 0; round < 60; round++) {
			for (int i = 0; i < w.n; i++)
				if (w.now > w.nodes[i].pause + 10 * MS && mesh_rng_below(&w.rng, 2))
					w.nodes[i].pause = w.now + (int64_t)mesh_rng_below(&w.rng, 3500) * MS;
			run(&w, NS_PER_SEC);
		}
		assert_int_equal(w.takes + w.unanswered, 0);
		end(&w);
	}
}

static void test_a_pause_of_all_machines_moves_nothing(void **)
{
	struct world w;
	begin(&w, 3, 1);
	w.now += 60 * NS_PER_SEC;
	run(&w, 20 * NS_PER_SEC);
	assert_int_equal(holder(&w), 0);
	assert_int_equal(w.takes, 0);
	end(&w);
}

/* ---- planned moves ------------------------------------------------------------------------------- */

/* A bit for each node that gets the packets which node i does not know. */
static unsigned keepers(const struct world *w, int i)
{
	struct ip_addrs all = { 0 };
	unsigned bits = 0;
	election_keepers(&w->nodes[i].e, instance(w, i), &all);
	for (size_t k = 0; k < all.len; k++)
		bits |= 1u << (all.data[k].b[15] - via_of(0).b[15]);
	vec_fini(&all);
	return bits;
}

static void test_a_move_has_no_gap_and_former_holders_get_their_packets(void **)
{
	struct world w;
	begin(&w, 3, 1);
	for (int to = 1; to < 3; to++) {
		move_to(&w, to);
		for (int ms = 0; ms < 10; ms++) {
			run(&w, MS);
			assert_int_equal(keepers(&w, to), instance(&w, to)->holds ? (1u << to) - 1 : 0);
		}
		assert_int_equal(holder(&w), to);
		assert_int_equal(instance(&w, 0)->turn, w.turn);
	}
	assert_int_equal(keepers(&w, 0), 2 | 4); /* for a client that has missed the announcements */
	stop(&w.nodes[1]);                       /* an upgrade */
	run(&w, 30 * NS_PER_SEC);
	assert_int_equal(keepers(&w, 2), 1 | 2);
	start(&w.nodes[1]);
	run(&w, NS_PER_SEC);
	assert_int_equal(keepers(&w, 2), 1 | 2);
	instance(&w, 1)->keeps = false;
	run(&w, NS_PER_SEC);
	assert_int_equal(keepers(&w, 2), 1);
	die(&w.nodes[0]);
	run(&w, 7 * NS_PER_SEC);
	assert_int_equal(keepers(&w, 2), 0);
	assert_false(election_doubts(&w.nodes[2].e, instance(&w, 2)));
	assert_true(w.takes == 2 && !w.unanswered);
	end(&w);
}

static void test_a_node_that_leaves_the_cluster_says_so(void **)
{
	struct world w;
	begin(&w, 3, 1);
	election_quit(&w.nodes[0].e, &(struct contacts_io){ on_probe, on_send, &w.nodes[0] }, w.now);
	stop(&w.nodes[0]);
	w.nodes[0].has_until = 0;
	run(&w, 10 * MS);
	assert_int_equal(holder(&w), 1);
	end(&w);
}

static void test_an_offer_that_nobody_takes_goes_to_the_next(void **)
{
	struct world w;
	begin(&w, 3, 1);
	stop(&w.nodes[1]);
	w.nodes[0].e.resigned = true;
	run(&w, 2 * NS_PER_SEC);
	assert_int_equal(holder(&w), 2);
	assert_int_equal(w.unanswered, 0);
	end(&w);
}

/* ---- splits -------------------------------------------------------------------------------------- */

static void test_after_a_split_the_side_with_a_witness_keeps_it(void **)
{
	for (uint64_t seed = 1; seed <= 24; seed++) {
		struct world w;
		int cut = (int)(seed % 3);
		begin(&w, 3, seed);
		w.nodes[cut].side = 1;
		run(&w, (seed % 2 ? 7000 : 30000) * MS);
		assert_true(has(&w.nodes[cut]));
		w.nodes[cut].side = 0;
		run(&w, 200 * MS);
		assert_int_equal(holder(&w), cut ? 0 : 1);
		count_anew(&w);
		run(&w, 20 * NS_PER_SEC);
		assert_int_equal(w.takes + w.unanswered, 0);
		end(&w);
	}
}

/* Would the node that gets the client's packets reset a connection of node i? */
static bool resets(const struct world *w, int i)
{
	int at = w->client_goes_to;
	return at != i && !w->nodes[at].side && !(keepers(w, at) & 1u << i) &&
	       !election_doubts(&w->nodes[at].e, instance(w, at));
}

static void test_a_restarted_holder_resets_nothing_of_the_former_one(void **)
{
	struct world w;
	begin(&w, 2, 1);
	move_to(&w, 1);
	run(&w, 2 * NS_PER_SEC);
	assert_int_equal(w.client_goes_to, 1);
	stop(&w.nodes[1]);
	run(&w, 500 * MS);
	start(&w.nodes[1]);
	for (int ms = 0; ms < 2000; ms++) {
		assert_false(resets(&w, 0));
		run(&w, MS);
	}
	assert_false(election_doubts(&w.nodes[1].e, instance(&w, 1)));
	end(&w);
}

static void test_a_short_loss_resets_nothing_and_the_holder_stays(void **)
{
	for (uint64_t seed = 1; seed <= 120; seed++) {
		struct world w;
		begin(&w, 2 + (int)(seed % 3), seed);
		int cut = seed % 4 ? 0 : 1, ms = seed % 5 ? 400 + (int)mesh_rng_below(&w.rng, 4600) : 5000;
		for (int t = 0; t < ms + 8000; t++) {
			w.nodes[cut].side = t < ms;
			if (t == ms) /* it answers ARP before it has heard any node */
				w.client_goes_to = cut;
			run(&w, MS);
			assert_false(resets(&w, 0));
			assert_false(t >= ms && resets(&w, 1));
		}
		assert_int_equal(holder(&w), 0);
		end(&w);
	}
}

static void test_a_node_that_cannot_reach_the_holder_believes_the_others(void **)
{
	struct world w;
	begin(&w, 3, 1);
	w.nodes[1].deaf_to = 0;
	run(&w, 5 * NS_PER_SEC);
	count_anew(&w);
	run(&w, 30 * NS_PER_SEC);
	assert_int_equal(holder(&w), 0);
	assert_int_equal(w.takes, 0);
	end(&w);
}

static void test_a_node_without_the_others_gives_way_on_the_link(void **)
{
	for (int cut = 0; cut < 3; cut++) {
		struct world w;
		begin(&w, 3, 1);
		w.nodes[cut].unheard = true;
		run(&w, 8 * NS_PER_SEC);
		assert_int_equal(holder(&w), cut ? 0 : 1);
		count_anew(&w);
		run(&w, 30 * NS_PER_SEC);
		assert_int_equal(w.takes + w.unanswered, 0);
		end(&w);
	}
}

/* ---- other machines ------------------------------------------------------------------------------ */

static void test_an_address_of_another_machine_is_never_taken(void **)
{
	struct world w;
	make(&w, 2, 1);
	w.checking = w.stranger = true;
	start_all(&w);
	assert_true(instance_is_contested(instance(&w, 0)) && instance(&w, 0)->rival_mac[5] == NODES_MAX);
	w.checking = false;
	tell_all(&w);
	run(&w, 20 * NS_PER_SEC);
	assert_int_equal(w.takes, 0);
	w.stranger = false;
	run(&w, 4 * NS_PER_SEC);
	assert_int_equal(w.takes, 1);
	w.stranger = true;
	run(&w, 20 * NS_PER_SEC);
	assert_true(instance_is_contested(instance(&w, holder(&w))));
	end(&w);
}

static void test_an_address_that_is_created_again_is_free(void **)
{
	struct world w;
	begin(&w, 2, 1);
	w.checking = true;
	tell(&w.nodes[1]);
	run(&w, 300 * MS);
	w.nodes[0].has_until = 0;
	tell(&w.nodes[0]);
	for (int i = 0; i < 200; i++) {
		run(&w, 10 * MS);
		assert_false(instance(&w, 0)->holds || instance_is_contested(instance(&w, 1)));
	}
	assert_true(instance(&w, 0)->checked && instance(&w, 1)->checked && !instance(&w, 1)->rival);
	end(&w);
}

static void test_nobody_takes_an_address_that_is_being_removed(void **)
{
	const struct election_address other = { { { [15] = 1 } }, .routed = true };
	struct world w;
	begin(&w, 2, 1);
	election_set(&w.nodes[0].e, &other, 1, w.now);
	election_send(&w.nodes[0].e, &(struct contacts_io){ on_probe, on_send, &w.nodes[0] }, w.now);
	stop(&w.nodes[0]);
	w.nodes[0].has_until = 0;
	run(&w, 900 * MS);
	assert_true(!w.takes && !instance(&w, 1)->holder);
	end(&w);
}

static void test_a_routed_address_has_a_holder_and_no_arp(void **)
{
	struct world w;
	make(&w, 3, 1);
	w.routed = true;
	start_all(&w);
	assert_int_equal(holder(&w), 0);
	assert_int_equal(instance(&w, 0)->claims, 1);
	die(&w.nodes[2]); /* the router has sent clients to it, too */
	run(&w, 400 * MS);
	const struct election_redirects *r = &w.nodes[1].e.redirects;
	assert_true(r->len == 1 && r->data[0].from == name_of(2) && r->data[0].to == name_of(0));
	die(&w.nodes[0]);
	run(&w, 400 * MS);
	assert_int_equal(holder(&w), 1);
	end(&w);
}

static void test_forged_and_recorded_heartbeats_do_nothing(void **)
{
	struct world w;
	struct node *n = &w.nodes[1];
	struct buf forged = { 0 };
	struct heartbeat h;
	begin(&w, 3, 1);
	move_to(&w, 1);
	while (!n->inbox.len || n->inbox.data[0].kind != HEARTBEAT || n->inbox.data[0].from)
		run(&w, MS);
	struct packet offer = n->inbox.data[0];
	assert_true(heartbeat_decode(offer.bytes, offer.len, &h) && h.entries[0].node == name_of(1));
	run(&w, NS_PER_SEC);
	move_to(&w, 0);
	run(&w, NS_PER_SEC);
	count_anew(&w);
	for (int i = 0; i < 40; i++) {
		h.entries[0].term = 100;
		h.echo = n->e.contacts.offset + (uint64_t)n->e.contacts.stamped_at;
		h.stamp += NS_PER_SEC * 10;
		buf_clear(&forged);
		heartbeat_encode(&h, (uint8_t[HEARTBEAT_SECRET]){ 8 }, &forged);
		election_hear(&n->e, forged.data, forged.len, w.now);
		deliver(n, offer);
		run(&w, 500 * MS);
		if (i == 5) {
			stop(n);
			start(n);
		}
	}
	assert_int_equal(holder(&w), 0);
	assert_int_equal(w.takes + w.unanswered, 0);
	buf_fini(&forged);
	end(&w);
}

/* ---- random faults ------------------------------------------------------------------------------- */

static void fault(struct world *w)
{
	struct node *n = &w->nodes[mesh_rng_below(&w->rng, (uint64_t)w->n)];
	switch (mesh_rng_below(&w->rng, 10)) {
	case 0:
		die(n);
		break;
	case 1:
		stop(n);
		break;
	case 2:
		n->pause = w->now + (int64_t)mesh_rng_below(&w->rng, 15000) * MS;
		break;
	case 3:
		n->side = !n->side;
		break;
	case 4:
		n->deaf_to = (int)mesh_rng_below(&w->rng, (uint64_t)w->n);
		break;
	case 5:
		n->unheard = !n->unheard;
		break;
	case 6:
		move_to(w, n->index);
		break;
	case 7:
		w->loss = (unsigned)mesh_rng_below(&w->rng, 60);
		break;
	default:
		n->e.resigned = n->runs;
		if (!n->runs)
			start(n);
	}
}

static void heal(struct world *w)
{
	w->loss = 0;
	for (int i = 0; i < w->n; i++) {
		struct node *n = &w->nodes[i];
		n->side = 0;
		n->pause = 0;
		n->unheard = false;
		n->deaf_to = NOBODY;
		if (n->e.resigned)
			stop(n);
		if (!n->runs)
			start(n);
	}
}

static unsigned env(const char *name, unsigned otherwise)
{
	const char *text = getenv(name);
	return text ? (unsigned)strtoul(text, NULL, 10) : otherwise;
}

static unsigned running_seed;

static void test_one_holder_after_any_faults(void **)
{
	unsigned one = env("MESH_SIM_SEED", 0), seeds = env("MESH_SIM_SEEDS", 100);
	for (running_seed = one ? one : 1; running_seed <= (one ? one : seeds); running_seed++) {
		struct world w;
		begin(&w, 2 + (int)(running_seed % (NODES_MAX - 1)), running_seed);
		for (int i = 0; i < 12; i++) {
			fault(&w);
			run(&w, (int64_t)mesh_rng_below(&w.rng, mesh_rng_below(&w.rng, 2) ? 300 : 6000) * MS);
		}
		heal(&w);
		run(&w, 3 * NS_PER_SEC);
		assert_int_equal(answering(&w), 1);
		run(&w,
		    10 * NS_PER_SEC); /* a planned move may be due, and the client may have missed all announcements */
		count_anew(&w);
		run(&w, 15 * NS_PER_SEC);
		int last = holder(&w);
		assert_int_equal(w.takes + w.unanswered, 0);
		die(&w.nodes[last]);
		run(&w, NS_PER_SEC);
		(void)holder(&w);
		assert_true(w.unanswered <= 400 * MS);
		end(&w);
	}
	running_seed = 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_another_has_it_within_half_a_second),
		cmocka_unit_test(test_a_node_that_returns_takes_nothing_back),
		cmocka_unit_test(test_answers_leave_the_dead_holder),
		cmocka_unit_test(test_only_nodes_on_the_link_and_in_the_list_take_it),
		cmocka_unit_test(test_it_leaves_a_deaf_link_for_one_that_hears),
		cmocka_unit_test(test_a_quiet_link_and_a_loss_on_all_links_are_not_deaf),
		cmocka_unit_test(test_the_node_with_the_best_proxy_holds_it),
		cmocka_unit_test(test_a_restarted_daemon_keeps_it),
		cmocka_unit_test(test_a_daemon_that_stays_away_loses_it),
		cmocka_unit_test(test_the_last_daemon_leaves_it_in_its_kernel),
		cmocka_unit_test(test_starved_daemons_move_nothing),
		cmocka_unit_test(test_a_pause_of_all_machines_moves_nothing),
		cmocka_unit_test(test_a_move_has_no_gap_and_former_holders_get_their_packets),
		cmocka_unit_test(test_a_node_that_leaves_the_cluster_says_so),
		cmocka_unit_test(test_an_offer_that_nobody_takes_goes_to_the_next),
		cmocka_unit_test(test_after_a_split_the_side_with_a_witness_keeps_it),
		cmocka_unit_test(test_a_restarted_holder_resets_nothing_of_the_former_one),
		cmocka_unit_test(test_a_short_loss_resets_nothing_and_the_holder_stays),
		cmocka_unit_test(test_a_node_that_cannot_reach_the_holder_believes_the_others),
		cmocka_unit_test(test_a_node_without_the_others_gives_way_on_the_link),
		cmocka_unit_test(test_an_address_of_another_machine_is_never_taken),
		cmocka_unit_test(test_an_address_that_is_created_again_is_free),
		cmocka_unit_test(test_nobody_takes_an_address_that_is_being_removed),
		cmocka_unit_test(test_a_routed_address_has_a_holder_and_no_arp),
		cmocka_unit_test(test_forged_and_recorded_heartbeats_do_nothing),
		cmocka_unit_test(test_one_holder_after_any_faults),
	};
	int failed = cmocka_run_group_tests(tests, NULL, NULL);
	if (running_seed)
		fprintf(stderr, "again with MESH_SIM_SEED=%u\n", running_seed);
	return failed;
}
