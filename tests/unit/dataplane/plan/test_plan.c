/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Desired state and plan: the driver's contents, and the order of changes. */
#include "tests/unit/dataplane/plan/plan_world.h"

static void test_make_before_break(void **)
{
	struct world w = { 0 };
	char svc[32];
	desired_apply(&w.desired, base_state());
	pass(&w);
	snprintf(svc, sizeof(svc), "+service %016llx", (unsigned long long)service_item(&w)->svc.key);
	const char *const want[] = {
		"+node 192.0.2.1",         "+node 192.0.2.2",         "+network 0", "+network 4097",
		"+endpoint 4097/10.0.1.5", "+endpoint 4097/10.0.1.6", svc,          "+virtual address 10.0.1.2",
		"+port 8080/tcp"
	};
	expect_log(&w, want, ARRAY_SIZE(want));
	assert_int_equal(w.problems.count, 0);
	/* Everything is removed, in the opposite order. */
	desired_apply(&w.desired, delta(2, true));
	pass(&w);
	svc[0] = '-';
	const char *const gone[] = { "-port 8080/tcp",
		                     "-virtual address 10.0.1.2",
		                     svc,
		                     "-endpoint 4097/10.0.1.5",
		                     "-endpoint 4097/10.0.1.6",
		                     "-network 4097",
		                     "-node 192.0.2.1",
		                     "-node 192.0.2.2" };
	expect_log(&w, gone, ARRAY_SIZE(gone));
	world_fini(&w);
}

/* Applies d, and returns what is in force for the former address 10.0.1.6. */
static const struct item *former_after(struct world *w, struct dp_delta *d)
{
	desired_apply(&w->desired, d);
	pass(w);
	return plan_table_get(&w->have, &(struct item){ .kind = ITEM_FORMER, .addr = ip_of("10.0.1.6") });
}

static void test_a_former_address_leads_to_its_service_until_another_has_it(void **)
{
	struct world w = { .scoped = true };
	struct ip_addr vip = ip_of("10.0.1.2");
	struct dp_delta *d = base_state();
	former(d, "t2", "blue", "web", "10.0.1.6", INT64_MAX);
	const struct item *i = former_after(&w, d);
	assert_true(i && i->former.runs && i->service == service_item(&w)->svc.key);
	assert_memory_equal(&i->former.vip, &vip, sizeof(vip));

	endpoint(d = delta(2, false), "t2", "blue", "", "", NULL, 0);
	former(d, "t2", "blue", "web", "10.0.1.6", 100);
	assert_false(former_after(&w, d)->former.runs);

	/* In a full network another task gets it, and leaves it too. */
	service(d = delta(3, false), "db", "blue", "10.0.1.3");
	endpoint(d, "t3", "blue", "db", "n2", "10.0.1.6", DP_STARTING);
	assert_null(former_after(&w, d));
	endpoint(d = delta(4, false), "t3", "blue", "", "", NULL, 0);
	former(d, "t3", "blue", "db", "10.0.1.6", 110);
	assert_int_equal(former_after(&w, d)->former.vip.b[15], 3);

	service(d = delta(5, false), "db", "blue", NULL); /* dnsrr */
	assert_null(former_after(&w, d));
	former(d = delta(6, false), "t3", "blue", "", NULL, 0);
	assert_non_null(former_after(&w, d));
	service(d = delta(7, false), "db", "blue", "10.0.1.6");
	assert_null(former_after(&w, d));
	world_fini(&w);
}

static void test_replacement_removes_nothing_first(void **)
{
	struct world w = { 0 };
	desired_apply(&w.desired, base_state());
	pass(&w);
	/* In one delta t2's successor on n1 gets its address and t2 is removed. */
	struct dp_delta *d = delta(2, false);
	endpoint(d, "t2", "blue", "", "", NULL, 0);
	endpoint(d, "t3", "blue", "web", "n1", "10.0.1.6", DP_SERVING);
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(w.log.len, 2);
	assert_string_equal(w.log.data[0], "+endpoint 4097/10.0.1.6");
	assert_int_equal(strncmp(w.log.data[1], "+service ", 9), 0);
	assert_int_equal(service_item(&w)->backends.len, 2);
	assert_true(service_item(&w)->backends.data[1].local);
	world_fini(&w);
}

static void test_states_and_weights(void **)
{
	struct world w = { 0 };
	desired_apply(&w.desired, base_state());
	pass(&w);
	struct dp_delta *d = delta(2, false);
	endpoint(d, "t2", "blue", "web", "n2", "10.0.1.6", DP_DRAINING)->weight = 7;
	desired_apply(&w.desired, d);
	pass(&w);
	const struct item *s = service_item(&w);
	assert_int_equal(w.log.len, 1);
	assert_int_equal(s->svc.n, 2);
	assert_int_equal(s->svc.backends[0].weight, 1);
	assert_int_equal(s->svc.backends[1].weight, 7);
	assert_int_equal(s->svc.backends[1].state, DP_DRAINING);
	/* An unchanged state needs no operation. */
	d = delta(3, false);
	endpoint(d, "t2", "blue", "web", "n2", "10.0.1.6", DP_DRAINING)->weight = 7;
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(w.log.len, 0);
	world_fini(&w);
}

