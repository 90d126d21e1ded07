/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Nodes that exchange hellos through routers, in virtual time. A router lets in what answers a datagram of its node. */
#include "base/core/mem.h"
#include "dataplane/parts/nat/filter.h"
#include "dataplane/parts/nat/paths.h"
#include "dataplane/nftables/compile.h"
#include "tests/support/test.h"

#define PORT 4792
#define TICK (100 * NS_PER_MS)
#define NODES 4

enum { R1, R2, A, B };
static const uint32_t names[NODES] = { 0xc6336401, 0xc6336402, 0x00400001, 0x00400002 };

struct node {
	struct paths p;
	uint32_t outside;         /* its router's address, or its own */
	bool random_ports;        /* the router gives each destination another port */
	bool stopped, dead;       /* its daemon; its machine */
	struct map known;         /* to its router: destinations */
	uint8_t last[HELLO_SIZE]; /* the last hello that it sent directly to R1 */
};
static struct node nodes[NODES];
static int64_t now;

static void secret_of(int a, int b, uint8_t out[HELLO_SECRET])
{
	memset(out, 1 << a | 1 << b, HELLO_SECRET);
}

static struct nat_peer *peer(int of, int other)
{
	return paths_peer(&nodes[of].p, names[other]);
}

static int begin(void **)
{
	now = NS_PER_SEC;
	for (int i = 0; i < NODES; i++) {
		nodes[i] =
			(struct node){ .p = { .self = names[i], .port = PORT, .epoch = UINT64_MAX / 3 * (unsigned)i },
			               .outside = i < A ? names[i] : 0xcb007100u + (unsigned)i };
		for (int k = 0; k < NODES; k++) {
			uint8_t secret[HELLO_SECRET];
			secret_of(i, k, secret);
			paths_want(&nodes[i].p, names[k], secret, NULL);
		}
		paths_sweep(&nodes[i].p);
	}
	return 0;
}

static int end(void **)
{
	for (int i = 0; i < NODES; i++) {
		paths_fini(&nodes[i].p);
		map_fini(&nodes[i].known);
	}
	return 0;
}

static struct nat_path source_towards(const struct node *n, struct nat_path to)
{
	return (struct nat_path){ n->outside,
		                  n->random_ports ? (uint16_t)(1024 + (to.addr * 31 + to.port) % 60000) : PORT };
}

/* The node at which a datagram arrives, or NULL. */
static struct node *carry(struct node *from, struct nat_path to)
{
	struct nat_path source = source_towards(from, to);
	CLEAN_FREE char *out = xasprintf("%x:%u", to.addr, to.port), *in = xasprintf("%x:%u", source.addr, source.port);
	map_put(&from->known, out, from);
	for (struct node *n = nodes; n < nodes + NODES && !from->dead; n++)
		if (!n->dead && nat_path_equal(to, source_towards(n, source)) &&
		    (n < nodes + A || map_has(&n->known, in)))
			return n;
	return NULL;
}

/* What a kernel does with a packet to a node: the same hops, each of which checks the source. */
static struct node *forward(struct node *from, struct nat_path to, uint32_t node)
{
	struct node *next = to.port ? carry(from, to) : NULL;
	const struct nat_peer *back = next ? paths_peer(&next->p, from->p.self) : NULL;
	bool accepted = back && nat_path_equal(back->route.path, source_towards(from, to));
	for (size_t i = 0; back && i < NAT_SOURCES; i++)
		accepted |= nat_path_equal(back->route.sources[i], source_towards(from, to));
	if (!accepted)
		return NULL;
	return next->p.self == node ? next : forward(next, paths_peer(&next->p, node)->route.path, node);
}

static bool reaches(int from, int to)
{
	struct nat_path path = peer(from, to)->route.path;
	if (nat_path_is_relay(path))
		path = paths_peer(&nodes[from].p, path.addr)->route.path;
	return forward(&nodes[from], path, names[to]) == &nodes[to];
}

static void deliver(struct node *from, const struct nat_send *s)
{
	struct buf b = { 0 };
	bool relayed = nat_path_is_relay(s->hello.path);
	struct node *to = relayed ? forward(from, s->to, s->hello.to) : carry(from, s->to);
	hello_encode(&s->hello, s->secret, &b);
	assert_int_equal(b.len, HELLO_SIZE);
	if (!relayed && s->hello.to == names[R1])
		memcpy(from->last, b.data, HELLO_SIZE);
	if (to && !to->stopped)
		paths_hear(&to->p, relayed ? (struct nat_path){ s->hello.from, PORT } : source_towards(from, s->to),
		           b.data, b.len, now);
	buf_fini(&b);
}

/* Returns the number of hellos. */
static size_t run(int seconds)
{
	size_t sent = 0;
	for (int64_t until = now + seconds * NS_PER_SEC; now < until; now += TICK)
		for (struct node *n = nodes; n < nodes + NODES; n++) {
			if (!n->stopped && !n->dead)
				(void)paths_step(&n->p, now);
			for (size_t i = 0; i < n->p.outbox.len; i++, sent++)
				deliver(n, &n->p.outbox.data[i]);
			n->p.outbox.len = 0;
		}
	return sent;
}

