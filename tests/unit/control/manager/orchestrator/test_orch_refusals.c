/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The orchestrator: what cannot be placed, has no address or asks for too much, and what users are told. */
#include "control/manager/admission/checks.h"
#include "control/manager/orchestrator/tasks/standalone.h"
#include "control/model/objects/network.h"
#include "tests/support/check_spec.h"
#include "tests/support/orch_services.h"
#include "control/manager/allocator/allocator.h"

static void wants_ssd(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	strs_add(&s->task.placement->constraints, "node.labels.disk==ssd");
}

static void wants_memory(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	s->task.resources->reservations->memory_bytes = 6LL << 30;
}

static void pending_says_why(void **)
{
	struct world w;
	three_nodes(&w);
	world_add_service(&w, "un", 1, wants_ssd);
	world_run(&w);
	const struct md_task *t = task_of(&w, "un", 0);
	assert_int_equal(t->status.state, MD_TASK_PENDING);
	assert_string_equal(t->status.err, "no suitable node (scheduling constraints not satisfied on 3 nodes)");
	assert_non_null(strstr(t->status.message, "node.labels.disk==ssd"));
	size_t commits = w.commits;
	world_run(&w);
	assert_int_equal(w.commits, commits); /* the message is written once */
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n2")->meta.id, struct md_node, n,
	           smap_set(&n->spec.labels, "disk", "SSD"));
	world_run(&w);
	assert_running(&w, "un", NULL, 1);
	assert_null(task_of(&w, "un", 0)->status.err);

	world_add_service(&w, "big", 4, wants_memory);
	world_run(&w);
	assert_running(&w, "big", NULL, 3);
	assert_string_equal(task_of(&w, "big", 3)->status.err, "no suitable node (insufficient resources on 3 nodes)");
	world_add_node(&w, "n3");
	world_run(&w);
	assert_running(&w, "big", NULL, 4);
	world_close(&w);
}

static void on_tiny_network(struct md_service_spec *s)
{
	struct md_network_config *c = LIST_ADD(&s->task.networks);
	c->target = xstrdup("tiny");
}

/* Begins a change with a new network, which the caller completes and commits. */
static struct store_tx *new_network(struct world *w, const char *name, char id[MESH_ID_LEN + 1], struct md_network **n)
{
	mesh_id_make(&w->rng, id);
	struct store_tx *tx = store_tx_new(w->s, w->now);
	*n = store_tx_create(tx, STORE_NETWORK, id);
	(*n)->spec.name = xstrdup(name);
	return tx;
}

static void exhausted_network_says_so(void **)
{
	struct world w;
	struct md_network *n;
	char id[MESH_ID_LEN + 1];
	three_nodes(&w);
	struct store_tx *tx = new_network(&w, "tiny", id, &n);
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup("10.9.0.0/29");
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);
	const struct md_network *net = store_get(w.s, STORE_NETWORK, id);
	assert_string_equal(net->ipam.configs.v[0].gateway, "10.9.0.1");
	assert_int_equal(net->vni, 4097);
	/* A /29 has six hosts. Without the gateway and the VIP four are left for tasks. */
	world_add_service(&w, "web", 6, on_tiny_network);
	world_run(&w);
	assert_running(&w, "web", NULL, 4);
	assert_string_equal(task_of(&w, "web", 5)->status.err,
	                    "network 'tiny': no free address in 10.9.0.0/29 (5 in use)");
	set_scale(&w, "web", 4);
	world_run(&w);
	assert_running(&w, "web", NULL, 4);
	world_close(&w);
}

/* tests/tests.mk has the linker send the orchestrator's requests for addresses through here. */
static size_t tries;
int __real_alloc_service(struct alloc *a, struct md_service *s, struct mesh_err *err);
int __wrap_alloc_service(struct alloc *a, struct md_service *s, struct mesh_err *err);
int __real_alloc_task(struct alloc *a, struct md_task *t, struct mesh_err *err);
int __wrap_alloc_task(struct alloc *a, struct md_task *t, struct mesh_err *err);

int __wrap_alloc_service(struct alloc *a, struct md_service *s, struct mesh_err *err)
{
	tries++;
	return __real_alloc_service(a, s, err);
}

