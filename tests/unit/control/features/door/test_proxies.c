/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The addresses of the nodes' proxies on the ingress network, and what nodes are told of the ends there. */
#include "base/core/mem.h"
#include "control/features/policy/check.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

static void named(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_HTTP_HOST, "shop.test");
}

static void published(struct md_service_spec *s)
{
	s->endpoint = s->endpoint ? s->endpoint : sch_new(&md_endpoint_spec_schema);
	*LIST_ADD(&s->endpoint->ports) = (struct md_port){ .protocol = MD_PROTO_TCP, .target = 80, .published = 8080 };
}

static void open_cluster(struct world *w)
{
	world_open(w, 1);
	(void)world_add_node(w, "n1");
	world_run(w);
}

static const char *ingress(const struct world *w)
{
	return ((const struct md_meta *)store_by_name(w->s, STORE_NETWORK, "ingress"))->id;
}

static void remove_object(struct world *w, enum store_kind kind, const char *name)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	store_tx_delete(tx, kind, ((const struct md_meta *)store_by_name(w->s, kind, name))->id);
	assert_int_equal(world_commit(w, tx), 0);
	world_run(w);
}

static void replace_ingress(struct world *w, const char *subnet)
{
	char id[MESH_ID_LEN + 1];
	remove_object(w, STORE_NETWORK, "ingress");
	mesh_id_make(&w->rng, id);
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("ingress");
	n->spec.ingress = true;
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup(subnet);
	assert_int_equal(world_commit(w, tx), 0);
	world_run(w);
}

static void take(struct str_list *seen, const char *addr)
{
	CLEAN_FREE char *plain = md_addr4(addr);
	assert_false(strs_has(seen, plain));
	strs_add(seen, plain);
}

/* Counts the addresses of proxies, services and tasks, of which no two may be the same. */
static size_t addresses(const struct world *w)
{
	struct str_list seen = { 0 };
	STORE_EACH(w->s, STORE_NODE, struct md_node, n)
		if (n->proxy_addr)
			take(&seen, n->proxy_addr);
	STORE_EACH(w->s, STORE_SERVICE, struct md_service, s)
		if (s->endpoint.vips.n)
			take(&seen, s->endpoint.vips.v[0].addr);
	STORE_EACH(w->s, STORE_TASK, struct md_task, t)
		if (t->attachments.n && !md_task_ended(t))
			take(&seen, t->attachments.v[0].addresses.v[0]);
	size_t n = seen.n;
	strs_clear(&seen);
	return n;
}

static void only_while_a_service_has_a_name(void **)
{
	struct world w;
	open_cluster(&w);
	world_add_service(&w, "plain", 1, published);
	world_run(&w);
	assert_null(world_node(&w, "n0")->proxy_addr);
	world_add_service(&w, "shop", 1, named);
	world_run(&w);
	assert_int_equal(addresses(&w), 2 + 2 + 2);
	(void)world_add_node(&w, "late");
	world_run(&w);
	assert_non_null(world_node(&w, "late")->proxy_addr);
	remove_object(&w, STORE_SERVICE, "shop");
	STORE_EACH(w.s, STORE_NODE, struct md_node, n)
		assert_null(n->proxy_addr);
	world_close(&w);
}

/* A /29 has five addresses to give. */
static void kept_by_a_new_leader_and_waited_for_in_a_full_network(void **)
{
	struct world w;
	open_cluster(&w);
	replace_ingress(&w, "10.9.0.0/29");
	world_add_service(&w, "shop", 1, named);
	world_run(&w);
	CLEAN_FREE char *before = xstrdup(world_node(&w, "n1")->proxy_addr);
	world_new_leader(&w);
	world_add_service(&w, "plain", 1, published);
	world_run(&w);
	assert_string_equal(world_node(&w, "n1")->proxy_addr, before);
	assert_int_equal(addresses(&w), 5);
	(void)world_add_node(&w, "late");
	world_run(&w);
	assert_null(world_node(&w, "late")->proxy_addr);
	assert_false(orch_pending(w.b));
	remove_object(&w, STORE_SERVICE, "plain");
	assert_non_null(world_node(&w, "late")->proxy_addr);
	assert_int_equal(addresses(&w), 5);
	world_close(&w);
}

static void they_follow_the_ingress_network(void **)
{
	struct world w;
	open_cluster(&w);
	world_add_service(&w, "shop", 0, named);
	world_run(&w);
	replace_ingress(&w, "10.9.0.0/24");
	assert_string_equal(world_node(&w, "n1")->proxy_network.s, ingress(&w));
	assert_memory_equal(world_node(&w, "n1")->proxy_addr, "10.9.0.", 7);
	remove_object(&w, STORE_NETWORK, "ingress");
	assert_null(world_node(&w, "n1")->proxy_addr);
	world_close(&w);
}

static struct dp_change endpoint_of(const struct world *w, const char *id)
{
	struct dp_change c = { 0 };
	char key[WORLD_KEY_MAX];
	world_key(key, store_get(w->s, STORE_NODE, id) ? 'P' : 'e', id, ingress(w));
	assert_true(world_object(w->s, key, WORLD_NODE_UP, &c));
	return c;
}

static bool is_proxy_only(struct world *w, const char *service)
{
	const struct md_task *t = store_tasks_of_service(w->s, world_service(w, service)->meta.id).v[0];
	struct dp_change c = endpoint_of(w, t->meta.id);
	bool only = c.endpoint->proxy_only;
	sch_clear(&dp_change_schema, &c);
	return only;
}

static void named_and_published(struct md_service_spec *s)
{
	named(s);
	published(s);
}

static void what_nodes_are_told(void **)
{
	struct world w;
	open_cluster(&w);
	world_add_service(&w, "shop", 1, named);
	world_add_service(&w, "both", 1, named_and_published);
	world_run(&w);
	assert_true(is_proxy_only(&w, "shop"));
	assert_false(is_proxy_only(&w, "both"));
	struct policy_verdicts v = { 0 };
	policy_check(w.s, &(struct policy_end){ world_service(&w, "both") },
	             &(struct policy_end){ world_service(&w, "shop") }, 80, &v);
	assert_string_equal(v.on.v[0].rule, "no common network");
	policy_verdicts_fini(&v);
	struct dp_change c = endpoint_of(&w, world_node(&w, "n1")->meta.id);
	assert_true(c.endpoint->proxy && c.endpoint->state == DP_STARTING);
	assert_string_equal(c.endpoint->addr, world_node(&w, "n1")->proxy_addr);
	sch_clear(&dp_change_schema, &c);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_while_a_service_has_a_name),
		cmocka_unit_test(kept_by_a_new_leader_and_waited_for_in_a_full_network),
		cmocka_unit_test(they_follow_the_ingress_network),
		cmocka_unit_test(what_nodes_are_told),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