static void test_ranges(void **)
{
	struct world w = { 0 };
	desired_apply(&w.desired, base_state());
	struct dp_delta *d = delta(2, false);
	struct dp_service *web = service(d, "web", "blue", "10.0.1.2");
	strs_add(&web->sources, "192.0.2.0/24");
	strs_add(&web->sources, "10.300.0.0/8");
	strs_add(&web->addresses, "192.0.2.1");
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(service_item(&w)->ranges.len, 2);
	assert_int_equal(service_item(&w)->ranges.data[0].prefix, 24);
	assert_true(service_item(&w)->ranges.data[1].dialled);
	assert_int_equal(w.problems.count, 1);
	assert_string_equal(first_problem(&w), "service 'web': bad address range '10.300.0.0/8'");
	world_fini(&w);
}

static void test_dead_task_is_out_before_the_manager_knows(void **)
{
	struct world w = { 0 };
	desired_apply(&w.desired, base_state());
	pass(&w);
	map_put(&w.down, "t1", &w);
	pass(&w);
	assert_int_equal(w.log.len, 2);
	assert_int_equal(strncmp(w.log.data[0], "+service ", 9), 0);
	assert_string_equal(w.log.data[1], "-endpoint 4097/10.0.1.5");
	assert_int_equal(service_item(&w)->svc.n, 1);
	/* Only tasks that ended on this node matter; the same report about another node's task changes nothing. */
	map_put(&w.down, "t2", &w);
	pass(&w);
	assert_int_equal(w.log.len, 0);
	world_fini(&w);
}

static void test_host_ports(void **)
{
	struct world w = { .taken = 8080 };
	desired_apply(&w.desired, base_state());
	pass(&w);
	assert_true(port_item(&w, 8080)->port.closed_here);
	assert_int_equal(w.problems.count, 1);
	assert_non_null(strstr(first_problem(&w), "nginx"));
	assert_non_null(strstr(first_problem(&w), "8080/tcp"));
	/*
	 * When the host's listener closes, the port opens. When it returns, the port stays, and the operator gets a
	 * warning.
	 */
	w.taken = 0;
	pass(&w);
	EXPECT(&w, "+port 8080/tcp");
	assert_false(port_item(&w, 8080)->port.closed_here);
	w.taken = 8080;
	pass(&w);
	assert_int_equal(w.log.len, 0);
	assert_int_equal(w.problems.count, 1);
	world_fini(&w);
}

static void test_a_listener_closes_only_ports_on_its_address(void **)
{
	for (int same = 0; same < 2; same++) {
		struct world w = { .taken = 53, .taken_at = "127.0.0.53" };
		struct dp_delta *d = base_state();
		struct dp_service *s = service(d, "dns", "blue", "10.0.1.3");
		publish(s, IPPROTO_TCP, 53, 53);
		strs_add(&s->ports.v[0].addresses, same ? "127.0.0.53" : "192.0.2.11");
		desired_apply(&w.desired, d);
		pass(&w);
		assert_int_equal(port_item(&w, 53)->port.closed_here, same);
		world_fini(&w);
	}
}

static void test_ports_published_twice_and_host_mode(void **)
{
	struct world w = { 0 };
	struct dp_delta *d = base_state();
	struct dp_service *s = service(d, "api", "blue", "10.0.1.3");
	publish(s, IPPROTO_TCP, 8080, 90);
	publish(s, IPPROTO_SCTP, 9000, 90);
	publish(s, IPPROTO_TCP, 70000, 90);
	w.host_ports[0] = (struct plan_host_port){ { IPPROTO_TCP, 8443, 443 }, 4097, ip_of("10.0.1.5") };
	w.host_ports[1] = (struct plan_host_port){ { IPPROTO_TCP, 8080, 443 }, 4097, ip_of("10.0.1.5") };
	w.n_host_ports = 2;
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(port_item(&w, 8080)->port.target, 80); /* the first service keeps it */
	assert_int_equal(w.problems.count, 3);
	/* Two more services want a port that is taken. */
	assert_int_equal(strlen(first_problem(&w)) > 100, true);
	assert_true(port_item(&w, 8443)->port.host_mode);
	assert_int_equal(port_item(&w, 8443)->port.target, 443);
	world_fini(&w);
}

static void test_attached_before_the_manager_says(void **)
{
	struct world w = { .n_ifaces = 1 };
	w.ifaces[0] = (struct plan_iface){ .vni = 0, .ip = ip_of("172.18.0.2") };
	pass(&w);
	EXPECT(&w, "+network 0", "+endpoint 0/172.18.0.2");
	world_fini(&w);
}