int __wrap_alloc_task(struct alloc *a, struct md_task *t, struct mesh_err *err)
{
	tries++;
	return __real_alloc_task(a, t, err);
}

/* Services wait for addresses of a full network while others are removed one by one. Returns the tries meanwhile. */
static size_t cost_of_removing(int services)
{
	struct world w;
	char name[24], id[MESH_ID_LEN + 1];
	three_nodes(&w);
	mesh_id_make(&w.rng, id);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("tiny");
	assert_int_equal(world_commit(&w, tx), 0);
	for (int i = 0; i < services; i++) {
		snprintf(name, sizeof(name), "s%d", i);
		world_add_service(&w, name, 1, on_tiny_network);
	}
	world_run(&w);
	tries = 0;
	for (int i = 0; i < 60; i++) {
		snprintf(name, sizeof(name), "s%d", i);
		tx = store_tx_new(w.s, w.now);
		store_tx_delete(tx, STORE_SERVICE, world_service(&w, name)->meta.id);
		assert_int_equal(world_commit(&w, tx), 0);
		world_run(&w);
	}
	size_t used = 0;
	STORE_EACH(w.s, STORE_TASK, struct md_task, t)
		used += t->status.state == MD_TASK_RUNNING;
	STORE_EACH(w.s, STORE_SERVICE, struct md_service, s)
		used += s->endpoint.vips.n;
	assert_int_equal(used, 253); /* waiting services got the freed addresses */
	world_close(&w);
	return tries;
}

static void who_waits_for_an_address_costs_nothing(void **)
{
	assert_int_equal(cost_of_removing(1200), 60); /* Each freed address is asked for once. */
}

static void a_full_network_is_said_at_once(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	struct str_list warnings = { 0 };
	struct md_service_spec spec = { 0 };
	three_nodes(&w);
	char id[MESH_ID_LEN + 1];
	mesh_id_make(&w.rng, id);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("tiny");
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup("10.9.0.0/29");
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);
	on_tiny_network(&spec);
	md_service_spec_defaults(&spec);
	spec.mode.replicated->replicas = (struct opt_u64){ true, 4 };
	assert_int_equal(admission_check_addresses(w.s, &spec, "", &warnings, &err), 0);
	assert_int_equal(warnings.n, 0);
	spec.mode.replicated->replicas.v = 6;
	for (int i = 0; i < 2; i++) /* building the change again must not repeat the warning */
		assert_int_equal(admission_check_addresses(w.s, &spec, "", &warnings, &err), 0);
	assert_int_equal(warnings.n, 1);
	assert_string_equal(warnings.v[0],
	                    "network 'tiny' has 5 addresses left in 10.9.0.0/29, this service asks for 7: "
	                    "some of its tasks will wait for one");
	world_add_service(&w, "web", 3, on_tiny_network);
	assert_int_equal(admission_check_addresses(w.s, &spec, "", &warnings, &err), MESH_E_EXHAUSTED);
	assert_non_null(strstr(err.msg,
	                       "network 'tiny' has no address left for this service: 10.9.0.0/29 has 5, and the 1 "
	                       "services on it ask for 4"));
	/* An existing service may ask for more; it gets a warning. */
	strs_clear(&warnings);
	assert_int_equal(admission_check_addresses(w.s, &spec, world_service(&w, "web")->meta.id, &warnings, &err), 0);
	assert_int_equal(warnings.n, 1);
	strs_clear(&warnings);
	sch_clear(&md_service_spec_schema, &spec);
	world_close(&w);
}

