/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which tasks get a service's connections: splits, tasks of this node, and silent nodes. */
#include "dataplane/parts/dns/avoid.h"
#include "dataplane/state/silence.h"
#include "tests/unit/dataplane/plan/plan_world.h"

static uint32_t weight_at(const struct world *w, const char *addr, bool *spare)
{
	const struct item *i = service_item(w);
	struct ip_addr a = ip_of(addr);
	for (size_t b = 0; b < i->backends.len; b++)
		if (memcmp(&i->backends.data[b].ip, &a, sizeof(a)) == 0) {
			*spare = i->backends.data[b].spare;
			return i->backends.data[b].weight;
		}
	fail_msg("%s is no backend", addr);
	return 0;
}
#define EXPECT_WEIGHT(w, addr, want, is_spare)                                                                         \
	do {                                                                                                           \
		bool _spare;                                                                                           \
		uint32_t _weight = weight_at(w, addr, &_spare);                                                        \
		assert_int_equal(_spare, is_spare);                                                                    \
		if (!_spare)                                                                                           \
			assert_int_equal(_weight, want);                                                               \
	} while (0)

/*
 * web 90, canary 10: the weight is divided between the serving tasks of each. A service with weight 0 or without a part
 * only keeps old flows.
 */
static void test_split(void **)
{
	struct world w = { 0 };
	desired_apply(&w.desired, base_state());
	struct dp_delta *d = delta(2, false);
	service(d, "canary", "blue", "10.0.1.3");
	endpoint(d, "c1", "blue", "canary", "n2", "10.0.1.7", DP_SERVING);
	endpoint(d, "c2", "blue", "canary", "n2", "10.0.1.8", DP_DRAINING);
	struct dp_service *web = service(d, "web", "blue", "10.0.1.2");
	share(web, "web", 90);
	share(web, "canary", 10);
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(service_item(&w)->backends.len, 4);
	EXPECT_WEIGHT(&w, "10.0.1.5", 45000, false);
	EXPECT_WEIGHT(&w, "10.0.1.6", 45000, false);
	EXPECT_WEIGHT(&w, "10.0.1.7", 10000, false);
	d = delta(3, false);
	web = service(d, "web", "blue", "10.0.1.2");
	share(web, "web", 0);
	share(web, "canary", 100);
	desired_apply(&w.desired, d);
	pass(&w);
	EXPECT_WEIGHT(&w, "10.0.1.5", 0, true);
	EXPECT_WEIGHT(&w, "10.0.1.7", 100000, false);
	d = delta(4, false);
	share(service(d, "web", "blue", "10.0.1.2"), "canary", 1);
	desired_apply(&w.desired, d);
	pass(&w);
	EXPECT_WEIGHT(&w, "10.0.1.6", 0, true);
	d = delta(5, false);
	service(d, "web", "blue", "10.0.1.2");
	desired_apply(&w.desired, d);
	pass(&w);
	/* The canary keeps flows that came through web, also after a new snapshot. */
	for (int i = 0; i < 2; i++) {
		assert_int_equal(service_item(&w)->backends.len, 4);
		EXPECT_WEIGHT(&w, "10.0.1.5", 500, false);
		EXPECT_WEIGHT(&w, "10.0.1.7", 0, true);
		d = base_state();
		service(d, "canary", "blue", "10.0.1.3");
		endpoint(d, "c1", "blue", "canary", "n2", "10.0.1.7", DP_SERVING);
		endpoint(d, "c2", "blue", "canary", "n2", "10.0.1.8", DP_DRAINING);
		d->version = (uint64_t)(6 + i);
		desired_apply(&w.desired, d);
		pass(&w);
	}
	d = delta(8, false);
	endpoint(d, "c1", "blue", "canary", "n2", NULL, 0);
	endpoint(d, "c2", "blue", "canary", "n2", NULL, 0);
	desired_apply(&w.desired, d);
	d = delta(9, false);
	service(d, "web", "blue", "10.0.1.2");
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(service_item(&w)->backends.len, 2);
	EXPECT_WEIGHT(&w, "10.0.1.5", 1, false);
	world_fini(&w);
}

static void set_local(struct world *w, uint64_t version, int local, int state_here)
{
	struct dp_delta *d = delta(version, false);
	service(d, "web", "blue", "10.0.1.2")->local = local;
	endpoint(d, "t1", "blue", "web", "n1", "10.0.1.5", state_here);
	desired_apply(&w->desired, d);
	pass(w);
}

static void test_local(void **)
{
	struct world w = { 0 };
	desired_apply(&w.desired, base_state());
	set_local(&w, 2, DP_LOCAL_PREFER, DP_SERVING);
	EXPECT_WEIGHT(&w, "10.0.1.5", 1, false);
	EXPECT_WEIGHT(&w, "10.0.1.6", 1, true);
	set_local(&w, 3, DP_LOCAL_PREFER, DP_DRAINING);
	EXPECT_WEIGHT(&w, "10.0.1.6", 1, false);
	set_local(&w, 4, DP_LOCAL_REQUIRE, DP_DRAINING);
	EXPECT_WEIGHT(&w, "10.0.1.6", 1, true);
	world_fini(&w);
}

