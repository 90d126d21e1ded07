/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Random deltas: passes over changes give what passes over everything give. */
#include "dataplane/thread/journal.h"
#include "tests/unit/dataplane/plan/plan_world.h"

static const char *const nets[] = { "blue", "red", "green" }, *const nodes[] = { "n1", "n2", "n3" },
			 *const services[] = { "web", "api", "db", "" };

static const char *pick(struct mesh_rng *r, const char *const *from, size_t n)
{
	return from[mesh_rng_below(r, n)];
}

static void random_endpoint(struct mesh_rng *r, struct dp_delta *d)
{
	char task[8], addr[24];
	snprintf(task, sizeof(task), "t%u", (unsigned)mesh_rng_below(r, 20));
	snprintf(addr, sizeof(addr), "10.0.1.%u", 5 + (unsigned)mesh_rng_below(r, 16));
	bool del = mesh_rng_below(r, 3) == 0;
	endpoint(d, task, pick(r, nets, 3), pick(r, services, 4), pick(r, nodes, 3), del ? NULL : addr,
	         (int)mesh_rng_below(r, DP_BACKEND_STATE_MAX))
		->weight = (uint32_t)mesh_rng_below(r, 3);
}

static void random_service(struct mesh_rng *r, struct dp_delta *d)
{
	char vip[24];
	snprintf(vip, sizeof(vip), "10.0.1.%u", 100 + (unsigned)mesh_rng_below(r, 4));
	struct dp_service *s = service(d, pick(r, services, 3), pick(r, nets, 3), mesh_rng_below(r, 3) ? vip : "");
	d->changes.v[d->changes.n - 1].del = mesh_rng_below(r, 4) == 0;
	s->direct_return = mesh_rng_below(r, 2);
	s->local = (int)mesh_rng_below(r, DP_LOCAL_MAX);
	for (size_t n = mesh_rng_below(r, 3); n; n--)
		share(s, pick(r, services, 3), (uint32_t)mesh_rng_below(r, 3));
	for (size_t n = mesh_rng_below(r, 3); n; n--)
		publish(s, mesh_rng_below(r, 4) ? IPPROTO_TCP : IPPROTO_SCTP, 8080 + (uint32_t)mesh_rng_below(r, 4),
		        80);
}

static void random_former(struct mesh_rng *r, struct dp_delta *d)
{
	char task[8], addr[24];
	snprintf(task, sizeof(task), "t%u", (unsigned)mesh_rng_below(r, 20));
	snprintf(addr, sizeof(addr), "10.0.1.%u", (mesh_rng_below(r, 4) ? 5 : 100) + (unsigned)mesh_rng_below(r, 16));
	bool del = mesh_rng_below(r, 3) == 0;
	former(d, task, pick(r, nets, 3), pick(r, services, 4), del ? NULL : addr, (int64_t)mesh_rng_below(r, 3));
}

static void random_rest(struct mesh_rng *r, struct dp_delta *d)
{
	size_t i = mesh_rng_below(r, 3);
	if (mesh_rng_below(r, 2))
		node(d, nodes[i], mesh_rng_below(r, 4) ? "192.0.2.3" : NULL);
	else
		network(d, nets[i], mesh_rng_below(r, 4) ? 4097 + (uint32_t)i : 0, "10.0.1.0/24", "10.0.1.1");
}

/* Random changes that come from this node: attached and ended tasks, ports that the host uses. */
static void random_own(struct mesh_rng *r, struct world *w)
{
	task_id t = { "" };
	network_id n = { "" };
	snprintf(t.s, sizeof(t.s), "t%u", (unsigned)mesh_rng_below(r, 20));
	w->taken = mesh_rng_below(r, 2) ? 8080 + (uint16_t)mesh_rng_below(r, 4) : 0;
	for (uint32_t p = 8080; p < 8084; p++)
		desired_touch_port(&w->desired, IPPROTO_TCP, p);
	if (mesh_rng_below(r, 2))
		map_put(&w->down, t.s, w);
	else
		map_del(&w->down, t.s);
	for (size_t i = 0; i < 3; i++) {
		mesh_id_set(n.s, nets[i]);
		desired_touch_task(&w->desired, &t, &n);
	}
	n = (network_id){ "" };
	w->n_ifaces = mesh_rng_below(r, 2);
	w->ifaces[0] = (struct plan_iface){ .vni = 0, .ip = ip_of("172.18.0.2") };
	desired_touch_endpoint(&w->desired, &n, &w->ifaces[0].ip);
	w->n_host_ports = mesh_rng_below(r, 3);
	w->host_ports[0] = (struct plan_host_port){ { IPPROTO_TCP, 8081, 443 }, 4097, ip_of("10.0.1.5") };
	w->host_ports[1] = (struct plan_host_port){ { IPPROTO_TCP, 9090, 443 }, 4097, ip_of("10.0.1.5") };
	desired_touch_port(&w->desired, IPPROTO_TCP, 9090);
}

static void same_tables(const struct plan_table *a, const struct plan_table *b)
{
	assert_int_equal(a->items.count, b->items.count);
	MAP_FOREACH(&a->items, e) {
		const struct item *other = map_get(&b->items, e->key);
		assert_non_null(other);
		assert_true(item_equal(e->value, other));
	}
}