static void traffic_labels(void **)
{
	static const struct {
		const char *label, *value, *error; /* NULL: accepted */
	} rows[] = {
		{ "mesh.publish.return", "direct", NULL },
		{ "mesh.publish.return", "tunnel", NULL },
		{ "mesh.publish.return", "dsr", "label mesh.publish.return: 'dsr' is none of tunnel, direct" },
		{ "mesh.publish.local", "require", NULL },
		{ "mesh.publish.local", "yes", "label mesh.publish.local: 'yes' is none of prefer, require, off" },
		{ "mesh.publish.sources", "192.0.2.0/24, 198.51.100.7", NULL },
		{ "mesh.publish.sources", "192.0.2.0/33",
		  "label mesh.publish.sources: '192.0.2.0/33' is no address or range" },
		{ "mesh.publish.sources", ", ", "label mesh.publish.sources: empty: remove it instead" },
		{ "mesh.publish.addresses", "everywhere",
		  "label mesh.publish.addresses: 'everywhere' is no address or range" },
		{ "mesh.affinity", "client", NULL },
		{ "mesh.affinity", "cookie", "label mesh.affinity: 'cookie' is none of client, none" },
		{ "mesh.affinity.timeout", "3h",
		  "label mesh.affinity.timeout: means nothing without mesh.affinity=client" },
		{ "mesh.affinity.timeout", "10ms",
		  "label mesh.affinity.timeout: '10ms' is not a duration of 1s to 720h" },
		{ "mesh.split", "web=90,later=10", NULL },
		{ "mesh.split", "web=90,web=10", "label mesh.split: service 'web' is named twice" },
		{ "mesh.split", "web=0", "label mesh.split: 'web=0' leaves nobody with a weight above 0" },
		{ "mesh.split", "web=-1", "label mesh.split: 'web=-1' is not SERVICE=WEIGHT" },
		{ "mesh.split", "web", "label mesh.split: 'web' is not SERVICE=WEIGHT" },
		{ "mesh.allow.from", "api.example.com",
		  "label mesh.allow.from: 'api.example.com' is no range of addresses. Names outside the cluster" },
		{ "mesh.allow.from", "web:0", "label mesh.allow.from: 'web:0' does not end with a port of 1 to 65535" },
		{ "mesh.allow.from", "@", "label mesh.allow.from: '@' is none of SERVICE, @STACK, a range" },
		{ "mesh.allow.to", "web,@shop:80,[2001:db8::/32]:443,2001:db8::1,10.1.0.0/16:80,outside",
		  "label mesh.allow.to: only for services on networks of the cluster" },
		{ "mesh.afinity", "client",
		  "label mesh.afinity: unknown; labels that begin with mesh. are mesh.strategy, " },
	};
	struct world w;
	three_nodes(&w);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_service_spec s = { 0 };
		struct mesh_err err = { 0 };
		smap_set(&s.labels, rows[i].label, rows[i].value);
		int rc = check_spec(w.s, &s, "", &err);
		assert_int_equal(rc, rows[i].error ? MESH_E_INVALID : 0);
		if (rows[i].error && strncmp(err.msg, rows[i].error, strlen(rows[i].error)) != 0)
			fail_msg("%s=%s: %s", rows[i].label, rows[i].value, err.msg);
		sch_clear(&md_service_spec_schema, &s);
	}
	world_close(&w);
}

/* Rules that nothing would enforce: on the host's network, in a pod, for a container on a node that cannot. */
static void rules_need_somebody_who_enforces_them(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	struct md_service_spec s = { 0 };
	char id[MESH_ID_LEN + 1], node[MESH_ID_LEN + 1], task[MESH_ID_LEN + 1], cid[65];
	three_nodes(&w);
	mesh_id_make(&w.rng, id);
	mesh_id_make(&w.rng, task);
	mesh_id_set(node, world_node(&w, "n0")->meta.id);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("shut");
	n->spec.attachable = true;
	smap_set(&n->spec.driver.options, "mesh.default", "deny");
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);

	smap_set(&s.labels, "mesh.allow.from", "web");
	LIST_ADD(&s.task.networks)->target = xstrdup("host");
	assert_int_equal(check_spec(w.s, &s, "", &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "only for services on networks of the cluster"));
	str_set(&s.task.networks.v[0].target, id);
	smap_set(&s.labels, "mesh.pod", "p");
	assert_int_equal(check_spec(w.s, &s, "", &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "not for the tasks of a pod"));
	sch_clear(&md_service_spec_schema, &s);

	struct md_task want = { .desired_state = MD_TASK_RUNNING };
	memset(cid, 'a', 64);
	cid[64] = '\0';
	mesh_id_set(want.meta.id, task);
	want.spec.container = XNEW(struct md_container_spec);
	want.spec.attachment = XNEW(struct md_attachment_spec);
	want.spec.attachment->container_id = xstrdup(cid);
	LIST_ADD(&want.spec.networks)->target = xstrdup("shut");
	static const struct {
		const char *data_plane;
		int rc;
	} nodes[] = { { "nft: no BTF", MESH_E_UNSUPPORTED }, { "ebpf", 0 } };
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++) {
		WORLD_EDIT(&w, STORE_NODE, node, struct md_node, on,
		           str_set(&on->description.data_plane, nodes[i].data_plane));
		tx = store_tx_new(w.s, w.now);
		assert_int_equal(orch_run(tx, WIRE_RUN_CREATE, node, &want, &err), nodes[i].rc);
		store_tx_free(tx);
	}
	sch_clear(&md_task_schema, &want);
	world_close(&w);
}

