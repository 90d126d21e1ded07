/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Nodes elect the holder of an address in virtual time, while machines die, daemons stop and the network splits. Each
 * node has a kernel, which answers probes and ARP whatever its daemon does. A client follows the last announcement.
 *   MESH_SIM_SEED=n  runs one seed      MESH_SIM_SEEDS=n  runs that many
 */
#include <stdio.h>

#include "base/core/id.h"
#include "dataplane/parts/addresses/election.h"
#include "tests/support/test.h"

#define MS NS_PER_MS
#define NODES_MAX 6
#define NOBODY (-1)

static const struct ip_addr address = { { [10] = 0xff, 0xff, 192, 0, 2, 50 } };
static const uint8_t secret[HEARTBEAT_SECRET] = { 7 };

enum kind { HEARTBEAT, ANSWER, CLAIM, LOOKUP, REPLY };
struct packet {
	enum kind kind;
	int from;
	int64_t sent_at, at;
	uint8_t bytes[96];
	size_t len;
};

struct node {
	struct world *w;
	int index;
	bool dead, runs, off_link;
	int side;       /* of a split; the client is on side 0 */
	bool unheard;   /* the nodes' own network is cut here, and the address's link is whole */
	bool unplugged; /* the address's link has a carrier, and passes nothing */
	int deaf_to;    /* a node with which it exchanges nothing */
	int64_t pause;  /* until when the daemon is not scheduled */
	struct election e;
	struct VEC(struct packet) inbox;
	int64_t due;
	/* The kernel. */
	int64_t has_until, renewed_at;
	bool leased;
	uint32_t term;
};

struct world {
	struct node nodes[NODES_MAX];
	int n;
	int64_t now;
	struct mesh_rng rng;
	unsigned loss; /* of 100 packets between nodes */
	int order[NODES_MAX], listed;
	uint64_t turn;
	bool checking, routed, stranger; /* stranger: another machine has the address */
	bool no_gateway, isolated;       /* isolated: the switch passes no lookups between nodes */
	int client_goes_to;
	unsigned takes;
	int64_t unanswered; /* how long the client's packets were lost, and no kernel answered ARP */
};

static uint32_t name_of(int i)
{
	return 0xc000020bu + (uint32_t)i;
}

static struct ip_addr via_of(int i)
{
	return (struct ip_addr){ { [10] = 0xff, 0xff, 192, 0, 2, (uint8_t)(11 + i) } };
}

static bool has(const struct node *n)
{
	return !n->dead && n->w->now < n->has_until;
}

static struct instance *instance(const struct world *w, int i)
{
	return election_instance(&w->nodes[i].e, &address);
}

/* ---- the network --------------------------------------------------------------------------------- */

static bool on_one_link(const struct node *a, const struct node *b)
{
	return !a->dead && !b->dead && a->side == b->side && !a->off_link && !b->off_link && !a->unplugged &&
	       !b->unplugged;
}

static bool arrives(struct node *a, const struct node *b)
{
	return !b->dead && a->side == b->side && !a->unheard && !b->unheard && a->deaf_to != b->index &&
	       b->deaf_to != a->index && mesh_rng_below(&a->w->rng, 100) >= a->w->loss;
}

static void deliver(struct node *to, struct packet p)
{
	p.sent_at = to->w->now;
	p.at = to->w->now + MS;
	if (to->runs)
		vec_push(&to->inbox, p);
}

static bool on_probe(void *arg, const struct contact_config *to)
{
	struct node *n = arg, *other = &n->w->nodes[to->name - name_of(0)];
	if (arrives(n, other))
		deliver(n, (struct packet){ ANSWER, other->index });
	return true;
}

static void on_send(void *arg, const struct contact_config *to, const uint8_t *bytes, size_t len)
{
	struct node *n = arg, *other = &n->w->nodes[to->name - name_of(0)];
	struct packet p = { HEARTBEAT, n->index, .len = len };
	assert_true(len <= sizeof(p.bytes));
	memcpy(p.bytes, bytes, len);
	if (arrives(n, other))
		deliver(other, p);
}

#define GATEWAY 100