static void set_silent(struct world *w, const char *node, enum silence how)
{
	struct map changed = { 0 };
	map_put(&changed, node, w);
	node_id id;
	mesh_id_set(id.s, node);
	silence_set(&w->silent, &id, how);
	desired_touch_nodes(&w->desired, &changed);
	map_fini(&changed);
	pass(w);
}

/* The state of t2, which runs on n2, in the driver's tables and for names. */
static void expect_t2(const struct world *w, int state)
{
	const struct dp_endpoint *both[] = { desired_endpoint(&w->desired, "t1", "blue"),
		                             desired_endpoint(&w->desired, "t2", "blue") };
	CLEAN_FREE struct dp_endpoint *copies = names_avoid(&w->silent, both, ARRAY_SIZE(both));
	assert_int_equal(both[1]->state, state);
	assert_int_equal(service_item(w)->backends.data[1].state, state);
}

static void test_silent_nodes(void **)
{
	struct world w = { .scoped = true };
	desired_apply(&w.desired, base_state());
	pass(&w);
	assert_int_equal(service_item(&w)->svc.search.steps, 2);
	set_silent(&w, "n2", SILENCE_LONG);
	assert_int_equal(w.log.len, 1); /* the service; the endpoint stays for open flows */
	assert_int_equal(service_item(&w)->svc.search.steps, 0);
	expect_t2(&w, DP_DRAINING);
	set_local(&w, 2, DP_LOCAL_OFF, DP_STARTING); /* nobody else serves */
	expect_t2(&w, DP_SERVING);
	set_local(&w, 3, DP_LOCAL_OFF, DP_SERVING);
	expect_t2(&w, DP_DRAINING);
	set_silent(&w, "n2", SILENCE_NONE);
	expect_t2(&w, DP_SERVING);
	world_fini(&w);
}

static void test_a_short_silence_only_steers(void **)
{
	for (int by_leader = 0; by_leader < 2; by_leader++) {
		struct world w = { 0 };
		desired_apply(&w.desired, base_state());
		struct dp_endpoint *t2 = (struct dp_endpoint *)desired_endpoint(&w.desired, "t2", "blue");
		struct dp_service *web = map_get(&w.desired.services, "web/blue");
		t2->suspected = by_leader;
		t2->state = by_leader ? DP_DRAINING : DP_SERVING;
		set_silent(&w, "n2", by_leader ? SILENCE_NONE : SILENCE_SHORT);
		expect_t2(&w, DP_DRAINING);
		assert_true(service_item(&w)->backends.data[1].suspected);
		assert_int_equal(service_item(&w)->svc.search.steps, 2);
		LIST_EACH(&web->ports, struct dp_port, p)
			p->protocol = IPPROTO_UDP;
		pass(&w);
		assert_true(service_item(&w)->backends.data[1].suspected);
		web->affinity_s = 60;
		pass(&w);
		assert_int_equal(service_item(&w)->backends.data[1].state, DP_SERVING);
		set_silent(&w, "n2", SILENCE_LONG);
		expect_t2(&w, DP_DRAINING);
		assert_false(service_item(&w)->backends.data[1].suspected);
		world_fini(&w);
	}
}

/* Sends web as the manager does. pairs: a range and its service, until NULL. */
static void set_split_ranges(struct world *w, int local, const char *const *pairs)
{
	struct dp_delta *d = delta(w->desired.version + 1, false);
	struct dp_service *web = service(d, "web", "blue", "10.0.1.2");
	web->local = local;
	if (*pairs) {
		*LIST_ADD(&web->split) = (struct dp_share){ .service = web->id, .weight = 1 };
		mesh_id_set(LIST_ADD(&web->split)->service.s, "canary");
	}
	for (; *pairs; pairs += 2) {
		struct dp_split_range *r = LIST_ADD(&web->split_ranges);
		r->range = xstrdup(pairs[0]);
		mesh_id_set(r->service.s, pairs[1]);
	}
	desired_apply(&w->desired, d);
	pass(w);
}
#define SPLIT_RANGES(w, local, ...) set_split_ranges(w, local, (const char *const[]){ __VA_ARGS__, NULL })

/* state -1: the task is gone. */
static void set_task(struct world *w, const char *svc, const char *on, int number, int state)
{
	struct dp_delta *d = delta(w->desired.version + 1, false);
	CLEAN_FREE char *task = xasprintf("t%d", number - 4), *addr = xasprintf("10.0.1.%d", number);
	endpoint(d, task, "blue", svc, on, state < 0 ? NULL : addr, state < 0 ? 0 : state);
	desired_apply(&w->desired, d);
	pass(w);
}

