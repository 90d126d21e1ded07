/* SPDX-License-Identifier: GPL-2.0-or-later */
/* When a task without a health check may take clients. */
#include <netinet/in.h>

#include "base/core/mem.h"
#include "dataplane/parts/listeners/ready.h"
#include "tests/support/test.h"

static void test_listeners_are_sorted_and_bounded(void **)
{
	struct dp_listeners l = { 0 };
	listeners_add(&l, IPPROTO_UDP, 40000); /* a client's socket */
	assert_int_equal(l.n, 0);
	listeners_add(&l, IPPROTO_TCP, 50052);
	listeners_add(&l, IPPROTO_TCP, 50051);
	listeners_add(&l, IPPROTO_TCP, 50053);
	assert_true(l.n == 1 && l.v[0].port == 50051);
	listeners_add(&l, IPPROTO_TCP, 80);
	listeners_add(&l, IPPROTO_TCP, 80);
	listeners_add(&l, IPPROTO_UDP, 53);
	listeners_add(&l, IPPROTO_TCP, 50051);
	assert_true(l.n == 2 && l.v[0].port == 53 && l.v[1].port == 80);
	for (uint16_t port = 1100; port > 1000; port--)
		listeners_add(&l, IPPROTO_TCP, port);
	listeners_add(&l, IPPROTO_TCP, 2000);
	assert_true(l.n == DP_LISTENERS_MAX && l.v[1].port == 80 && l.v[DP_LISTENERS_MAX - 1].port == 1014);
}

static void test_a_member_has_its_awaited_high_port_among_many(void **)
{
	CLEAN_VEC struct sd_socks socks = { 0 };
	for (uint16_t port = 40000; port < 40020; port++)
		vec_push(&socks, ((struct sd_sock){ .protocol = IPPROTO_TCP, .port = port }));
	vec_push(&socks, ((struct sd_sock){ .protocol = IPPROTO_TCP, .port = 9100 }));

	const struct dp_port fixed = { IPPROTO_TCP, 50051, 50051, .awaited = true };
	struct dp_listeners l = listeners_of_member(&socks, &fixed, 1);
	assert_true(l.n == DP_LISTENERS_MAX && l.v[0].port == 9100);
	assert_true(ready_awaits(&l, &fixed, 1));

	vec_push(&socks, ((struct sd_sock){ .protocol = IPPROTO_TCP, .port = 50051 }));
	l = listeners_of_member(&socks, &fixed, 1);
	assert_false(ready_awaits(&l, &fixed, 1));
}

static void add_task(struct dp_delta *d, const char *id, int state)
{
	struct dp_endpoint *e = XNEW(struct dp_endpoint);
	*e = (struct dp_endpoint){
		.network = { "net" }, .service = { "web" }, .addr = xasprintf("10.0.0.%d", *id), .state = state
	};
	mesh_id_set(e->task.s, id);
	*LIST_ADD(&d->changes) = (struct dp_change){ .kind = DP_ENDPOINT, .endpoint = e };
}

#define ANY 1
struct row {
	uint16_t published[2], awaited[2], listens[2];
	bool others; /* another task serves, on all ports */
	int heard_s;
	bool serves;
	bool ingress_only;
};

static bool serves(const struct row *r)
{
	struct desired desired = { 0 };
	struct dp_delta *d = XNEW(struct dp_delta);
	struct dp_port watched[4], silent[2];
	struct dp_listeners listens = { 0 };
	struct ready_in in = { &desired, &(struct map){ 0 }, &(task_id){ "a" },      watched, 0, silent, 0,
		               &listens, !r->ingress_only,   r->heard_s * NS_PER_SEC };
	struct dp_network *n = XNEW(struct dp_network);
	mesh_id_set(n->id.s, "net");
	*LIST_ADD(&d->changes) = (struct dp_change){ .kind = DP_NETWORK, .network = n };
	add_task(d, "a", DP_STARTING);
	add_task(d, "b", r->others ? DP_SERVING : DP_DRAINING);
	desired_apply(&desired, d);
	for (size_t i = 0; i < 2; i++) {
		struct dp_port p = { IPPROTO_TCP, 0, r->published[i] };
		if (r->listens[i])
			listeners_add(&listens, IPPROTO_TCP, r->listens[i]);
		if (p.target)
			watched[in.n_watched++] = p;
		if (p.target && p.target != r->listens[0] && p.target != r->listens[1])
			silent[in.n_silent++] = p;
		if (r->awaited[i])
			watched[in.n_watched++] =
				(struct dp_port){ IPPROTO_TCP, 0, r->awaited[i] == ANY ? 0 : r->awaited[i],
				                  .awaited = true };
	}
	bool is = ready_serves(&in);
	desired_fini(&desired);
	return is;
}

static void test_rule(void **)
{
	static const struct row rows[] = {
		{ { 80 }, { 12, 80 }, { 80 }, true, 0, true }, /* an older node has reported the port of mesh-proxy */
		/* nothing is published */
		{ { 0 }, { 0 }, { 0 }, true, 0, true },
		{ { 0 }, { 80 }, { 0 }, false, 0, false },
		{ { 0 }, { 80 }, { 80 }, true, 0, true },
		{ { 0 }, { ANY }, { 0 }, false, 0, false },
		{ { 0 }, { ANY }, { 81 }, false, 0, true },
		{ { 0 }, { 41000 }, { 42000 }, true, 0, true },
		/* it opens its ports one by one */
		{ { 0 }, { 80, 9090 }, { 9090 }, true, 50, false },
		{ { 0 }, { 80 }, { 42000 }, true, 50, false },
		{ { 0 }, { 80, 9090 }, { 9090 }, false, 4, false },
		{ { 0 }, { 80, 9090 }, { 9090 }, false, 5, true },
		/* the new release has another port */
		{ { 0 }, { 80 }, { 8080 }, true, 4, false },
		{ { 0 }, { 80 }, { 8080 }, true, 5, true },
		/* published ports */
		{ { 80 }, { 0 }, { 0 }, false, 0, false },
		{ { 80, 1514 }, { 0 }, { 80 }, false, 0, true },
		{ { 80, 1514 }, { 80, 1514 }, { 80 }, false, 0, true },
		{ { 80, 1514 }, { 0 }, { 80 }, true, 50, false },
		/* nobody listens on the published one */
		{ { 9000 }, { 0 }, { 80 }, false, 1, false },
		{ { 9000 }, { 0 }, { 80 }, false, 2, true },
		{ { 9000 }, { 0 }, { 80 }, false, 50, false, .ingress_only = true },
		{ { 9000 }, { 80, 9000 }, { 80 }, false, 50, false },
		{ { 9000 }, { 80 }, { 80 }, false, 0, true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (serves(&rows[i]) != rows[i].serves)
			fail_msg("row %zu", i);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_listeners_are_sorted_and_bounded),
		cmocka_unit_test(test_a_member_has_its_awaited_high_port_among_many),
		cmocka_unit_test(test_rule),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