static void look_up(struct node *n, const struct ip_addr *ip)
{
	struct world *w = n->w;
	int whom = ip->b[15] - via_of(0).b[15];
	if (whom == GATEWAY && !w->no_gateway && !n->side && !n->unplugged)
		deliver(n, (struct packet){ REPLY, GATEWAY });
	if (whom < 0 || whom >= w->n || w->isolated || !on_one_link(n, &w->nodes[whom]))
		return;
	deliver(&w->nodes[whom], (struct packet){ LOOKUP, n->index });
	deliver(n, (struct packet){ REPLY, whom });
}

static void ask_neighbours(struct node *n, const struct instance *s)
{
	const struct ip_addr gateway = via_of(GATEWAY);
	if (s->whom == HEARING_ASK_LAST)
		look_up(n, &s->hearing.last.ip);
	if (s->whom != HEARING_ASK_ALL)
		return;
	look_up(n, &gateway);
	look_up(n, &s->holder_via);
	for (size_t i = 0; i < HEARING_NEIGHBOURS; i++)
		look_up(n, &s->hearing.neighbours[i]);
}

static void use_link(struct node *n, const struct instance *s)
{
	struct world *w = n->w;
	ask_neighbours(n, s);
	if (s->announce && !n->side && !n->unplugged)
		w->client_goes_to = n->index;
	if (s->ask && w->stranger)
		deliver(n, (struct packet){ CLAIM, NODES_MAX });
	for (int i = 0; i < w->n; i++) {
		struct node *other = &w->nodes[i];
		if (other == n || !on_one_link(n, other))
			continue;
		if (s->announce)
			deliver(other, (struct packet){ CLAIM, n->index });
		if (s->ask && has(other))
			deliver(n, (struct packet){ CLAIM, i });
	}
}

/* ---- daemons ------------------------------------------------------------------------------------- */

static void tell(struct node *n)
{
	const struct world *w = n->w;
	struct election_address a = { address,
		                      .turn = w->turn,
		                      .checking = w->checking,
		                      .routed = w->routed,
		                      .able = !n->off_link,
		                      .via = via_of(n->index),
		                      .held = has(n),
		                      .term = n->term };
	for (int i = 0; i < w->listed; i++)
		vec_push(&a.nodes, name_of(w->order[i]));
	election_set(&n->e, &a, 1, w->now);
	vec_fini(&a.nodes);
	n->due = 0;
}

static void tell_all(struct world *w)
{
	for (int i = 0; i < w->n; i++)
		if (w->nodes[i].runs)
			tell(&w->nodes[i]);
}

static void start(struct node *n)
{
	struct contact_config peers[NODES_MAX] = { 0 };
	for (int i = 0; i < n->w->n; i++) {
		peers[i].name = name_of(i);
		memcpy(peers[i].secret, secret, sizeof(secret));
	}
	n->runs = true;
	n->dead = false;
	n->renewed_at = n->pause = 0;
	election_init(&n->e, name_of(n->index), mesh_rng_next(&n->w->rng));
	contacts_set(&n->e.contacts, peers, (size_t)n->w->n);
	tell(n);
}

static void stop(struct node *n)
{
	if (n->runs)
		election_fini(&n->e);
	n->runs = false;
	vec_fini(&n->inbox);
}

static void die(struct node *n)
{
	stop(n);
	n->dead = true;
	n->has_until = n->term = 0;
}

/* As holder.c does. */
static void apply(struct node *n, const struct instance *s)
{
	int64_t now = n->w->now, age = now - n->renewed_at;
	n->term = s->term;
	if (!s->holds || s->a.routed) {
		n->has_until = n->renewed_at = 0;
	} else if (!election_listens(&n->e, now) && (age >= ELECTION_RENEW_NS || n->leased != s->leased)) {
		n->has_until = s->leased ? now + ELECTION_LEASE_S * NS_PER_SEC : INT64_MAX;
		n->leased = s->leased;
		n->renewed_at = now;
	} else if (!n->has_until) {
		n->has_until = now + ELECTION_LEASE_S * NS_PER_SEC;
	}
}

