/* SPDX-License-Identifier: GPL-2.0-or-later */
/* mesh.http.internal, from a request to what a node's proxy and data plane get. */
#include "control/features/door/haproxy/internal.h"

#include "control/features/door/haproxy/routes.h"
#include "control/features/door/internal.h"
#include "control/model/objects/network.h"
#include "tests/unit/control/features/door/routes_world.h"

#define API "mesh.http.internal=8000"

static struct door_want want;

static void add_network(const char *name)
{
	char id[MESH_ID_LEN + 1];
	struct store_tx *tx = store_tx_new(w.s, w.now);
	mesh_id_make(&w.rng, id);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup(name);
	n->spec.driver.name = xstrdup("overlay");
	assert_int_equal(world_commit(&w, tx), 0);
	run();
}

static int begin_test(void **state)
{
	setup(state);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           n->description.data_plane = xstrdup("ebpf"));
	add_network("back");
	add_network("front");
	return 0;
}

static int end_test(void **state)
{
	door_want_fini(&want);
	return teardown(state);
}

static void join(struct md_service_spec *s, const char *network)
{
	const struct md_network *n = store_by_name(w.s, STORE_NETWORK, network);
	LIST_ADD(&s->task.networks)->target = xstrdup(n->meta.id);
	s->task.placement = s->task.placement ?: sch_new(&md_placement_schema);
	strs_add(&s->task.placement->constraints, "node.hostname==n1");
}

static void on_back(struct md_service_spec *s)
{
	join(s, "back");
}

static void on_front(struct md_service_spec *s)
{
	join(s, "front");
}

static const struct door_route *internal(const char *name)
{
	return map_get(&door.internal, world_service(&w, name)->meta.id);
}

static void plan(void)
{
	struct door_node node = { .encrypts = true };
	mesh_id_set(node.self.s, world_node(&w, "n1")->meta.id);
	door_want_update(&want, &door, DOOR_CHANGED_ALL, &node, &(struct map){ 0 });
	assert_null(want.problem);
}

static bool may_call(const char *caller, const char *called)
{
	struct ip_addr ip;
	plan();
	assert_int_equal(ip_addr_parse(newest(&w, caller)->attachments.v[0].addresses.v[0], &ip, &(unsigned){ 0 }), 0);
	MAP_FOREACH(&want.backends, e)
		if (starts_with(e->key, world_service(&w, called)->meta.id))
			return door_routes_accept(&want, e->key, &ip);
	fail();
	return false;
}

static void a_wrong_label_is_refused(void **)
{
	REFUSED(try_create("api", "mesh.http.internal=0", on_back), "'0' is no port");
	REFUSED(try_create("api", "mesh.http.internal=65536", on_back), "'65536' is no port");
	REFUSED(try_create("api", "mesh.http.internal=1,2,3,4,5,6,7,8,9", on_back), "more than 8");
	REFUSED(try_create("api", SHOP " mesh.http.routes.x.internal=80", on_back), "belongs to no route");
	REFUSED(try_create("api", API " mesh.http.strip=/a", on_back), "means nothing without mesh.http.host");
}

static void the_label_opens_nothing_to_the_outside(void **)
{
	DONE(try_create("api", "mesh.http.internal=8000,8000,9000", on_back));
	assert_int_equal(internal("api")->routes.n, 2);
	assert_int_equal(door.routes.count, 0);
	assert_non_null(door.address);
	assert_int_equal(newest(&w, "api")->awaited.n, 2);
	REFUSED(try_create("shop", SHOP " mesh.split=api=1", on_back), "the proxy does not reach the tasks of 'api'");
	CREATE("web", ":80"); /* the ports of the front door stay free */

	UPDATE("api", "mesh.http.internal");
	assert_null(internal("api"));
	assert_null(door.address);
	DONE(try_rollback("api"));
	assert_non_null(internal("api"));
	remove_service("api");
	assert_int_equal(door.internal.count, 0);
}

