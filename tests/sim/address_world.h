/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: nodes that elect the holder of an address, with their kernels and their network, in virtual time. */
#pragma once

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