static void assert_all_reach(void)
{
	for (int i = 0; i < NODES; i++)
		for (int k = 0; k < NODES; k++)
			assert_true(i == k || nodes[i].dead || nodes[k].dead || reaches(i, k));
}

static void routers_that_keep_ports_allow_a_direct_path(void **)
{
	run(3);
	assert_all_reach();
	assert_int_equal(peer(A, B)->route.path.addr, nodes[B].outside);
	assert_int_equal(peer(B, A)->route.path.addr, nodes[A].outside);
	assert_true(paths_answers(peer(A, B)));
	/* Five pairs have a node behind NAT. Each end asks once in five seconds, and is answered. */
	run(10);
	assert_in_range(run(50), 180, 220);
}

static void another_relay_takes_over(void **)
{
	nodes[B].random_ports = true;
	run(3);
	assert_all_reach();
	assert_true(nat_path_is_relay(peer(A, B)->route.path));
	assert_true(nat_path_is_relay(peer(B, A)->route.path));
	int relay = peer(A, B)->route.path.addr == names[R1] ? R1 : R2;
	nodes[relay].dead = true;
	assert_false(reaches(A, B));
	run(10);
	assert_all_reach();
	run(5);
	assert_false(paths_answers(peer(A, relay)));
}

static void a_new_outer_address_is_followed(void **)
{
	run(3);
	uint32_t was = nodes[B].outside;
	nodes[B].outside += 100;
	map_fini(&nodes[B].known);
	run(12);
	assert_all_reach();
	assert_int_equal(peer(A, B)->route.path.addr, nodes[B].outside);
	run(40);
	for (size_t i = 0; i < NAT_SOURCES; i++)
		assert_int_not_equal(peer(R1, B)->route.sources[i].addr, was);
}

static void paths_outlast_daemons(void **)
{
	nodes[B].random_ports = true;
	run(3);
	nodes[R1].stopped = nodes[R2].stopped = nodes[B].stopped = true;
	run(300);
	assert_all_reach();
	assert_false(paths_answers(peer(A, B)));
}

static void a_copied_or_forged_hello_moves_nothing(void **)
{
	const struct nat_path stranger = { 0xc0000263, 9 };
	const uint8_t guess[HELLO_SECRET] = { 0 };
	struct paths *p = &nodes[R1].p;
	struct buf b = { 0 };
	run(3);
	nodes[A].stopped = true;
	run(20); /* any path that answers would be taken now */
	struct nat_route before = peer(R1, A)->route;
	p->changed = false;
	paths_hear(p, stranger, nodes[A].last, HELLO_SIZE, now);
	p->outbox.len = 0;

	struct hello h = { .from = names[A],
		           .to = names[R1],
		           .path = { names[R1], PORT },
		           .echo_path = stranger,
		           .echo_stamp = p->epoch + (uint64_t)now,
		           .accepts = true };
	hello_encode(&h, guess, &b);
	paths_hear(p, stranger, b.data, b.len, now);

	/* With the right secret: from another source, too late, and sent back to its sender. */
	buf_clear(&b);
	hello_encode(&h, peer(R1, A)->secret, &b);
	paths_hear(p, (struct nat_path){ stranger.addr, 10 }, b.data, b.len, now);
	paths_hear(p, stranger, b.data, b.len, now + 6 * NS_PER_SEC);
	paths_hear(&nodes[A].p, stranger, b.data, b.len, now);
	assert_false(p->changed);
	assert_true(nat_path_equal(peer(R1, A)->route.path, before.path));
	assert_int_equal(peer(A, R1)->route.path.addr, names[R1]);

	paths_hear(p, stranger, b.data, b.len, now);
	assert_true(nat_path_equal(peer(R1, A)->route.path, stranger));
	buf_fini(&b);
}

static void the_filter_compiles(void **)
{
	const struct filter f = { "mesh_nat", "natmesh", "mesh", PORT, 4789, 7946, names[R1], 0x0a000001 };
	struct compiler c = { 0 };
	struct compiled out = { 0 };
	struct mesh_err err = { 0 };
	struct map none = { 0 }, all = { 0 };
	struct buf text = { 0 };
	run(3);
	filter_elements(&nodes[R1].p, &all);
	assert_true(map_has(&all, "sources { 203.0.113.2 . 4792 }"));
	filter_table_text(&f, &text);
	filter_change_text(f.table, &none, &all, &text);
	filter_change_text(f.table, &all, &none, &text);
	if (compile(&c, buf_str(&text), &out, &err))
		fail_msg("%s", err.msg);
	compiled_fini(&out);
	compiler_fini(&c);
	map_fini(&all);
	buf_fini(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(routers_that_keep_ports_allow_a_direct_path, begin, end),
		cmocka_unit_test_setup_teardown(another_relay_takes_over, begin, end),
		cmocka_unit_test_setup_teardown(a_new_outer_address_is_followed, begin, end),
		cmocka_unit_test_setup_teardown(paths_outlast_daemons, begin, end),
		cmocka_unit_test_setup_teardown(a_copied_or_forged_hello_moves_nothing, begin, end),
		cmocka_unit_test_setup_teardown(the_filter_compiles, begin, end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
