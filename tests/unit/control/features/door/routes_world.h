/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a cluster over one store, requests for its services, and the routes that its node n1 has been sent. */
#pragma once

#include "control/features/door/route_list.h"
#include "control/features/policy/check.h"
#include "control/features/door/setup.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/labels/labels.h"
#include "control/model/routes/state.h"
#include "control/model/wire/tasks.h"
#include "tests/support/orch_services.h"

#define SHOP "mesh.http.host=shop.test"

static struct world w;
static struct disp *disp;
static struct door_state door; /* of node n1 */
static struct wire_assign pending;
static size_t door_changes; /* that n1 has been sent */
static struct mesh_err err;
static struct str_list warnings;

/* ---- the cluster ---- */

static void connect_node(const char *name)
{
	disp_connect(disp, world_node(&w, name)->meta.id, "172.31.0.9", &world_node(&w, name)->description, w.now);
}

static void new_dispatcher(void)
{
	struct disp_config config = disp_config_of(5 * NS_PER_SEC);
	disp_free(disp);
	disp = disp_new(w.s, &config, w.now);
	while (!disp_learn(disp, 100))
		;
	connect_node("n1");
	connect_node("n2");
}

static void receive(const struct wire_assign *part)
{
	struct buf b = { 0 };
	struct wire_assign got = { 0 };
	sch_encode(&wire_assign_schema, part, &b);
	assert_int_equal(sch_decode(&wire_assign_schema, &got, b.data, b.len), 0);
	for (size_t i = 0; i < got.net.changes.n; i++)
		sch_copy(&dp_change_schema, LIST_ADD(&pending.net.changes), &got.net.changes.v[i]);
	for (size_t i = 0; i < got.door.changes.n; i++)
		sch_copy(&door_change_schema, LIST_ADD(&pending.door.changes), &got.door.changes.v[i]);
	door_changes += got.door.changes.n;
	pending.net.snapshot |= got.snapshot;
	pending.net.self = got.net.self;
	if (!got.more) {
		door_state_apply(&door, &pending.net, &pending.door);
		sch_clear(&wire_assign_schema, &pending);
	}
	sch_clear(&wire_assign_schema, &got);
	buf_fini(&b);
}

static void deliver(void)
{
	struct wire_assign a;
	node_id to;
	while (disp_next(disp, &to, &a)) {
		if (streq(to.s, world_node(&w, "n1")->meta.id))
			receive(&a);
		sch_clear(&wire_assign_schema, &a);
	}
}

static void run(void)
{
	world_run_for(&w, 60 * NS_PER_SEC);
	deliver();
}

static int setup(void **)
{
	three_nodes(&w);
	new_dispatcher();
	return 0;
}

static int teardown(void **)
{
	disp_free(TAKE(disp));
	world_close(&w);
	door_state_fini(&door);
	strs_clear(&warnings);
	return 0;
}

/* ---- requests ---- */

/* words: "key=value" sets a label and "key" removes it; ":80" publishes that port, and ":" none. */
static void apply_words(struct md_service_spec *s, const char *words)
{
	CLEAN_FREE char *copy = xstrdup(words);
	for (char *rest = copy, *value; (value = strsep(&rest, " ")) && *value;) {
		const char *key = strsep(&value, "=");
		struct str_map kept = { 0 };
		if (*key == ':') {
			sch_free(&md_endpoint_spec_schema, s->endpoint);
			s->endpoint = sch_new(&md_endpoint_spec_schema);
			if (key[1])
				*LIST_ADD(&s->endpoint->ports) =
					(struct md_port){ .target = 80, .published = (uint32_t)atoi(key + 1) };
		} else if (value) {
			smap_set(&s->labels, key, value);
		} else {
			for (size_t i = 0; i < s->labels.n; i++)
				if (!streq(s->labels.v[i].key, key))
					smap_set(&kept, s->labels.v[i].key, s->labels.v[i].value);
			smap_clear(&s->labels);
			s->labels = kept;
		}
	}
}

static struct admission begin(void)
{
	strs_clear(&warnings);
	err = (struct mesh_err){ 0 };
	return (struct admission){ w.s, store_tx_new(w.s, w.now), &warnings };
}

/* Returns the error, or "". */
static const char *end(struct admission *a, int rc)
{
	if (rc)
		store_tx_free(a->tx);
	else
		assert_int_equal(world_commit(&w, a->tx), 0);
	return rc ? err.msg : "";
}