static void step(struct node *n)
{
	const struct contacts_io io = { on_probe, on_send, n };
	struct world *w = n->w;
	struct instance *s = instance(w, n->index);
	bool held = s->holds;
	for (; n->inbox.len && n->inbox.data[0].at <= w->now;) {
		const struct packet *p = &n->inbox.data[0];
		if (p->kind == HEARTBEAT)
			election_hear(&n->e, p->bytes, p->len, w->now);
		else if (p->kind == ANSWER)
			contacts_answered(&n->e.contacts, name_of(p->from), w->now - p->sent_at, w->now);
		else if (p->kind != CLAIM)
			hearing_heard(&s->hearing,
			              &(struct neighbour_claim){ via_of(p->from), .answers = p->kind == REPLY });
		else
			election_rival(&n->e, &address, (uint8_t[6]){ 2, [5] = (uint8_t)p->from }, w->now);
		vec_remove(&n->inbox, 0);
	}
	election_step(&n->e, &io, w->now);
	w->takes += s->holds && !held;
	apply(n, s);
	election_send(&n->e, &io, w->now);
	use_link(n, s);
	s->announce = s->ask = false;
	n->due = election_due(&n->e, w->now);
	assert_true(n->due > w->now);
}

/* ---- the world ----------------------------------------------------------------------------------- */

static unsigned answering(const struct world *w)
{
	unsigned n = 0;
	for (int i = 0; i < w->n; i++)
		n += has(&w->nodes[i]) && !w->nodes[i].side;
	return n;
}

/* Every node that lives takes the client's packets, but only one with the address answers when the client asks anew. */
static bool is_served(const struct world *w)
{
	const struct node *n = w->client_goes_to == NOBODY ? NULL : &w->nodes[w->client_goes_to];
	return n && !n->dead && !n->side && !n->unplugged && answering(w);
}

static void run(struct world *w, int64_t ns)
{
	for (int64_t end = w->now + ns; w->now < end;) {
		w->now += MS;
		for (int i = 0; i < w->n; i++) {
			struct node *n = &w->nodes[i];
			if (n->runs && w->now >= n->pause &&
			    (w->now >= n->due || (n->inbox.len && n->inbox.data[0].at <= w->now)))
				step(n);
		}
		w->unanswered += is_served(w) ? 0 : MS;
	}
}

/* The one node that holds it, after checking that all daemons and the client agree. */
static int holder(const struct world *w)
{
	int found = NOBODY;
	for (int i = 0; i < w->n; i++)
		if (w->nodes[i].runs && instance(w, i)->holds && !w->nodes[i].side) {
			assert_int_equal(found, NOBODY);
			found = i;
		}
	assert_int_not_equal(found, NOBODY);
	for (int i = 0; i < w->n; i++)
		if (w->nodes[i].runs && !w->nodes[i].side && !w->nodes[i].unheard && w->now >= w->nodes[i].pause)
			assert_int_equal(instance(w, i)->holder, name_of(found));
	assert_int_equal(answering(w), !w->routed);
	assert_int_equal(w->client_goes_to, w->routed ? NOBODY : found);
	return found;
}

static void count_anew(struct world *w)
{
	w->takes = 0;
	w->unanswered = 0;
}

static void make(struct world *w, int n, uint64_t seed)
{
	*w = (struct world){ .n = n, .listed = n, .now = 1000 * NS_PER_SEC, .client_goes_to = NOBODY };
	mesh_rng_seed(&w->rng, seed);
	for (int i = 0; i < n; i++) {
		w->nodes[i] = (struct node){ w, i, .deaf_to = NOBODY };
		w->order[i] = i;
	}
}

static void start_all(struct world *w)
{
	for (int i = 0; i < w->n; i++) {
		start(&w->nodes[i]);
		run(w, (int64_t)mesh_rng_below(&w->rng, 50) * MS);
	}
	run(w, 3 * NS_PER_SEC + (int64_t)mesh_rng_below(&w->rng, 1000) * MS);
}

/* Node 0 holds the address. */
static void begin(struct world *w, int n, uint64_t seed)
{
	make(w, n, seed);
	start_all(w);
	assert_int_equal(holder(w), 0);
	assert_int_equal(w->takes, 1);
	count_anew(w);
}

static void end(struct world *w)
{
	for (int i = 0; i < w->n; i++)
		stop(&w->nodes[i]);
}

static void move_to(struct world *w, int to)
{
	for (int i = 0; i < w->listed; i++)
		if (w->order[i] == to)
			w->order[i] = w->order[0];
	w->order[0] = to;
	w->turn++;
	tell_all(w);
}

/* ---- deaths -------------------------------------------------------------------------------------- */

