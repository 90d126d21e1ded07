/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Who may begin a connection with whom. The plan's table of rules, read as the BPF programs do, must agree with the
 * decision for random rules.
 */
#include <stdio.h>

#include "base/core/id.h"
#include "dataplane/state/policy.h"
#include "dataplane/plan/plan.h"
#include "tests/support/test.h"

#define SERVICES 4

static void rule(struct dp_service *s, bool to, const char *service, const char *range, uint32_t port)
{
	struct dp_rule *r = LIST_ADD(&s->rules);
	r->to = to;
	r->port = port;
	if (service)
		mesh_id_set(r->service.s, service);
	if (range)
		r->range = xstrdup(range);
}

static struct dp_service *service(const char *id)
{
	struct dp_service *s = XNEW(struct dp_service);
	mesh_id_set(s->id.s, id);
	mesh_id_set(s->network.s, "net");
	return s;
}

static struct dp_policy_end outside(const char *addr)
{
	struct dp_policy_end end = { 0 };
	assert_int_equal(ip_addr_parse(addr, &end.addr, NULL), 0);
	return end;
}

static void both_services_decide(void **)
{
	struct dp_service *db = service("db"), *web = service("web");
	struct dp_policy_end to = { .service = db }, from = { .service = web }, nobody = { 0 };
	assert_int_equal(dp_policy_inbound(&to, &from, 5432, false), DP_ALLOW);
	assert_int_equal(dp_policy_inbound(&to, &from, 5432, true), DP_DENY_DEFAULT);
	assert_int_equal(dp_policy_inbound(&nobody, &from, 5432, true), DP_DENY_DEFAULT);
	db->policy = DP_POLICY_FROM;
	assert_int_equal(dp_policy_inbound(&to, &from, 5432, false), DP_DENY_FROM);
	rule(db, false, "web", NULL, 5432);
	rule(db, false, NULL, "192.0.2.0/24", 0);
	assert_int_equal(dp_policy_inbound(&to, &from, 5432, true), DP_ALLOW);
	assert_int_equal(dp_policy_inbound(&to, &from, 80, false), DP_DENY_FROM);
	assert_int_equal(dp_policy_inbound(&to, &nobody, 5432, false), DP_DENY_FROM);
	struct dp_policy_end client = outside("192.0.2.7"), stranger = outside("198.51.100.7"),
			     six = outside("2001:db8::1");
	assert_int_equal(dp_policy_inbound(&to, &client, 80, false), DP_ALLOW);
	assert_int_equal(dp_policy_inbound(&to, &stranger, 80, false), DP_DENY_FROM);
	assert_int_equal(dp_policy_outbound(&to, &stranger, 80), DP_ALLOW);
	web->policy = DP_POLICY_TO;
	assert_int_equal(dp_policy_outbound(&from, &to, 5432), DP_DENY_TO);
	rule(web, true, NULL, "::/0", 443);
	assert_int_equal(dp_policy_outbound(&from, &stranger, 443), DP_ALLOW);
	assert_int_equal(dp_policy_outbound(&from, &six, 443), DP_ALLOW);
	assert_int_equal(dp_policy_outbound(&from, &six, 80), DP_DENY_TO);
	assert_int_equal(dp_policy_outbound(&from, &to, 443), DP_DENY_TO);
	sch_free(&dp_service_schema, db);
	sch_free(&dp_service_schema, web);
}

/* bpf/overlay/policy.h: an entry for the port or for all. */
static bool in_table(const struct ebpf_policy *r, bool to, uint64_t who, uint16_t port)
{
	for (size_t i = 0; i < r->n; i++)
		if (r->v[i].to == to && r->v[i].who == who && (!r->v[i].port || r->v[i].port == port))
			return true;
	return false;
}

static void the_table_says_the_same(void **)
{
	struct mesh_rng rng;
	struct dp_service *all[SERVICES];
	char id[8];
	mesh_rng_seed(&rng, 7);
	for (int round = 0; round < 300; round++) {
		struct dp_delta *d = XNEW(struct dp_delta);
		struct desired desired = { 0 };
		struct map problems = { 0 };
		struct plan plan = { 0 };
		bool closed = mesh_rng_below(&rng, 2);
		d->snapshot = true;
		mesh_id_set(d->self.s, "n1");
		struct dp_change *c = LIST_ADD(&d->changes);
		c->kind = DP_NETWORK;
		c->network = XNEW(struct dp_network);
		mesh_id_set(c->network->id.s, "net");
		c->network->vni = 4097;
		c->network->subnet = xstrdup("10.0.1.0/24");
		c->network->gateway = xstrdup("10.0.1.1");
		c->network->closed = closed;
		for (int i = 0; i < SERVICES; i++) {
			snprintf(id, sizeof(id), "s%d", i);
			all[i] = service(id);
			all[i]->policy = (uint32_t)mesh_rng_below(&rng, 4);
			for (uint64_t n = mesh_rng_below(&rng, 4); n; n--) {
				bool to = mesh_rng_below(&rng, 2);
				snprintf(id, sizeof(id), "s%d", (int)mesh_rng_below(&rng, SERVICES));
				if (all[i]->policy & (to ? DP_POLICY_TO : DP_POLICY_FROM))
					rule(all[i], to, id, NULL, (uint32_t)mesh_rng_below(&rng, 3));
			}
			c = LIST_ADD(&d->changes);
			c->kind = DP_SERVICE;
			c->service = all[i];
			c = LIST_ADD(&d->changes);
			c->kind = DP_ENDPOINT;
			c->endpoint = XNEW(struct dp_endpoint);
			snprintf(c->endpoint->task.s, sizeof(c->endpoint->task.s), "t%d", i);
			c->endpoint->service = all[i]->id;
			c->endpoint->network = all[i]->network;
			c->endpoint->addr = xasprintf("10.0.1.%d", 5 + i);
		}
		desired_apply(&desired, d);
		plan_want(&(struct plan_in){ .desired = &desired, .all = true, .down = &(struct map){ 0 } }, &plan,
		          &problems);
		for (int i = 0; i < SERVICES * SERVICES * 3; i++) {
			const struct dp_service *own = all[i % SERVICES], *peer = all[i / SERVICES % SERVICES];
			uint16_t port = (uint16_t)(i / SERVICES / SERVICES);
			struct dp_policy_end a = { .service = own }, b = { .service = peer };
			struct item like = { .kind = ITEM_POLICY,
				             .policy.own = plan_service_key(&own->id, &own->network) };
			const struct item *it = plan_table_get(&plan.want, &like);
			struct ebpf_policy none = { 0 };
			const struct ebpf_policy *r = it ? &it->policy : &none;
			uint64_t who = plan_service_key(&peer->id, &peer->network);
			assert_int_equal(dp_policy_inbound(&a, &b, port, closed) == DP_ALLOW,
			                 !(r->from || r->closed) || in_table(r, false, who, port));
			assert_int_equal(dp_policy_outbound(&a, &b, port) == DP_ALLOW,
			                 !r->to || in_table(r, true, who, port));
		}
		plan_fini(&plan);
		desired_fini(&desired);
		MAP_FOREACH(&problems, e)
			free(e->value);
		map_fini(&problems);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_services_decide),
		cmocka_unit_test(the_table_says_the_same),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
