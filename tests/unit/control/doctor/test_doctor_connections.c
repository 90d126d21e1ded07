/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The real connections of "meshctl doctor": which ones are planned, and which step is named when some fail. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/doctor/checked.h"
#include "control/doctor/connections.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "tests/support/commit.h"

#define INGRESS "iiiiiiiiiiiiiiiiiiiiiiiii"
#define OVERLAY "ooooooooooooooooooooooooo"

static struct store *store;
static struct store_tx *tx;
static struct doctor_plan plan;
static struct doctor_node nodes[2];

static const char *id(char kind, unsigned k)
{
	static char text[MESH_ID_LEN + 1];
	snprintf(text, sizeof(text), "%c%024u", kind, k);
	return text;
}

/* Node k has 192.0.<k / 200>.<k % 200>/16. */
static struct md_node *add_node(unsigned k)
{
	struct md_node *n = store_tx_create(tx, STORE_NODE, id('n', k));
	n->status.state = MD_NODE_READY;
	n->description.hostname = xasprintf("n%u", k);
	n->description.data_plane = xstrdup("ebpf");
	n->description.data_path_addr = xasprintf("192.0.%u.%u", k / 200, k % 200);
	CLEAN_FREE char *own = xasprintf("%s/16", n->description.data_path_addr);
	strs_add(&n->description.host_addrs, own);
	return n;
}

static void attach(struct md_task *t, const char *network, unsigned subnet, unsigned k)
{
	struct md_attachment *a = LIST_ADD(&t->attachments);
	CLEAN_FREE char *address = xasprintf("10.%u.%u.%u/16", subnet, k / 200, k % 200);
	mesh_id_set(a->network.s, network);
	strs_add(&a->addresses, address);
}

/* Service k publishes port 8000 + k, and has a task on node k. */
static struct md_service *add_service(unsigned k)
{
	struct md_service *v = store_tx_create(tx, STORE_SERVICE, id('s', k));
	struct md_task *t = store_tx_create(tx, STORE_TASK, id('t', k));
	v->spec.name = xasprintf("s%u", k);
	*LIST_ADD(&v->endpoint.ports) =
		(struct md_port){ .protocol = MD_PROTO_TCP, .target = 80, .published = 8000 + k };
	mesh_id_set(t->service.s, v->meta.id);
	mesh_id_set(t->node.s, id('n', k));
	t->service_name = xstrdup(v->spec.name);
	t->slot = 1;
	t->known = true;
	t->status.traffic = MD_TRAFFIC_SERVING;
	t->status.state = t->desired_state = MD_TASK_RUNNING;
	t->status.container = XNEW(struct md_container_status);
	t->status.container->container_id = xasprintf("c%u", k);
	attach(t, INGRESS, 0, k);
	attach(t, OVERLAY, 1, k);
	return v;
}

static void *edit(enum store_kind kind, char letter, unsigned k)
{
	return store_tx_edit(tx, kind, id(letter, k));
}

static int setup(void **)
{
	store = store_new();
	tx = store_tx_new(store, 1);
	struct md_network *ingress = store_tx_create(tx, STORE_NETWORK, INGRESS),
			  *net = store_tx_create(tx, STORE_NETWORK, OVERLAY);
	ingress->spec = (struct md_network_spec){ .name = xstrdup("ingress"), .ingress = true };
	net->spec.name = xstrdup("net");
	net->vni = 4097;
	for (unsigned k = 1; k <= 2; k++) {
		nodes[k - 1] = (struct doctor_node){ .hostname = k == 1 ? "n1" : "n2" };
		mesh_id_set(nodes[k - 1].id.s, add_node(k)->meta.id);
		add_service(k);
	}
	return 0;
}

static int teardown(void **)
{
	doctor_plan_fini(&plan);
	store_tx_free(tx);
	store_free(store);
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
		sch_clear(&doctor_report_schema, &nodes[i].report);
	return 0;
}