/* Each network lists exactly its services and endpoints. */
static void check_networks(const struct desired *d)
{
	size_t n_services = 0, n_endpoints = 0, at_addresses = 0;
	MAP_FOREACH(&d->by_network, e) {
		const struct desired_net *net = e->value;
		HSET_FOREACH(&net->services, struct dp_service, s)
			n_services += strcmp(s->network.s, e->key) == 0;
		HSET_FOREACH(&net->endpoints, struct dp_endpoint, ep)
			n_endpoints += strcmp(ep->network.s, e->key) == 0;
	}
	assert_int_equal(n_services, d->services.count);
	MAP_FOREACH(&d->entries, e)
		if (*e->key == 'e')
			at_addresses += ((const struct desired_entry *)e->value)->n;
	assert_int_equal(n_endpoints, at_addresses);
}

static void same_problems(const struct map *a, const struct map *b)
{
	assert_int_equal(a->count, b->count);
	MAP_FOREACH(a, e)
		assert_string_equal(e->value, (const char *)map_get(b, e->key));
}

static struct dp_delta *random_delta(struct mesh_rng *r, uint64_t version)
{
	struct dp_delta *d = delta(version, false);
	for (unsigned k = 0; k < 1 + mesh_rng_below(r, 4); k++) {
		switch (mesh_rng_below(r, 14)) {
		case 12:
		case 13:
			random_former(r, d);
			break;
		case 0:
			random_rest(r, d);
			break;
		case 1:
		case 2:
		case 3:
			random_service(r, d);
			break;
		default:
			random_endpoint(r, d);
			break;
		}
	}
	return d;
}

/* Two states get the same changes. One plans only what changed, the other everything; the results must be equal. */
static void test_what_changed_is_enough(void **)
{
	struct mesh_rng rng;
	struct world some = { .scoped = true }, all = { 0 };
	mesh_rng_seed(&rng, 5);
	desired_apply(&some.desired, base_state());
	desired_apply(&all.desired, base_state());
	for (unsigned i = 0; i < 5000; i++) {
		struct mesh_rng again = rng;
		desired_apply(&some.desired, random_delta(&rng, 2 + i));
		desired_apply(&all.desired, random_delta(&again, 2 + i));
		if (i % 4 == 0) {
			again = rng;
			random_own(&rng, &some);
			random_own(&again, &all);
		}
		pass(&some);
		pass(&all);
		same_tables(&some.have, &all.have);
		same_problems(&some.problems, &all.problems);
		check_networks(&some.desired);
	}
	world_fini(&some);
	world_fini(&all);
}

/* All deltas in order, and a snapshot of the final state, give the same tables. */
static void test_deltas_converge_to_the_snapshot(void **)
{
	struct mesh_rng rng;
	mesh_rng_seed(&rng, 42);
	struct world step = { .scoped = true };
	desired_apply(&step.desired, base_state());
	pass(&step);
	for (unsigned i = 0; i < 400; i++) {
		struct dp_delta *d = delta(2 + i, false);
		for (unsigned k = 0; k < 1 + mesh_rng_below(&rng, 4); k++) {
			char task[8], addr[24];
			unsigned t = (unsigned)mesh_rng_below(&rng, 20);
			snprintf(task, sizeof(task), "t%u", t);
			snprintf(addr, sizeof(addr), "10.0.1.%u", 5 + t);
			bool del = mesh_rng_below(&rng, 3) == 0;
			endpoint(d, task, "blue", "web", mesh_rng_below(&rng, 2) ? "n1" : "n2", del ? NULL : addr,
			         (int)mesh_rng_below(&rng, DP_BACKEND_STATE_MAX));
		}
		desired_apply(&step.desired, d);
		pass(&step);
		struct world whole = { 0 };
		desired_apply(&whole.desired, desired_snapshot(&step.desired));
		pass(&whole);
		same_tables(&step.have, &whole.have);
		world_fini(&whole);
	}
	world_fini(&step);
}

/* The snapshot is written in several pieces, and deltas follow it. Many endpoints claim each address. */
static void test_the_journal_restores_the_state(void **)
{
	char dir[] = "/tmp/mesh-journal-XXXXXX", task[16], addr[24];
	struct desired saved = { 0 }, loaded = { 0 };
	struct dp_delta *d = base_state();
	struct journal j;
	assert_non_null(mkdtemp(dir));
	journal_init(&j, dir);
	for (unsigned i = 0; i < 1000; i++) {
		snprintf(task, sizeof(task), "many%u", i);
		snprintf(addr, sizeof(addr), "10.0.1.%u", 100 + i % 50);
		endpoint(d, task, "blue", "web", "n2", addr, DP_SERVING);
	}
	journal_apply(&j, &saved, d);
	d = delta(2, false);
	endpoint(d, "many0", "blue", "web", "n2", NULL, DP_SERVING);
	journal_apply(&j, &saved, d);

	journal_load(&j, &loaded);
	struct dp_delta *a = desired_snapshot(&saved), *b = desired_snapshot(&loaded);
	assert_true(a->changes.n > 1000 && sch_equal(&dp_delta_schema, a, b));
	assert_ptr_equal(desired_entry(&loaded, "e blue 10.0.1.100")->by[0],
	                 desired_endpoint(&loaded, "many50", "blue"));
	assert_int_equal(unlink(j.path) || rmdir(dir), 0);
	dp_delta_free(a);
	dp_delta_free(b);
	desired_fini(&saved);
	desired_fini(&loaded);
	journal_fini(&j);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_changed_is_enough),
		cmocka_unit_test(test_deltas_converge_to_the_snapshot),
		cmocka_unit_test(test_the_journal_restores_the_state),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
