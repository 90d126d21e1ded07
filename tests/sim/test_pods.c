/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Pods: the n-th tasks of their services stay on one node, through lost and drained nodes, updates and new leaders. */
#include "control/manager/admission/checks.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/labels/pod.h"
#include "tests/support/orch_services.h"
#include "tests/support/test.h"

#define GB (1LL << 30)

static struct {
	int64_t memory;
	const char *after, *constraint, *pod;
	bool global, job, first;
	uint32_t port;
} shape;

static void member(struct md_service_spec *s)
{
	if (shape.global)
		s->mode.global = XNEW(struct md_empty);
	if (shape.job)
		s->mode.global_job = XNEW(struct md_empty);
	smap_set(&s->labels, MD_LABEL_POD, shape.pod ? shape.pod : "shop");
	if (shape.after)
		smap_set(&s->labels, MD_LABEL_POD_AFTER, shape.after);
	if (shape.port) {
		s->endpoint = sch_new(&md_endpoint_spec_schema);
		struct md_port *p = LIST_ADD(&s->endpoint->ports);
		p->target = shape.port;
		p->mode = MD_PUBLISH_INGRESS;
	}
	md_service_spec_defaults(s);
	s->task.resources->reservations->memory_bytes = shape.memory;
	if (shape.first)
		s->update->order = MD_ORDER_START_FIRST;
	if (shape.constraint)
		strs_add(&s->task.placement->constraints, shape.constraint);
}

static void begin(struct world *w, size_t nodes, uint64_t seed)
{
	char name[8];
	memset(&shape, 0, sizeof(shape));
	world_open(w, seed);
	for (size_t i = 1; i < nodes; i++) {
		snprintf(name, sizeof(name), "n%zu", i);
		world_add_node(w, name);
	}
	world_settle(w);
}

/* The node of a service's wanted task in a slot; "": none that runs. */
static const char *where(const struct world *w, const char *service, uint64_t slot)
{
	struct store_list l = store_tasks_of_service(w->s, world_service(w, service)->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->slot == slot && md_task_wanted(t) && t->status.state == MD_TASK_RUNNING)
			return t->node.s;
	}
	return "";
}

static bool together(const struct world *w, uint64_t slot, const char *a, const char *b)
{
	return *where(w, a, slot) && streq(where(w, a, slot), where(w, b, slot));
}

#define assert_together(w, slots, a, b)                                                                                \
	for (uint64_t slot_ = 1; slot_ <= (slots); slot_++)                                                            \
		if (!together((w), slot_, (a), (b))) {                                                                 \
			world_dump((w), stderr);                                                                       \
			fail_msg("slot %d: %s is on '%s', %s on '%s'", (int)slot_, a, where((w), (a), slot_), b,       \
			         where((w), (b), slot_));                                                              \
		}

static void set_node(struct world *w, const char *name, int state, int availability)
{
	WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, {
		n->status.state = state;
		n->spec.availability = availability;
	});
	world_run_for(w, 90 * NS_PER_SEC);
}

static void stay_together(void **)
{
	struct world w;
	begin(&w, 4, 1);
	world_add_service(&w, "web", 6, member);
	world_run(&w);
	world_add_service(&w, "cache", 6, member);
	world_add_service(&w, "log", 6, member);
	world_run(&w);
	assert_together(&w, 6, "web", "cache");
	assert_together(&w, 6, "web", "log");
	char other[MESH_ID_LEN + 1];
	mesh_id_set(other, where(&w, "web", 2));
	/* A node is drained, another one lost: their pods move as one. */
	set_node(&w, "n1", MD_NODE_READY, MD_AVAIL_DRAIN);
	assert_together(&w, 6, "web", "cache");
	assert_together(&w, 6, "web", "log");
	set_node(&w, "n2", MD_NODE_DOWN, MD_AVAIL_ACTIVE);
	assert_together(&w, 6, "web", "cache");
	assert_together(&w, 6, "web", "log");
	/* One that ends is replaced alone, in its place; so is one that is updated. */
	struct store_list l = store_tasks_of_service(w.s, world_service(&w, "cache")->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->slot == 3 && md_task_wanted(t)) {
			mesh_id_set(other, t->node.s);
			world_status(&w, t->meta.id, MD_TASK_FAILED, 0);
			break;
		}
	}
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_string_equal(where(&w, "cache", 3), other);
	world_update(&w, "cache", image2);
	world_run_for(&w, 120 * NS_PER_SEC);
	assert_int_equal(world_running(&w, "cache", "bb:2"), 6);
	assert_int_equal(world_running(&w, "web", "bb:1"), 6);
	assert_together(&w, 6, "web", "cache");
	/* Fewer tasks: the same slots go everywhere. */
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s,
	           s->spec.mode.replicated->replicas.v = 2);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "cache")->meta.id, struct md_service, s,
	           s->spec.mode.replicated->replicas.v = 2);
	world_run(&w);
	assert_together(&w, 2, "web", "cache");
	world_close(&w);
}