static void make_plan(uint64_t turn)
{
	if (store_tx_changes(tx))
		commit_tx(store, tx);
	else
		store_tx_free(tx);
	tx = store_tx_new(store, 1);
	doctor_plan_fini(&plan);
	plan = (struct doctor_plan){ 0 };
	doctor_plan_make(store, turn, &plan);
	for (size_t i = 0; i < plan.attempts.len; i++)
		plan.attempts.data[i].end = DOCTOR_OPENED;
}

static bool is_like(const struct doctor_attempt *a, int kind, const char *words)
{
	return a->kind == kind && strstr(a->what ? a->what : "", words);
}

static size_t count(int kind, const char *words)
{
	size_t n = 0;
	for (size_t i = 0; i < plan.attempts.len; i++)
		n += is_like(&plan.attempts.data[i], kind, words);
	return n;
}

/* Returns the last of the attempts that it ends. */
static struct doctor_attempt *end_as(int end, int kind, const char *words)
{
	struct doctor_attempt *last = NULL;
	for (size_t i = 0; i < plan.attempts.len; i++)
		if (is_like(&plan.attempts.data[i], kind, words))
			(last = &plan.attempts.data[i])->end = end;
	assert_non_null(last);
	return last;
}

/* There are n findings besides the last one, which has the counts, and one of all has the words. */
static void expect(size_t n, const char *words)
{
	struct findings all = { 0 };
	struct buf b = { 0 };
	doctor_plan_find(&plan, nodes, ARRAY_SIZE(nodes), 4789, &all);
	for (size_t i = 0; i < all.n; i++)
		buf_printf(&b, "%s\n", all.v[i].text);
	if (all.n != n + 1 || !strstr(buf_str(&b), words))
		fail_msg("not %zu findings with \"%s\":\n%s", n, words, buf_str(&b));
	buf_fini(&b);
	findings_fini(&all);
}

/* ---- the plan ---- */

/* An address that only its node can reach is tried there alone, and a translated one from the other node alone. */
static void addresses(void **)
{
	struct md_node *one = edit(STORE_NODE, 'n', 1), *two = edit(STORE_NODE, 'n', 2);
	strs_add(&one->description.host_addrs, "172.17.0.1/16");
	strs_add(&two->description.host_addrs, "172.17.0.1/16");
	strs_add(&one->description.host_addrs, "10.9.0.1/24");
	strs_add(&two->description.host_addrs, "10.9.0.2/24");
	strs_add(&two->description.host_addrs, "2001:db8::2/64"); /* the ingress network has no IPv6 */
	make_plan(0);
	assert_int_equal(count(DOCTOR_OWN, "port 8001"), 6);
	assert_int_equal(count(DOCTOR_OTHER, "port 8001"), 4);
	assert_int_equal(count(DOCTOR_OTHER, "172.17.0.1"), 0);
	expect(0, "only from their own node: 172.17.0.1; ports are not published at the nodes' IPv6 addresses");
	str_set(&((struct md_node *)edit(STORE_NODE, 'n', 2))->description.data_path_addr, "198.51.100.2");
	make_plan(0);
	assert_int_equal(count(DOCTOR_OTHER, "port 8001"), 2);
	assert_int_equal(count(DOCTOR_OTHER, "port 8001 of service s1 at 198.51.100.2"), 1);
	assert_int_equal(count(DOCTOR_OWN, "198.51.100.2"), 0);
	str_set(&((struct md_node *)edit(STORE_NODE, 'n', 2))->description.data_path_addr, "0.64.0.2");
	make_plan(0);
	assert_int_equal(count(DOCTOR_OTHER, "port 8001"), 1);
	assert_int_equal(count(DOCTOR_OTHER, "port 8001 of service s1 at 192.0.0.1"), 1);
}