static int admit(struct admission *a, const char *name, const char *words, void (*set)(struct md_service_spec *))
{
	char id[MESH_ID_LEN + 1];
	struct md_service_spec s = { .name = xstrdup(name), .task.container = sch_new(&md_container_spec_schema) };
	s.task.container->image = xstrdup("bb:1");
	apply_words(&s, words);
	if (set)
		set(&s);
	int rc = admission_create_service(a, &s, &w.rng, id, &err);
	sch_clear(&md_service_spec_schema, &s);
	return rc;
}

static const char *try_create(const char *name, const char *words, void (*set)(struct md_service_spec *))
{
	struct admission a = begin();
	return end(&a, admit(&a, name, words, set));
}

static const char *try_update(const char *name, const char *words, void (*set)(struct md_service_spec *))
{
	struct admission a = begin();
	struct md_service_spec *s = sch_dup(&md_service_spec_schema, &world_service(&w, name)->spec);
	apply_words(s, words);
	if (set)
		set(s);
	int rc = admission_update_service(&a, world_service(&w, name), s, false, &err);
	sch_free(&md_service_spec_schema, s);
	return end(&a, rc);
}

static const char *try_rollback(const char *name)
{
	struct admission a = begin();
	return end(&a, admission_rollback_service(&a, world_service(&w, name), &err));
}

#define DONE(request) (assert_string_equal(request, ""), run())
#define CREATE(name, words) DONE(try_create(name, words, NULL))
#define UPDATE(name, words) DONE(try_update(name, words, NULL))
#define REFUSED(request, text)                                                                                         \
	do {                                                                                                           \
		const char *said = (request);                                                                          \
		if (!strstr(said, text))                                                                               \
			fail_msg("'%s' lacks '%s'", said, text);                                                       \
	} while (0)

static void remove_service(const char *name)
{
	struct store_tx *tx = store_tx_new(w.s, w.now);
	store_tx_delete(tx, STORE_SERVICE, world_service(&w, name)->meta.id);
	assert_int_equal(world_commit(&w, tx), 0);
	run();
}

/* The newest task of the service reports these TCP ports. */
static inline void listens(const char *name, uint32_t first, uint32_t second)
{
	WORLD_EDIT(&w, STORE_TASK, newest(&w, name)->meta.id, struct md_task, t, {
		t->status.listens.n = 0;
		free(TAKE(t->status.listens.v));
		*LIST_ADD(&t->status.listens) = ((struct md_port){ .protocol = MD_PROTO_UDP, .target = 53 });
		*LIST_ADD(&t->status.listens) = ((struct md_port){ .protocol = MD_PROTO_TCP, .target = first });
		if (second)
			*LIST_ADD(&t->status.listens) =
				((struct md_port){ .protocol = MD_PROTO_TCP, .target = second });
	});
	deliver();
}

/* ---- what the node has ---- */

static const struct door_route *route(const char *name)
{
	return map_get(&door.routes, world_service(&w, name)->meta.id);
}

/* The ports of the service's endpoints that serve, oldest first: "80 8080 ". */
static inline const char *ports(const char *name)
{
	static char text[100];
	service_id id;
	mesh_id_set(id.s, world_service(&w, name)->meta.id);
	*text = '\0';
	MAP_FOREACH(door_state_tasks(&door, &id), e) {
		const struct dp_endpoint *end = e->value;
		if (end->state == DP_SERVING)
			snprintf(text + strlen(text), sizeof(text) - strlen(text), "%u ", end->http_port);
	}
	return text;
}

/* "shop=90 canary=10 " */
static inline const char *targets(const char *name)
{
	static char text[100];
	*text = '\0';
	for (size_t i = 0; i < route(name)->targets.n; i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s=%u ", route(name)->targets.v[i].name,
		         route(name)->targets.v[i].weight);
	return text;
}

static inline int listed_state(const char *name)
{
	struct route_list l;
	route_list_of_service(w.s, world_service(&w, name), &l);
	int state = l.routes.n ? l.routes.v[0].state : -1;
	sch_clear(&route_list_schema, &l);
	return state;
}

static inline size_t tasks_made(const char *name)
{
	return store_tasks_of_service(w.s, world_service(&w, name)->meta.id).n;
}