static void a_split_has_only_the_services_on_the_callers_network(void **)
{
	DONE(try_create("near", API, on_back));
	DONE(try_create("far", API, on_front));
	DONE(try_create("api", API " mesh.split.header=near=X-Near,far=X-Far", on_back));
	const struct door_route *r = &internal("api")->routes.v[0];
	assert_int_equal(r->targets.n, 2);
	assert_string_equal(r->rules.v[0].service.s, world_service(&w, "near")->meta.id);
	assert_true(ID_EMPTY(r->rules.v[1].service));

	UPDATE("api", "mesh.split=api=1,later=1");
	assert_non_null(internal("api"));
	DONE(try_create("later", "", on_back));
	assert_null(internal("api"));
	UPDATE("later", API);
	assert_non_null(internal("api"));
}

static void both_ends_must_consent(void **)
{
	DONE(try_create("api", API, on_back));
	DONE(try_create("app", "", on_back));
	DONE(try_create("other", "", on_back));
	assert_true(may_call("app", "api") && may_call("other", "api"));
	UPDATE("api", "mesh.allow.from=app:8000,other:9000");
	assert_true(may_call("app", "api"));
	assert_false(may_call("other", "api"));
	UPDATE("app", "mesh.allow.to=other");
	assert_false(may_call("app", "api"));
	UPDATE("api", "mesh.allow.from");
	assert_false(may_call("app", "api"));
	assert_true(may_call("other", "api"));
}

static void a_port_is_taken_back_before_its_listener_closes(void **)
{
	CLEAN_VEC struct dp_proxied_list have = { 0 }, next = { 0 };
	DONE(try_create("api", "mesh.http.internal=7000,8000", on_back));
	plan();
	door_listeners_proxied(&want, door.address, &have);
	UPDATE("api", "mesh.http.internal=8000,9000");
	plan();
	door_listeners_proxied(&want, door.address, &next);
	door_proxied_keep(&have, &next);
	assert_int_equal(have.len, 1);
	assert_memory_equal(have.data[0].ports, ((uint16_t[DP_PROXIED_PORTS]){ 8000 }), sizeof(have.data[0].ports));
}

static void two_on_back(struct md_service_spec *s)
{
	on_back(s);
	s->mode.replicated = XNEW(struct md_replicated);
	s->mode.replicated->replicas = (struct opt_u64){ true, 2 };
}

/* The proxies would answer 503, although the task from before the label is there to serve. */
static void the_route_waits_until_a_new_task_is_ready(void **)
{
	DONE(try_create("api", API, two_on_back));
	struct store_list tasks = store_tasks_of_service(w.s, world_service(&w, "api")->meta.id);
	task_id old, new;
	mesh_id_set(old.s, ((const struct md_task *)tasks.v[0])->meta.id);
	mesh_id_set(new.s, ((const struct md_task *)tasks.v[1])->meta.id);

	WORLD_EDIT(&w, STORE_TASK, old.s, struct md_task, t, smap_clear(&t->service_labels));
	assert_false(internal_awaits_tasks(w.s, world_service(&w, "api")));
	WORLD_EDIT(&w, STORE_TASK, new.s, struct md_task, t, smap_set(&t->service_labels, "mesh.ready", "true"));
	assert_true(internal_awaits_tasks(w.s, world_service(&w, "api")));
	WORLD_EDIT(&w, STORE_TASK, new.s, struct md_task, t,
	           (t->status.readiness = XNEW(struct md_readiness), t->status.readiness->ready = true));
	assert_false(internal_awaits_tasks(w.s, world_service(&w, "api")));
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, begin_test, end_test)
	const struct CMUnitTest tests[] = {
		CASE(a_wrong_label_is_refused),
		CASE(the_label_opens_nothing_to_the_outside),
		CASE(a_split_has_only_the_services_on_the_callers_network),
		CASE(both_ends_must_consent),
		CASE(the_route_waits_until_a_new_task_is_ready),
		CASE(a_port_is_taken_back_before_its_listener_closes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