static void test_another_has_it_within_half_a_second(void **state)
{
	(void)state;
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

static void test_a_node_that_returns_takes_nothing_back(void **state)
{
	struct world w;
	(void)state;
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

static void test_answers_leave_the_dead_holder(void **state)
{
	struct world w;
	(void)state;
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

static void test_only_nodes_on_the_link_and_in_the_list_take_it(void **state)
{
	struct world w;
	(void)state;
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

static void test_it_leaves_a_deaf_link_for_one_that_hears(void **state)
{
	(void)state;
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

static void test_a_quiet_link_and_a_loss_on_all_links_are_not_deaf(void **state)
{
	(void)state;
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

static void test_the_node_with_the_best_proxy_holds_it(void **state)
{
	struct world w;
	(void)state;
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

static void test_a_restarted_daemon_keeps_it(void **state)
{
	(void)state;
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

static void test_a_daemon_that_stays_away_loses_it(void **state)
{
	(void)state;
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

static void test_the_last_daemon_leaves_it_in_its_kernel(void **state)
{
	struct world w;
	(void)state;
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

static void test_starved_daemons_move_nothing(void **state)
{
	(void)state;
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

static void test_a_pause_of_all_machines_moves_nothing(void **state)
{
	struct world w;
	(void)state;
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

static void test_a_move_has_no_gap_and_former_holders_get_their_packets(void **state)
{
	struct world w;
	(void)state;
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

static void test_a_node_that_leaves_the_cluster_says_so(void **state)
{
	struct world w;
	(void)state;
	begin(&w, 3, 1);
	election_quit(&w.nodes[0].e, &(struct contacts_io){ on_probe, on_send, &w.nodes[0] }, w.now);
	stop(&w.nodes[0]);
	w.nodes[0].has_until = 0;
	run(&w, 10 * MS);
	assert_int_equal(holder(&w), 1);
	end(&w);
}

static void test_an_offer_that_nobody_takes_goes_to_the_next(void **state)
{
	struct world w;
	(void)state;
	begin(&w, 3, 1);
	stop(&w.nodes[1]);
	w.nodes[0].e.resigned = true;
	run(&w, 2 * NS_PER_SEC);
	assert_int_equal(holder(&w), 2);
	assert_int_equal(w.unanswered, 0);
	end(&w);
}

/* ---- splits -------------------------------------------------------------------------------------- */

static void test_after_a_split_the_side_with_a_witness_keeps_it(void **state)
{
	(void)state;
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

static void test_a_restarted_holder_resets_nothing_of_the_former_one(void **state)
{
	struct world w;
	(void)state;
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

static void test_a_short_loss_resets_nothing_and_the_holder_stays(void **state)
{
	(void)state;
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

static void test_a_node_that_cannot_reach_the_holder_believes_the_others(void **state)
{
	struct world w;
	(void)state;
	begin(&w, 3, 1);
	w.nodes[1].deaf_to = 0;
	run(&w, 5 * NS_PER_SEC);
	count_anew(&w);
	run(&w, 30 * NS_PER_SEC);
	assert_int_equal(holder(&w), 0);
	assert_int_equal(w.takes, 0);
	end(&w);
}

static void test_a_node_without_the_others_gives_way_on_the_link(void **state)
{
	(void)state;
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

static void test_an_address_of_another_machine_is_never_taken(void **state)
{
	struct world w;
	(void)state;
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

static void test_an_address_that_is_created_again_is_free(void **state)
{
	struct world w;
	(void)state;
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

static void test_nobody_takes_an_address_that_is_being_removed(void **state)
{
	const struct election_address other = { { { [15] = 1 } }, .routed = true };
	struct world w;
	(void)state;
	begin(&w, 2, 1);
	election_set(&w.nodes[0].e, &other, 1, w.now);
	election_send(&w.nodes[0].e, &(struct contacts_io){ on_probe, on_send, &w.nodes[0] }, w.now);
	stop(&w.nodes[0]);
	w.nodes[0].has_until = 0;
	run(&w, 900 * MS);
	assert_true(!w.takes && !instance(&w, 1)->holder);
	end(&w);
}

static void test_a_routed_address_has_a_holder_and_no_arp(void **state)
{
	struct world w;
	(void)state;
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

static void test_forged_and_recorded_heartbeats_do_nothing(void **state)
{
	struct world w;
	struct node *n = &w.nodes[1];
	struct buf forged = { 0 };
	struct heartbeat h;
	(void)state;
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

static void test_one_holder_after_any_faults(void **state)
{
	unsigned one = env("MESH_SIM_SEED", 0), seeds = env("MESH_SIM_SEEDS", 100);
	(void)state;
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