static void labels(void **)
{
	static const struct {
		const char *key, *value;
		size_t own, tasks;
	} all[] = {
		{ "other", "x", 2, 2 },
		{ "mesh.autoscale", "1-3", 2, 2 },
		{ "mesh.autoscale", "0-3", 0, 0 },
		{ "mesh.allow.from", "s2", 0, 0 },
		{ "mesh.allow.to", "none", 2, 0 },
		{ "mesh.publish.sources", "10.0.0.0/8", 0, 2 },
		{ "mesh.publish.addresses", "192.0.0.2/32", 1, 2 },
		{ "mesh.publish.ports", "192.0.0.2:8001:80", 1, 2 },
		{ "mesh.publish.ports", "127.0.0.1:8001:80", 2, 2 },
		{ "mesh.publish.local", "require", 1, 2 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		struct md_service *v = edit(STORE_SERVICE, 's', 1);
		smap_clear(&v->spec.labels);
		smap_set(&v->spec.labels, all[i].key, all[i].value);
		make_plan(0);
		if (count(DOCTOR_OWN, "port 8001") != all[i].own || count(DOCTOR_TASKS, "") != all[i].tasks)
			fail_msg("%s=%s: %zu, %zu", all[i].key, all[i].value, count(DOCTOR_OWN, "port 8001"),
			         count(DOCTOR_TASKS, ""));
	}
}

static void a_split_wakes_nobody(void **)
{
	smap_set(&((struct md_service *)edit(STORE_SERVICE, 's', 1))->spec.labels, "mesh.split", "s1=1,s2=1");
	smap_set(&((struct md_service *)edit(STORE_SERVICE, 's', 2))->spec.labels, "mesh.autoscale", "0-1");
	make_plan(0);
	assert_int_equal(plan.attempts.len, 0);
	expect(0, "not tried, because they may sleep: s1, s2");
}

static void silent_ports_are_left_to_their_finding(void **)
{
	((struct md_task *)edit(STORE_TASK, 't', 1))->status.silent = xstrdup("79-81/tcp");
	make_plan(0);
	assert_int_equal(count(DOCTOR_OWN, "port 8001"), 0);
	assert_int_equal(count(DOCTOR_OWN, "port 8002"), 2);
}

static void large_clusters(void **)
{
	for (unsigned k = 3; k <= 1000; k++) {
		add_node(k);
		add_service(k);
	}
	make_plan(0);
	assert_int_equal(count(DOCTOR_OWN, ""), DOCTOR_NODES_MAX * DOCTOR_PORTS_MAX);
	assert_int_equal(count(DOCTOR_TASKS, ""), DOCTOR_NODES_MAX * DOCTOR_CALLED_MAX);
	assert_int_equal(count(DOCTOR_OWN, "at 192.0.2.101"), 0);
	expect(0, "these are a part of all");
	make_plan(1000);
	assert_int_equal(count(DOCTOR_OWN, "at 192.0.2.101"), DOCTOR_PORTS_MAX);
}

static void orders_arrive_as_planned(void **)
{
	struct str_list connect = { 0 }, check = { 0 };
	struct doctor_order o;
	make_plan(0);
	doctor_plan_args(&plan, &connect, &check);
	assert_int_equal(connect.n, plan.attempts.len);
	assert_int_equal(check.n, count(DOCTOR_OTHER, ""));
	for (size_t i = 0; i < connect.n; i++) {
		const struct doctor_attempt *a = &plan.attempts.data[i];
		assert_memory_equal(connect.v[i] + 1, a->from.s, MESH_ID_LEN);
		assert_int_equal(doctor_order_parse(connect.v[i] + MESH_ID_LEN + 2, &o), 0);
		assert_true(o.verb == a->order.verb && o.number == i && o.port == a->order.port);
		assert_memory_equal(&o.address, &a->order.address, sizeof(o.address));
		assert_string_equal(o.container, a->order.container);
	}
	static const char *const wrong[] = { "",
		                             "open 1 10.0.0.1",
		                             "open 1 10.0.0.1 0",
		                             "open 1 10.0.0.1 65536",
		                             "open 1 name 80",
		                             "send 1 10.0.0.1 80",
		                             "listen 1 10.0.0.1 80" };
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_int_equal(doctor_order_parse(wrong[i], &o), MESH_E_INVALID);
	strs_clear(&connect);
	strs_clear(&check);
}

/* ---- steps ---- */

static void the_program_explains_the_rest(void **)
{
	make_plan(0);
	expect(0, "opened: 8 to published TCP ports, 2 between tasks");
	end_as(DOCTOR_REFUSED, DOCTOR_OWN, "port 8001");
	end_as(DOCTOR_REFUSED, DOCTOR_OTHER, "port 8001");
	expect(2, "at 192.0.0.2 is refused. It ends on n2, or on the way from there to the task");
	end_as(DOCTOR_REFUSED, DOCTOR_PROGRAM, "s1.1");
	expect(1, "port 80 in task s1.1 is refused. It ends in the task itself");
}

static void one_address_of_a_node(void **)
{
	strs_add(&((struct md_node *)edit(STORE_NODE, 'n', 2))->description.host_addrs, "100.64.0.2/32");
	make_plan(0);
	end_as(DOCTOR_REFUSED, DOCTOR_OWN, "at 100.64.0.2");
	expect(1, "It ends on n2, which serves the port at other addresses only. 1 more ends there");
}

static void a_port_fails_over_a_tunnel_that_works(void **)
{
	make_plan(0);
	end_as(DOCTOR_SILENT, DOCTOR_OWN, "port 8001 of service s1 at 192.0.0.2");
	expect(1, "It ends between n2 and the task's node n1, where the port works; their tunnel works, too");
	end_as(DOCTOR_SILENT, DOCTOR_TASKS, "");
	expect(2, "at 192.0.0.2 gets no answer. It ends in the tunnel between n1 and n2");
}

static void a_task_without_ipv6(void **)
{
	struct md_network *ingress = store_tx_edit(tx, STORE_NETWORK, INGRESS);
	LIST_ADD(&ingress->ipam.configs)->subnet = xstrdup("10.0.0.0/16");
	LIST_ADD(&ingress->ipam.configs)->subnet = xstrdup("fd00::/64");
	strs_add(&((struct md_node *)edit(STORE_NODE, 'n', 2))->description.host_addrs, "2001:db8::2/64");
	make_plan(0);
	end_as(DOCTOR_SILENT, DOCTOR_OWN, "port 8001 of service s1 at 2001:db8::2");
	end_as(DOCTOR_FAILED, DOCTOR_LISTENER, "task s1.1 at fd00::a00:1")->error = xstrdup("no such address");
	expect(1, "It ends in a task on n1 that lacks its address");
}

static void containers(void **)
{
	struct md_node_description *d = &((struct md_node *)edit(STORE_NODE, 'n', 2))->description;
	*LIST_ADD(&d->host_ports) = (struct md_host_port){ 22, MD_PROTO_TCP, xstrdup("sshd") };
	*LIST_ADD(&d->host_ports) = (struct md_host_port){ 90, MD_PROTO_TCP, xstrdup("container 'x'") };
	*LIST_ADD(&d->host_ports) =
		(struct md_host_port){ 91, MD_PROTO_TCP, xstrdup("container 'x'"), xstrdup("127.0.0.1") };
	make_plan(0);
	expect(0, "opened: 11 to published TCP ports");
	end_as(DOCTOR_REFUSED, DOCTOR_OWN, "port 91 of container 'x' at 127.0.0.1");
	expect(1, "It ends on n2, which refuses the port at all its addresses");
}

static void firewalls(void **)
{
	make_plan(0);
	struct doctor_attempt *a = end_as(DOCTOR_OPENED, DOCTOR_OTHER, "port 8001 of service s1 at 192.0.0.2");
	struct doctor_rule *r = LIST_ADD(&nodes[1].report.rules);
	*r = (struct doctor_rule){ xasprintf("client %u", a->order.number), xstrdup("chain raw"), xstrdup("drop") };
	expect(0, "opened: 8");
	a->end = DOCTOR_SILENT;
	expect(1, "It ends in the firewall of n2, chain raw: drop");
	a->end = DOCTOR_REFUSED;
	expect(1, "It ends between n1 and the data plane of n2");
}

static void drops_of_that_connection_alone(void **)
{
	make_plan(0);
	struct doctor_attempt *a = end_as(DOCTOR_OPENED, DOCTOR_OTHER, "port 8001 of service s1 at 192.0.0.2");
	char local[] = "192.0.0.1:40000", other[] = "192.0.0.1:40001", to[] = "192.0.0.2:8001", reason[] = "banned",
	     text[] = "a banned client";
	struct doctor_result result = { .number = a->order.number, .end = DOCTOR_SILENT, .local = local };
	struct doctor_drop drop = { other, to, reason, text };
	const struct doctor_news news = { true, { &result, 1 }, { &drop, 1 } };
	doctor_plan_note(&plan, nodes[1].id.s, &news);
	expect(0, "opened: 8"); /* it was n1's order */
	doctor_plan_note(&plan, nodes[0].id.s, &news);
	expect(1, "It ends between n1 and the data plane of n2");
	drop.from = result.local;
	doctor_plan_note(&plan, nodes[1].id.s, &news);
	expect(1, "It ends in the data plane of n2, which drops it: banned (a banned client)");
}

/* Of the rules against the tunnel, those for other nodes are not named. */
static void tunnels(void **)
{
	make_plan(0);
	end_as(DOCTOR_SILENT, DOCTOR_TASKS, "");
	for (size_t i = 0; i < 2; i++)
		*LIST_ADD(&nodes[1].report.rules) =
			(struct doctor_rule){ xstrdup("UDP port 4789 in"), xasprintf("chain %zu", i), xstrdup("drop") };
	strs_add(&nodes[1].report.rules.v[0].peers, id('n', 3));
	expect(1,
	       "in the tunnel between n1 and n2; on n2 chain 1 drops it: drop (UDP port 4789 in). 1 more ends there");
	for (size_t i = 0; i < 2; i++)
		*LIST_ADD(&nodes[i].report.peers) =
			(struct doctor_peer){ .node = nodes[1 - i].id, .tunnel = xstrdup("ok") };
	expect(2, "It ends on n1 or n2, whose tunnel works");
}

/* Neither before nor after the other node has reported the silence is a port blamed. */
static void a_node_that_has_gone_back(void **)
{
	struct findings all = { 0 };
	make_plan(0);
	end_as(DOCTOR_SILENT, DOCTOR_TASKS, "");
	nodes[0].setting = DP_ENCRYPT_ALWAYS;
	nodes[1].lacks_pairs = true;
	for (size_t i = 0; i < 2; i++)
		*LIST_ADD(&nodes[i].report.peers) = (struct doctor_peer){ .node = nodes[1 - i].id,
			                                                  .tunnel = xstrdup(DOCTOR_WAY_SILENT),
			                                                  .encryption = xstrdup(DOCTOR_WAY_SILENT) };
	expect(1, "which is encrypted: n2 runs meshd 0.5.0, which sends in clear. 1 more ends there");

	doctor_find(nodes, ARRAY_SIZE(nodes), 4789, &all);
	size_t told = 0;
	LIST_EACH(&all, const struct finding, f) {
		assert_null(strstr(f->text, "UDP port"));
		told += strstr(f->text, "n2 runs meshd 0.5.0") && strstr(f->mend, "--encrypt=never");
	}
	assert_int_equal(told, 1);
	findings_fini(&all);

	struct dp_pair_status *status = LIST_ADD(&nodes[0].pairs.listed);
	*status = (struct dp_pair_status){ nodes[1].id, DP_PAIR_SILENT };
	expect(1, "n2 runs meshd 0.5.0");
	status->state = DP_PAIR_IN_CLEAR;
	assert_null(doctor_old_end(&nodes[0], &nodes[1]));
	sch_clear(&dp_pairs_schema, &nodes[0].pairs);
}

static void virtual_ips(void **)
{
	struct md_vip *vip = LIST_ADD(&((struct md_service *)edit(STORE_SERVICE, 's', 1))->endpoint.vips);
	*vip = (struct md_vip){ { OVERLAY }, xstrdup("10.1.9.9/16") };
	make_plan(0);
	end_as(DOCTOR_SILENT, DOCTOR_VIP, "service s1 at 10.1.9.9 from task s2.1");
	expect(1, "It ends at the virtual IP on n2");
	end_as(DOCTOR_SILENT, DOCTOR_TASKS, "from task s2.1");
	expect(1, "It ends in the tunnel");
}

/* A node that does not answer opens no listener, so its task refuses. */
static void silent_nodes(void **)
{
	make_plan(0);
	end_as(DOCTOR_REFUSED, DOCTOR_TASKS, "from task s1.1");
	for (size_t i = 0; i < plan.attempts.len; i++)
		if (ID_EQ(plan.attempts.data[i].from, nodes[1].id))
			plan.attempts.data[i].end = DOCTOR_UNTRIED;
	expect(0, "opened: 4 to published TCP ports, 0 between tasks; 6 were not tried");
}

/* ---- for why ---- */

/* Plans for s1, which gets a name and listens on 80 and 9000. */
static void plan_named(void)
{
	CLEAN_STRS struct str_list ids = { 0 };
	struct md_task *t = edit(STORE_TASK, 't', 1);
	struct md_service *v = edit(STORE_SERVICE, 's', 1);
	smap_set(&v->spec.labels, "mesh.http.host", "a.test");
	LIST_ADD(&v->spec.task.networks)->target = xstrdup(OVERLAY);
	LIST_ADD(&t->status.listens)->target = 80;
	LIST_ADD(&t->status.listens)->target = 9000;
	commit_tx(store, tx);
	tx = store_tx_new(store, 1);
	strs_add(&ids, id('s', 1));
	doctor_plan_services(store, &ids, 0, &plan);
	VEC_EACH(&plan.attempts, struct doctor_attempt, a)
		a->end = DOCTOR_OPENED;
}

static void expect_checked(size_t passed, size_t untried, const char *failure)
{
	struct map all = { 0 };
	doctor_checked_make(&plan, nodes, ARRAY_SIZE(nodes), 4789, &all);
	const struct doctor_checked *c = map_get(&all, id('s', 1));
	assert_int_equal(all.count, 1);
	assert_int_equal(c->passed.n, passed);
	assert_int_equal(c->untried.n, untried);
	assert_int_equal(c->failed.n, failure != NULL);
	if (failure)
		assert_non_null(strstr(c->failed.v[0].text, failure));
	doctor_checked_fini(&all);
}

static void one_service_with_a_name(void **)
{
	plan_named();
	assert_int_equal(count(DOCTOR_OWN, "port 8002"), 0);
	expect_checked(6, 0, NULL);
	end_as(DOCTOR_SILENT, DOCTOR_INNER, "port 9000");
	expect_checked(5, 0, "port 9000 in task s1.1 gets no answer. It ends in the task itself");
	end_as(DOCTOR_REFUSED, DOCTOR_INNER, "port 9000");
	end_as(DOCTOR_UNTRIED, DOCTOR_BACKEND, "port 80 of task s1.1");
	expect_checked(4, 1, NULL);
	end_as(DOCTOR_REFUSED, DOCTOR_NAME, "https://a.test")->end = DOCTOR_OPENED;
	expect_checked(3, 1, "in the proxy of n1, which lacks the route");
}

static void a_name_wakes_nobody(void **)
{
	smap_set(&((struct md_service *)edit(STORE_SERVICE, 's', 1))->spec.labels, "mesh.autoscale", "0-1");
	plan_named();
	assert_int_equal(plan.attempts.len,
	                 count(DOCTOR_NAME, "") + count(DOCTOR_OWN, "port 443") + count(DOCTOR_OTHER, "port 443"));
	expect_checked(2, 3, NULL);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(addresses),
		TEST(labels),
		TEST(a_split_wakes_nobody),
		TEST(silent_ports_are_left_to_their_finding),
		TEST(large_clusters),
		TEST(orders_arrive_as_planned),
		TEST(the_program_explains_the_rest),
		TEST(one_address_of_a_node),
		TEST(a_port_fails_over_a_tunnel_that_works),
		TEST(a_task_without_ipv6),
		TEST(containers),
		TEST(firewalls),
		TEST(drops_of_that_connection_alone),
		TEST(tunnels),
		TEST(a_node_that_has_gone_back),
		TEST(virtual_ips),
		TEST(silent_nodes),
		TEST(one_service_with_a_name),
		TEST(a_name_wakes_nobody),
	};
	return cmocka_run_group_tests_name("connections", tests, NULL, NULL);
}