static void sources_do_not_limit_host_mode(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	struct md_service_spec s = { 0 };
	three_nodes(&w);
	s.name = xstrdup("web");
	publish(&s);
	for (size_t i = 0; i < s.endpoint->ports.n; i++)
		s.endpoint->ports.v[i].mode = MD_PUBLISH_HOST;
	assert_int_equal(check_spec(w.s, &s, "", &err), 0);
	smap_set(&s.labels, "mesh.publish.sources", "192.0.2.0/24");
	assert_int_equal(check_spec(w.s, &s, "", &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "is published in host mode, which it does not limit"));
	sch_clear(&md_service_spec_schema, &s);
	world_close(&w);
}

/* A node sends its own port's IPv4 clients to the task's IPv4 address. */
static void host_ports_need_ipv4(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	struct md_service_spec s = { .name = xstrdup("web") };
	struct md_network *n;
	char id[MESH_ID_LEN + 1];
	three_nodes(&w);
	struct store_tx *tx = new_network(&w, "six", id, &n);
	n->spec.ipv6_enabled = n->spec.ipv4_disabled = true;
	assert_int_equal(world_commit(&w, tx), 0);
	publish(&s);
	LIST_ADD(&s.task.networks)->target = xstrdup(id);
	assert_int_equal(check_spec(w.s, &s, "", &err), 0);
	for (size_t i = 0; i < s.endpoint->ports.n; i++)
		s.endpoint->ports.v[i].mode = MD_PUBLISH_HOST;
	assert_int_equal(check_spec(w.s, &s, "", &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "host mode needs a network with IPv4; publish it in ingress mode"));
	sch_clear(&md_service_spec_schema, &s);
	world_close(&w);
}

/* A standalone container and a service cannot both have a port, and neither can have one that the node listens on. */
static void a_port_has_one_owner(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	char id[MESH_ID_LEN + 1], cid[65];
	static const struct {
		uint32_t port;
		const char *why; /* NULL: it starts */
	} cases[] = {
		{ 8081, "Bind for 0.0.0.0:8081 failed: port is already allocated to service 'web'" },
		{ 22, "Bind for 0.0.0.0:22 failed: port is already allocated to sshd of the host" },
		{ 9000, NULL },
		{ 9000, "Bind for 0.0.0.0:9000 failed: port is already allocated to another task" },
	};
	three_nodes(&w);
	world_add_service(&w, "web", 1, publish);
	world_run(&w);
	char node[MESH_ID_LEN + 1];
	mesh_id_set(node, world_node(&w, "n0")->meta.id);
	const struct md_host_port sshd = { .port = 22, .protocol = MD_PROTO_TCP, .process = (char *)"sshd" };
	WORLD_EDIT(&w, STORE_NODE, node, struct md_node, n,
	           sch_copy(&md_host_port_schema, LIST_ADD(&n->description.host_ports), &sshd));
	memset(cid, 'a', 64);
	cid[64] = '\0';
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct md_task want = { .desired_state = MD_TASK_RUNNING };
		mesh_id_make(&w.rng, id);
		mesh_id_set(want.meta.id, id);
		want.spec.container = XNEW(struct md_container_spec);
		want.spec.attachment = XNEW(struct md_attachment_spec);
		want.spec.attachment->container_id = xstrdup(cid);
		want.spec.attachment->name = xstrdup("byhand");
		*LIST_ADD(&want.endpoint.ports) = (struct md_port){ .target = 80, .published = cases[i].port };
		struct store_tx *tx = store_tx_new(w.s, w.now);
		assert_int_equal(orch_run(tx, WIRE_RUN_CREATE, node, &want, &err), 0);
		assert_int_equal(world_commit(&w, tx), 0);
		world_run(&w);
		const struct md_task *t = store_get(w.s, STORE_TASK, id);
		assert_int_equal(t->status.state >= MD_TASK_ASSIGNED, !cases[i].why);
		if (cases[i].why)
			assert_non_null(strstr(t->status.message, cases[i].why));
		sch_clear(&md_task_schema, &want);
	}
	struct md_service_spec s = { 0 };
	publish(&s);
	s.endpoint->ports.v[0].published = 9000;
	assert_int_equal(check_spec(w.s, &s, world_service(&w, "web")->meta.id, &err), MESH_E_INVALID);
	assert_string_equal(err.msg, "port '9000' is already in use by container 'byhand' as a host-published port");
	sch_clear(&md_service_spec_schema, &s);
	world_close(&w);
}