static void test_bad_objects_are_said_and_left_out(void **)
{
	struct world w = { 0 };
	struct dp_delta *d = base_state();
	node(d, "n3", "not an address");
	network(d, "red", 4098, "10.0.2.0", "gateway");
	network(d, "none", 0, "10.0.3.0/24", "10.0.3.1");
	endpoint(d, "t4", "red", "web", "n2", "10.0.2.4", DP_SERVING);
	endpoint(d, "t5", "blue", "web", "nowhere", "10.0.1.9", DP_SERVING);
	endpoint(d, "t6", "blue", "web", "n2", "x", DP_SERVING);
	LIST_ADD(&d->changes)->kind = DP_NODE; /* has no object */
	LIST_ADD(&d->changes)->kind = 99;
	desired_apply(&w.desired, d);
	pass(&w);
	assert_int_equal(w.problems.count, 1);
	assert_non_null(strstr(first_problem(&w), "red"));
	assert_int_equal(service_item(&w)->svc.n, 2);
	world_fini(&w);
}

static void test_snapshot_round_trip(void **)
{
	struct desired a = { 0 }, b = { 0 };
	desired_apply(&a, base_state());
	assert_true(map_has(&a.dirty_nets, "blue"));
	struct dp_delta *s = desired_snapshot(&a), *back = sch_new(&dp_delta_schema);
	struct buf bytes = { 0 };
	sch_encode(&dp_delta_schema, s, &bytes);
	assert_int_equal(sch_decode(&dp_delta_schema, back, bytes.data, bytes.len), 0);
	assert_true(sch_equal(&dp_delta_schema, s, back));
	desired_apply(&b, back);
	assert_int_equal(b.version, 1);
	assert_non_null(desired_endpoint(&b, "t1", "blue"));
	assert_non_null(desired_endpoint(&b, "t2", "blue"));
	assert_true(b.whole);
	dp_delta_free(s);
	buf_fini(&bytes);
	desired_fini(&a);
	desired_fini(&b);
}

/* Nothing of an encrypted network is in the tables of a node that would send it in clear. */
static void test_a_node_that_cannot_encrypt(void **)
{
	struct world w = { 0 };
	struct dp_delta *d = delta(1, true);
	node(d, "n1", "192.0.2.1");
	node(d, "n2", "192.0.2.2");
	network(d, "safe", 4097 | DP_VNI_ENCRYPTED, "10.0.1.0/24", "10.0.1.1");
	publish(service(d, "web", "safe", "10.0.1.2"), IPPROTO_TCP, 8080, 80);
	endpoint(d, "t2", "safe", "web", "n2", "10.0.1.6", DP_SERVING);
	desired_apply(&w.desired, d);
	pass(&w);
	MAP_FOREACH(&w.have.items, e) {
		const struct item *i = e->value;
		assert_true(i->kind == ITEM_NODE || (i->kind == ITEM_NETWORK && !i->network.vni));
	}
	assert_int_equal(w.problems.count, 1);
	w.encrypts = true;
	pass(&w);
	assert_int_equal(w.problems.count, 0);
	assert_int_equal(w.log.len, 5); /* network, endpoint, service, address, port */
	world_fini(&w);
}

static bool has_n2(const struct world *w)
{
	const struct item like = { .kind = ITEM_NODE, .addr = ip_of("192.0.2.2") };
	bool has_node = plan_table_get(&w->have, &like);

	assert_int_equal(service_item(w)->backends.len, 1 + has_node);
	return has_node;
}

static void test_a_pair_that_may_need_encryption_is_left_out(void **)
{
	struct world w = { 0 };
	struct dp_delta *d = base_state();
	d->changes.v[1].node->encrypt = DP_ENCRYPT_AUTO;
	node(d, "n1", NULL);
	desired_apply(&w.desired, d);
	pass(&w);
	assert_false(has_n2(&w));

	d = delta(2, false);
	node(d, "n1", "192.0.2.1");
	desired_apply(&w.desired, d);
	pass(&w);
	assert_true(has_n2(&w));

	*MAP_ENSURE(&w.pairs, "n2", enum pair_step) = PAIR_ENCRYPTED;
	pass(&w);
	assert_false(has_n2(&w));
	w.encrypts = true;
	pass(&w);
	assert_true(has_n2(&w));
	world_fini(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_make_before_break),
		cmocka_unit_test(test_a_former_address_leads_to_its_service_until_another_has_it),
		cmocka_unit_test(test_replacement_removes_nothing_first),
		cmocka_unit_test(test_states_and_weights),
		cmocka_unit_test(test_ranges),
		cmocka_unit_test(test_dead_task_is_out_before_the_manager_knows),
		cmocka_unit_test(test_host_ports),
		cmocka_unit_test(test_a_listener_closes_only_ports_on_its_address),
		cmocka_unit_test(test_ports_published_twice_and_host_mode),
		cmocka_unit_test(test_attached_before_the_manager_says),
		cmocka_unit_test(test_bad_objects_are_said_and_left_out),
		cmocka_unit_test(test_snapshot_round_trip),
		cmocka_unit_test(test_a_node_that_cannot_encrypt),
		cmocka_unit_test(test_a_pair_that_may_need_encryption_is_left_out),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