/* Nodes have 8 GB. */
static void need_room_for_all(void **)
{
	struct world w;
	begin(&w, 2, 1);
	shape.memory = 5 * GB;
	world_add_service(&w, "db", 1, member);
	world_run(&w);
	world_add_service(&w, "big", 1, member); /* 10 GB */
	world_run(&w);
	assert_string_equal(where(&w, "big", 1), "");
	assert_true(*where(&w, "db", 1));
	const struct md_task *t = store_tasks_of_service(w.s, world_service(&w, "big")->meta.id).v[0];
	assert_non_null(strstr(t->status.err, "insufficient resources"));
	assert_non_null(strstr(t->status.message, "pod"));
	size_t commits = w.commits;
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_int_equal(w.commits, commits);
	/* A node with room for both: they move there. */
	world_add_node(&w, "large");
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "large")->meta.id, struct md_node, n,
	           n->description.resources.memory_bytes = 32 * GB);
	world_run_for(&w, 90 * NS_PER_SEC);
	assert_together(&w, 1, "db", "big");
	assert_string_equal(where(&w, "db", 1), world_node(&w, "large")->meta.id);
	world_close(&w);
	/* Known from the beginning: the first task goes where all have room. */
	begin(&w, 2, 1);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           smap_set(&n->spec.labels, "disk", "ssd"));
	world_run(&w);
	world_add_service(&w, "web", 1, member);
	shape.constraint = "node.labels.disk==ssd";
	world_add_service(&w, "db", 1, member);
	world_run(&w);
	assert_string_equal(where(&w, "web", 1), world_node(&w, "n1")->meta.id);
	assert_together(&w, 1, "web", "db");
	world_close(&w);
}

static void start_in_order(void **)
{
	struct world w;
	begin(&w, 3, 1);
	world_add_service(&w, "db", 2, member);
	shape.after = "db";
	world_add_service(&w, "web", 2, member);
	world_settle(&w);
	struct store_list l = store_tasks_of_service(w.s, world_service(&w, "web")->meta.id);
	assert_int_equal(l.n, 2);
	for (size_t i = 0; i < l.n; i++)
		assert_int_equal(((const struct md_task *)l.v[i])->desired_state, MD_TASK_READY);
	world_run(&w);
	assert_int_equal(world_running(&w, "web", NULL), 2);
	assert_together(&w, 2, "web", "db");
	world_close(&w);
}

static int endpoint_state(const struct world *w, const char *service)
{
	struct store_list l = store_tasks_of_service(w->s, world_service(w, service)->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		struct dp_change c = { 0 };
		char key[WORLD_KEY_MAX];
		if (!md_task_wanted(t))
			continue;
		world_key(key, 'e', t->meta.id, t->attachments.v[0].network.s);
		assert_true(world_object(w->s, key, WORLD_NODE_UP, &c));
		int state = c.endpoint->state;
		sch_clear(&dp_change_schema, &c);
		return state;
	}
	return -1;
}

/* While one of its tasks does not run, the pod gets no new connections. */
static void healthy_as_one(void **)
{
	struct world w;
	begin(&w, 2, 1);
	shape.port = 8000;
	world_add_service(&w, "web", 1, member);
	shape.port = 0;
	world_add_service(&w, "cache", 1, member);
	world_run(&w);
	assert_int_equal(endpoint_state(&w, "web"), DP_SERVING);
	const struct md_task *t = store_tasks_of_service(w.s, world_service(&w, "cache")->meta.id).v[0];
	world_status(&w, t->meta.id, MD_TASK_FAILED, 0);
	world_run(&w);
	assert_int_equal(endpoint_state(&w, "web"), DP_DRAINING);
	world_run_for(&w, 10 * NS_PER_SEC);
	assert_int_equal(endpoint_state(&w, "web"), DP_SERVING);
	world_close(&w);
}

static void refused(const struct world *w, const char *says)
{
	struct md_service_spec s = { 0 };
	struct mesh_err err = { 0 };
	s.name = xstrdup("new");
	s.task.container = sch_new(&md_container_spec_schema);
	member(&s);
	int rc = admission_check_service(w->s, &s, "", &err);
	if (!says ? rc != 0 : rc != MESH_E_INVALID || !strstr(err.msg, says))
		fail_msg("%d '%s', not '%s'", rc, err.msg, says ? says : "");
	sch_clear(&md_service_spec_schema, &s);
}