/* want: the last digits of the backends that get the client's new flows; "waits" for a service that sleeps. */
static void expect_takers(const struct world *w, const char *client, const char *want)
{
	const struct item *it = service_item(w);
	struct ip_addr ip = ip_of(client);
	const struct ebpf_split_range *r = plan_range_of(it, &ip);
	char got[16] = "";
	for (size_t i = 0, n = 0; i < it->backends.len; i++) {
		const struct ebpf_backend *b = &it->backends.data[i];
		if (r && r->group ? b->group == r->group : b->state == DP_SERVING && !b->spare)
			got[n++] = (char)('0' + b->ip.b[15]);
	}
	assert_string_equal(r && r->sleeper && !*got ? "waits" : got, want);
}

static void test_split_ranges(void **)
{
	struct world w = { .scoped = true };
	desired_apply(&w.desired, base_state());
	SPLIT_RANGES(&w, DP_LOCAL_OFF, "10.9.0.0/16", "canary", "10.9.1.0/24", "web", "10.9.2.0/24", "", "::/0",
	             "canary");
	expect_takers(&w, "10.9.0.1", "56"); /* the canary has no task */
	set_task(&w, "canary", "n1", 7, DP_STARTING);
	set_task(&w, "canary", "n2", 8, DP_SERVING);
	expect_takers(&w, "10.9.0.1", "8");
	expect_takers(&w, "2001:db8::1", "8");
	expect_takers(&w, "10.9.1.1", "56");
	expect_takers(&w, "10.9.2.1", "56");
	expect_takers(&w, "10.8.0.1", "56");
	set_silent(&w, "n2", SILENCE_LONG);
	expect_takers(&w, "10.9.0.1", "5");
	set_silent(&w, "n2", SILENCE_NONE);

	SPLIT_RANGES(&w, DP_LOCAL_PREFER, "10.9.0.0/16", "canary");
	expect_takers(&w, "10.9.0.1", "8");
	expect_takers(&w, "10.9.1.1", "8"); /* its own range has ended */
	expect_takers(&w, "2001:db8::1", "5");
	SPLIT_RANGES(&w, DP_LOCAL_REQUIRE, "10.9.0.0/16", "canary");
	expect_takers(&w, "10.9.0.1", "5");
	set_task(&w, "canary", "n1", 7, DP_SERVING);
	expect_takers(&w, "10.9.0.1", "7");

	/* The last tasks of the service get its clients while they drain, although the canary serves. */
	SPLIT_RANGES(&w, DP_LOCAL_OFF, "10.9.0.0/16", "canary");
	set_task(&w, "web", "n1", 5, DP_DRAINING);
	set_task(&w, "web", "n2", 6, DP_DRAINING);
	expect_takers(&w, "10.8.0.1", "56");

	/* Ended ranges stay while the canary has tasks. */
	SPLIT_RANGES(&w, DP_LOCAL_OFF, NULL);
	assert_int_equal(service_item(&w)->split.len, 4);
	expect_takers(&w, "10.9.0.1", "56");
	set_task(&w, "canary", "n1", 7, -1);
	set_task(&w, "canary", "n2", 8, -1);
	assert_int_equal(service_item(&w)->split.len, 0);
	SPLIT_RANGES(&w, DP_LOCAL_OFF, NULL);
	assert_int_equal(((const struct dp_service *)map_get(&w.desired.services, "web/blue"))->split_ranges.n, 0);
	world_fini(&w);
}

static void test_split_range_of_a_sleeper(void **)
{
	struct world w = { .scoped = true };
	desired_apply(&w.desired, base_state());
	SPLIT_RANGES(&w, DP_LOCAL_OFF, "10.9.0.0/16", "canary");
	for (int sleeps = 1; sleeps >= 0; sleeps--) {
		struct dp_delta *d = delta(w.desired.version + 1, false);
		service(d, "canary", "blue", "10.0.1.3")->wake = sleeps ? DP_WAKE_SYN : DP_WAKE_OFF;
		desired_apply(&w.desired, d);
		pass(&w);
		expect_takers(&w, "10.9.0.1", sleeps ? "waits" : "56");
		expect_takers(&w, "10.8.0.1", "56");
		set_task(&w, "canary", "n2", 8, DP_SERVING);
		expect_takers(&w, "10.9.0.1", "8");
		set_task(&w, "canary", "n2", 8, DP_DRAINING);
	}
	world_fini(&w);
}

static void test_ended_ranges_are_bounded(void **)
{
	struct world w = { .scoped = true };
	desired_apply(&w.desired, base_state());
	set_task(&w, "canary", "n2", 8, DP_SERVING);
	for (int i = 0; i < 100; i++) {
		CLEAN_FREE char *range = xasprintf("10.9.0.%d/32", i);
		SPLIT_RANGES(&w, DP_LOCAL_OFF, range, "canary");
	}
	assert_int_equal(service_item(&w)->split.len, 65);
	assert_int_equal(service_item(&w)->split.data[0].net.b[15], 35);
	world_fini(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_split),
		cmocka_unit_test(test_local),
		cmocka_unit_test(test_silent_nodes),
		cmocka_unit_test(test_a_short_silence_only_steers),
		cmocka_unit_test(test_split_ranges),
		cmocka_unit_test(test_split_range_of_a_sleeper),
		cmocka_unit_test(test_ended_ranges_are_bounded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