static void checks(void **)
{
	struct world w;
	struct mesh_err err = { 0 };
	three_nodes(&w);
	world_add_service(&w, "web", 1, publish);
	world_run(&w);
	struct md_service_spec s = { 0 };
	publish(&s);
	assert_int_equal(check_spec(w.s, &s, "", &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "port '8081' is already in use by service 'web'"));
	assert_int_equal(check_spec(w.s, &s, world_service(&w, "web")->meta.id, &err), 0);
	s.endpoint->mode = MD_ENDPOINT_DNSRR;
	assert_int_equal(check_spec(w.s, &s, world_service(&w, "web")->meta.id, &err), MESH_E_INVALID);
	s.endpoint->mode = MD_ENDPOINT_VIP;
	smap_set(&s.labels, "mesh.strategy", "best");
	assert_int_equal(check_spec(w.s, &s, world_service(&w, "web")->meta.id, &err), MESH_E_INVALID);
	sch_clear(&md_service_spec_schema, &s);
	struct md_network_spec n = { 0 };
	n.name = xstrdup("x");
	n.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n.ipam->configs)->subnet = xstrdup("10.0.9.0/24"); /* the example in docker's manual */
	assert_int_equal(admission_check_network(w.s, &n, &err), 0);
	str_set(&n.ipam->configs.v[0].subnet, "10.255.250.0/24");
	assert_int_equal(admission_check_network(w.s, &n, &err), MESH_E_CONFLICT);
	assert_string_equal(err.msg,
	                    "network 'x': subnet 10.255.250.0/24 overlaps 10.255.240.0/20 of network 'ingress'");
	/* Of two that are created one right after the other, the first has no subnet yet. */
	str_set(&n.ipam->configs.v[0].subnet, "10.88.0.128/25");
	assert_int_equal(admission_check_network(w.s, &n, &err), 0);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *first = store_tx_create(tx, STORE_NETWORK, "first");
	first->spec.name = xstrdup("first");
	first->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&first->spec.ipam->configs)->subnet = xstrdup("10.88.0.0/24");
	assert_int_equal(world_commit(&w, tx), 0);
	assert_int_equal(admission_check_network(w.s, &n, &err), MESH_E_CONFLICT);
	assert_string_equal(err.msg, "network 'x': subnet 10.88.0.128/25 overlaps 10.88.0.0/24 of network 'first'");
	str_set(&n.ipam->configs.v[0].subnet, "10.300.3.0/24");
	assert_int_equal(admission_check_network(w.s, &n, &err), MESH_E_INVALID);
	sch_clear(&md_network_spec_schema, &n);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(pending_says_why),
		cmocka_unit_test(exhausted_network_says_so),
		cmocka_unit_test(a_full_network_is_said_at_once),
		cmocka_unit_test(who_waits_for_an_address_costs_nothing),
		cmocka_unit_test(checks),
		cmocka_unit_test(host_ports_need_ipv4),
		cmocka_unit_test(a_port_has_one_owner),
		cmocka_unit_test(traffic_labels),
		cmocka_unit_test(rules_need_somebody_who_enforces_them),
		cmocka_unit_test(sources_do_not_limit_host_mode),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