static void what_cannot_be_combined(void **)
{
	struct world w;
	begin(&w, 1, 1);
	shape.port = 8000;
	world_add_service(&w, "web", 1, member);
	refused(&w, "port 8000 is used by service 'web', too");
	shape.pod = "other";
	refused(&w, NULL);
	shape.pod = NULL;
	shape.port = 8001;
	refused(&w, NULL);
	shape.first = true;
	refused(&w, "use the update order stop-first");
	shape.first = false;
	shape.global = true;
	refused(&w, "a global and a replicated service cannot be combined, see service 'web'");
	shape.global = false;
	shape.job = true;
	refused(&w, "a job cannot be in a pod");
	shape.job = false;
	shape.pod = "a/b";
	refused(&w, "is not a name");
	world_close(&w);
}

/* Nodes that come and go, updates and new leaders; then everything is together again. */
static void at_random(void **)
{
	static const char *const names[] = { "a", "b", "c" };
	for (uint64_t seed = 1; seed <= 60; seed++) {
		struct world w;
		struct mesh_rng rng;
		char node[8];
		mesh_rng_seed(&rng, seed);
		begin(&w, 5, seed);
		for (int i = 0; i < 3; i++) {
			shape.memory = (int64_t)mesh_rng_below(&rng, 3) * GB / 4;
			shape.after = i == 2 ? "a,b" : NULL;
			world_add_service(&w, names[i], 4, member);
			if (mesh_rng_below(&rng, 2))
				world_run(&w);
		}
		for (int step = 0; step < 12; step++) {
			snprintf(node, sizeof(node), "n%d", 1 + (int)mesh_rng_below(&rng, 4));
			set_node(&w, node, mesh_rng_below(&rng, 3) ? MD_NODE_READY : MD_NODE_DOWN,
			         mesh_rng_below(&rng, 3) ? MD_AVAIL_ACTIVE : MD_AVAIL_DRAIN);
			if (mesh_rng_below(&rng, 4) == 0)
				world_new_leader(&w);
			if (mesh_rng_below(&rng, 4) == 0)
				world_update(&w, names[mesh_rng_below(&rng, 3)], image2);
			world_run_for(&w, (int64_t)mesh_rng_below(&rng, 20) * NS_PER_SEC);
		}
		world_run_for(&w, 300 * NS_PER_SEC);
		assert_together(&w, 4, "a", "b");
		assert_together(&w, 4, "a", "c");
		size_t commits = w.commits;
		world_run_for(&w, 60 * NS_PER_SEC);
		assert_int_equal(w.commits, commits);
		world_close(&w);
	}
}

/* Without room for all of them nothing moves for ever, and what runs is together. */
static void crowded(void **)
{
	static const char *const names[] = { "a", "b", "c" };
	for (uint64_t seed = 1; seed <= 100; seed++) {
		struct world w;
		struct mesh_rng rng;
		mesh_rng_seed(&rng, seed);
		begin(&w, 2 + seed % 4, seed);
		WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
		           smap_set(&n->spec.labels, "disk", "ssd"));
		for (int i = 0; i < 3; i++) {
			shape.memory = (int64_t)mesh_rng_below(&rng, 9) * GB / 2;
			shape.constraint = mesh_rng_below(&rng, 4) ? NULL : "node.labels.disk==ssd";
			world_add_service(&w, names[i], 3, member);
			world_run_for(&w, (int64_t)mesh_rng_below(&rng, 10) * NS_PER_SEC);
		}
		world_run_for(&w, 200 * NS_PER_SEC);
		size_t commits = w.commits;
		world_run_for(&w, 200 * NS_PER_SEC);
		if (w.commits != commits) {
			world_dump(&w, stderr);
			fail_msg("seed %d: still writes", (int)seed);
		}
		for (uint64_t slot = 1; slot <= 3; slot++)
			for (int i = 0; i < 3; i++) {
				const char *a = where(&w, names[i], slot), *b = where(&w, names[(i + 1) % 3], slot);
				if (*a && *b && !streq(a, b)) {
					world_dump(&w, stderr);
					fail_msg("seed %d slot %d: apart", (int)seed, (int)slot);
				}
			}
		world_close(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stay_together),  cmocka_unit_test(need_room_for_all),
		cmocka_unit_test(start_in_order), cmocka_unit_test(what_cannot_be_combined),
		cmocka_unit_test(at_random),      cmocka_unit_test(healthy_as_one),
		cmocka_unit_test(crowded),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
