/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What managers decide about addresses of the cluster. The test makes the nodes' reports. */
#include "control/features/addresses/findings.h"
#include "control/features/addresses/addresses.h"
#include "control/features/addresses/egress.h"
#include "control/findings/hooks.h"
#include "control/manager/admission/checks.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/backup.h"
#include "dataplane/state/egress.h"
#include "tests/support/orch_services.h"

extern const struct feature_findings addresses_findings;

#define VIP "192.0.2.50"

static struct world w;
static struct mesh_err err;
static struct str_list warnings;

#define EDIT_NODE(name, change)                                                                                        \
	do {                                                                                                           \
		WORLD_EDIT(&w, STORE_NODE, world_node(&w, name)->meta.id, struct md_node, n, change);                  \
		world_settle(&w);                                                                                      \
	} while (0)

static void add_node(const char *name, const char *addr)
{
	world_add_node(&w, name);
	EDIT_NODE(name, strs_add(&n->description.host_addrs, addr));
}

/* The first node has never connected, and far is on another link. */
static int open_world(void **)
{
	world_open(&w, 1);
	EDIT_NODE("n0", (free(TAKE(n->description.hostname)), n->status.state = MD_NODE_UNKNOWN));
	add_node("n1", "192.0.2.11/24");
	add_node("n2", "192.0.2.12/24");
	add_node("n3", "192.0.2.13/24");
	add_node("far", "2001:db8::14/64");
	return 0;
}

static int close_world(void **)
{
	strs_clear(&warnings);
	world_close(&w);
	return 0;
}

static int finish(struct store_tx *tx, int rc)
{
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(&w, tx), 0);
	world_settle(&w);
	return rc;
}

static struct store_tx *begin(void)
{
	err = (struct mesh_err){ 0 };
	return store_tx_new(w.s, w.now);
}

static int create_with(const char *addr, bool routed, const char *constraint)
{
	struct md_address asked = { .addr = xstrdup(addr), .routed = routed };
	struct store_tx *tx = begin();
	char id[MESH_ID_LEN + 1];
	if (constraint)
		strs_add(&asked.constraints, constraint);
	mesh_id_make(&w.rng, id);
	strs_clear(&warnings);
	int rc = address_create(tx, id, &asked, &warnings, &err);
	sch_clear(&md_address_schema, &asked);
	return finish(tx, rc);
}

static int create(const char *addr)
{
	return create_with(addr, false, NULL);
}

static const struct md_address *get(const char *addr)
{
	return store_by_name(w.s, STORE_ADDRESS, addr);
}

static int move(const char *node)
{
	struct store_tx *tx = begin();
	return finish(tx, address_move(tx, get(VIP), node ? world_node(&w, node) : NULL, &err));
}

static void set_status(struct md_node *n, const struct md_address *a, int state)
{
	struct dp_address_status *st = (struct dp_address_status *)(uintptr_t)md_address_status(n, a);
	st = st ? st : LIST_ADD(&n->description.addresses);
	mesh_id_set(st->id, a->meta.id);
	st->state = state;
	st->turn = a->turn;
	str_set(&st->detail, state == DP_ADDRESS_CONFLICT ? "02:00:00:00:00:99" : NULL);
}

static void report_on(const char *addr, const char *node, int state)
{
	EDIT_NODE(node, set_status(n, get(addr), state));
}

static void report(const char *node, int state)
{
	report_on(VIP, node, state);
}

static void pass(int64_t ns)
{
	w.now += ns;
	world_settle(&w);
}

static void create_held(const char *addr)
{
	assert_int_equal(create(addr), 0);
	report_on(addr, "n1", DP_ADDRESS_STANDBY);
	report_on(addr, "n2", DP_ADDRESS_STANDBY);
	report_on(addr, "n3", DP_ADDRESS_STANDBY);
	report_on(addr, store_node_name(w.s, get(addr)->nodes.v[0]), DP_ADDRESS_HELD);
}

static void create_routed(const char *addr)
{
	assert_int_equal(create_with(addr, true, NULL), 0);
	report_on(addr, "n1", DP_ADDRESS_STANDBY);
	pass(ADDRESS_LAGGARDS_NS);
	assert_int_equal(get(addr)->state, MD_ADDRESS_ACTIVE);
}

/* "n1 n2 n3, held by n1, turn 0", and " to n2" during a move. */
static const char *picture(const char *addr)
{
	static char text[200];
	const struct md_address *a = get(addr);
	struct buf b = { 0 };
	for (size_t i = 0; i < a->nodes.n; i++)
		buf_printf(&b, "%s%s", i ? " " : "", store_node_name(w.s, a->nodes.v[i]));
	snprintf(text, sizeof(text), "%s, held by %s, turn %llu%s%s", buf_str(&b), store_node_name(w.s, a->holder.s),
	         (unsigned long long)a->turn, ID_EMPTY(a->target) ? "" : " to ", store_node_name(w.s, a->target.s));
	buf_fini(&b);
	return text;
}

static void assert_has(const char *text, const char *part)
{
	if (!text || !strstr(text, part))
		fail_msg("'%s' lacks '%s'", text ? text : "", part);
}

/* part NULL: doctor finds nothing. */
static void assert_finding(const char *part)
{
	struct findings f = { 0 };
	addresses_findings.of_cluster(w.s, w.now, &f);
	if (part)
		assert_has(f.n ? f.v[0].text : NULL, part);
	else if (f.n)
		fail_msg("%s", f.v[0].text);
	findings_fini(&f);
}

static void test_what_cannot_be_an_address_is_refused(void **)
{
	static const char *const cases[][2] = {
		{ "", "is no address" },
		{ "shop.example.com", "is no address" },
		{ "192.0.2.50/24", "give one address, such as 192.0.2.50" },
		{ "127.0.0.2", "loopback" },
		{ "::1", "loopback" },
		{ "::", "reserved" },
		{ "0.0.0.0", "reserved" },
		{ "255.255.255.255", "reserved" },
		{ "224.0.0.18", "multicast" },
		{ "ff02::1", "multicast" },
		{ "fe80::1", "link-local" },
		{ "169.254.0.9", "link-local" },
		{ "192.0.2.12", "address of node n2" },
		{ "::ffff:192.0.2.12", "address of node n2" },
		{ "2001:DB8:0::14", "address of node far" },
		{ "192.0.2.255", "broadcast" },
		{ "192.0.2.0", "broadcast" },
		{ "10.255.255.9", "of network 'ingress'" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		assert_true(create(cases[i][0]) < 0);
		assert_has(err.msg, cases[i][1]);
	}
	assert_true(create_with(VIP, false, "node.nonsense==1") < 0);
	assert_true(create_with(VIP, false, "node.hostname==far") < 0);
	assert_has(err.msg, "n1 does not meet its constraints");
	assert_int_equal(store_count(w.s, STORE_ADDRESS), 0);
	assert_int_equal(create(VIP "/32"), 0);
	assert_int_equal(create(VIP), MESH_E_CONFLICT);
	for (int i = 1; i <= MD_ADDRESSES_MAX; i++) {
		CLEAN_FREE char *addr = xasprintf("198.51.100.%d", i);
		assert_int_equal(create(addr), i < MD_ADDRESSES_MAX ? 0 : MESH_E_INVALID);
	}
}

static void test_a_new_one_is_checked_by_the_nodes_of_its_link(void **)
{
	assert_int_equal(create(VIP), 0);
	assert_string_equal(picture(VIP), "n1 n2 n3, held by , turn 0");
	assert_int_equal(warnings.n, 0);
	assert_true(move("n2") < 0);
	report("n1", DP_ADDRESS_STANDBY);
	report("n2", DP_ADDRESS_CHECKING);
	assert_int_equal(get(VIP)->state, MD_ADDRESS_CHECKING);
	report("n2", DP_ADDRESS_CONFLICT);
	assert_int_equal(get(VIP)->state, MD_ADDRESS_REFUSED);
	assert_has(get(VIP)->reason, "another machine (02:00:00:00:00:99) answers");

	assert_int_equal(create(VIP), 0); /* reports about the refused one do not count */
	report("n1", DP_ADDRESS_STANDBY);
	pass(ADDRESS_LAGGARDS_NS - 1);
	assert_int_equal(get(VIP)->state, MD_ADDRESS_CHECKING);
	pass(1);
	assert_int_equal(get(VIP)->state, MD_ADDRESS_ACTIVE);
	assert_finding("no node that is ready holds");
}

static void test_a_drill_misses_no_address(void **)
{
	create_held(VIP);
	EDIT_NODE("n1", n->status.state = MD_NODE_DOWN);
	EDIT_NODE("n2", n->status.state = MD_NODE_DOWN);
	EDIT_NODE("n3", n->status.state = MD_NODE_DOWN);
	assert_finding("no node that is ready holds");

	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_backup *backup = store_tx_create(tx, STORE_BACKUP, MD_BACKUP_ID);
	backup->status.paused = backup->status.drill = true;
	assert_int_equal(world_commit(&w, tx), 0);
	assert_finding(NULL);
}

static void test_one_that_nobody_checks_goes(void **)
{
	assert_int_equal(create(VIP), 0);
	world_new_leader(&w);
	pass(ADDRESS_CHECK_NS);
	assert_has(get(VIP)->reason, "no node has checked");
	pass(ADDRESS_REFUSED_NS);
	assert_null(get(VIP));
	assert_int_equal(w.wake, INT64_MAX);
}

static void test_the_order_follows_takeovers_whatever_a_dead_node_has_said(void **)
{
	create_held(VIP);
	assert_string_equal(picture(VIP), "n1 n2 n3, held by n1, turn 0");
	assert_finding(NULL);
	report("n2", DP_ADDRESS_HELD);
	assert_string_equal(picture(VIP), "n2 n1 n3, held by n2, turn 0");
	assert_string_equal(get(VIP)->reason, "taken over from n1");
	assert_finding(NULL);
	pass(15 * NS_PER_SEC);
	assert_finding("n1 has last said that it holds");
	world_new_leader(&w);
	report("n3", DP_ADDRESS_HELD);
	assert_string_equal(picture(VIP), "n3 n2 n1, held by n3, turn 0");
	EDIT_NODE("n2", n->status.state = MD_NODE_DOWN);
	assert_string_equal(picture(VIP), "n3 n1 n2, held by n3, turn 0");

	report("n3", DP_ADDRESS_STANDBY); /* n1 was only cut off, and has won */
	assert_string_equal(picture(VIP), "n1 n3 n2, held by n1, turn 0");
	EDIT_NODE("n2", (n->status.state = MD_NODE_READY, set_status(n, get(VIP), DP_ADDRESS_STANDBY)));
	assert_string_equal(picture(VIP), "n1 n3 n2, held by n1, turn 0");
	assert_int_equal(get(VIP)->superseded.n, 0);
	assert_finding(NULL);
}

static void test_a_move_ends_when_the_target_holds_it_or_fails_to(void **)
{
	create_held(VIP);
	assert_int_equal(move("n1"), 0);
	assert_true(move("far") < 0);
	assert_has(err.msg, "is not on its link");
	assert_true(move("far") < 0);
	assert_has(err.msg, "is not on its link");
	assert_int_equal(move("n3"), 0);
	assert_string_equal(picture(VIP), "n3 n1 n2, held by n1, turn 1 to n3");
	report("n1", DP_ADDRESS_PASSING);
	assert_finding(NULL);
	report("n3", DP_ADDRESS_HELD);
	assert_string_equal(picture(VIP), "n3 n1 n2, held by n3, turn 1");

	assert_int_equal(move(NULL), 0);
	assert_string_equal(picture(VIP), "n1 n3 n2, held by n3, turn 2 to n1");
	pass(ADDRESS_MOVE_NS);
	assert_string_equal(picture(VIP), "n3 n2 n1, held by n3, turn 3");
	assert_string_equal(get(VIP)->reason, "n1 did not take it");
}

static void test_a_move_after_a_restore_has_a_turn_that_no_node_has_seen(void **)
{
	create_held(VIP);
	EDIT_NODE("n2", n->description.addresses.v[0].turn = 7);
	assert_int_equal(move("n3"), 0);
	assert_int_equal(get(VIP)->turn, 8);
}

static void test_a_drain_spreads_addresses_and_leaves_none_without_a_node(void **)
{
	create_held(VIP);
	create_held("192.0.2.51");
	assert_string_equal(picture("192.0.2.51"), "n2 n1 n3, held by n2, turn 0");
	EDIT_NODE("n1", n->spec.availability = MD_AVAIL_DRAIN);
	assert_string_equal(picture(VIP), "n3 n2, held by n1, turn 1 to n3");
	assert_string_equal(get(VIP)->reason, "n1 is drained");
	assert_string_equal(picture("192.0.2.51"), "n2 n3, held by n2, turn 0");
	report("n3", DP_ADDRESS_HELD);
	report("n1", DP_ADDRESS_STANDBY);
	assert_true(move("n1") < 0);
	assert_has(err.msg, "is drained");

	EDIT_NODE("n3", n->description.leaving = true);
	assert_string_equal(picture(VIP), "n2, held by n3, turn 2 to n2");
	report("n2", DP_ADDRESS_HELD);
	report("n3", DP_ADDRESS_STANDBY);
	assert_finding("no second node");
	EDIT_NODE("n2", n->spec.availability = MD_AVAIL_DRAIN);
	assert_string_equal(picture(VIP), "n2 n1 n3, held by n2, turn 2");
	EDIT_NODE("n1", n->spec.availability = MD_AVAIL_ACTIVE);
	assert_string_equal(picture(VIP), "n1, held by n2, turn 3 to n1");
}

static void test_a_node_whose_proxy_is_broken_comes_last(void **)
{
	create_held(VIP);
	create_routed("198.51.100.50");
	EDIT_NODE("n2", str_set(&n->description.proxy_problem, "port 80 is taken"));
	assert_string_equal(picture(VIP), "n1 n3 n2, held by n1, turn 0");

	/* A node gives way by itself, so the leader orders no move. */
	EDIT_NODE("n1", str_set(&n->description.proxy_problem, "haproxy is not installed"));
	pass(60 * NS_PER_SEC);
	assert_true(ID_EMPTY(get(VIP)->target));
	assert_int_equal(get("198.51.100.50")->nodes.n, 4);
}

static void test_the_list_of_nodes_is_bounded_and_prefers_those_that_run(void **)
{
	for (int i = 0; i < ADDRESS_NODES_MAX; i++) {
		CLEAN_FREE char *name = xasprintf("m%d", i), *addr = xasprintf("192.0.2.%d/24", 100 + i);
		add_node(name, addr);
	}
	create_routed(VIP);
	EDIT_NODE("n2", n->status.state = MD_NODE_DOWN);
	assert_false(strs_has(&get(VIP)->nodes, world_node(&w, "n2")->meta.id));
	assert_int_equal(move("m31"), 0);
	assert_int_equal(get(VIP)->nodes.n, ADDRESS_NODES_MAX);
	assert_string_equal(get(VIP)->nodes.v[0], world_node(&w, "m31")->meta.id);
}

static void test_networks_keep_clear_of_a_routed_one(void **)
{
	struct md_network_spec spec = { .name = xstrdup("blue"), .ipam = sch_new(&md_ipam_options_schema) };
	assert_int_equal(create("10.0.16.9"), 0);
	assert_true(get("10.0.16.9")->routed);
	assert_has(warnings.v[0], "so it is routed");
	assert_string_equal(picture("10.0.16.9"), "n1 n2 n3 far, held by , turn 0");
	LIST_ADD(&spec.ipam->configs)->subnet = xstrdup("10.0.16.0/24");
	assert_true(admission_check_network(w.s, &spec, &err) < 0);
	assert_has(err.msg, "contains 10.0.16.9, an address of the cluster");
	sch_clear(&md_network_spec_schema, &spec);

	struct store_tx *tx = begin();
	((struct md_network *)store_tx_create(tx, STORE_NETWORK, "green"))->spec.name = xstrdup("green");
	finish(tx, 0);
	assert_string_equal(md_network_subnet(store_get(w.s, STORE_NETWORK, "green")), "10.0.17.0/24");
}

static void on_vip(struct md_service_spec *s)
{
	s->endpoint = s->endpoint ? s->endpoint : sch_new(&md_endpoint_spec_schema);
	*LIST_ADD(&s->endpoint->ports) = (struct md_port){ .protocol = MD_PROTO_TCP, .target = 80, .published = 80 };
	smap_set(&s->labels, MD_LABEL_ADDRESSES, "127.0.0.1," VIP "/32");
}

static void name_on_vip(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.http.host", "shop.test");
	smap_set(&s->labels, MD_LABEL_ADDRESSES, VIP);
}

static void test_one_that_a_service_names_is_removed_only_by_force(void **)
{
	create_held(VIP);
	world_add_service(&w, "web", 1, on_vip);
	world_add_service(&w, "shop", 1, name_on_vip);
	struct store_tx *tx = begin();
	assert_int_equal(finish(tx, address_remove(tx, get(VIP), false, &err)), MESH_E_CONFLICT);
	assert_has(err.msg, "service web, among others, publishes");
	tx = begin();
	assert_int_equal(finish(tx, address_remove(tx, get(VIP), true, &err)), 0);
	assert_null(get(VIP));
}

static void test_doctor_names_other_machines_and_a_failing_program(void **)
{
	create_held(VIP);
	EDIT_NODE("n1", smap_set(&n->description.address_errors, VIP, "take: exit status 1: no token"));
	assert_finding("no token");
	EDIT_NODE("n1", n->description.addresses.v[0].detail = xstrdup("02:00:00:00:00:77"));
	assert_finding("another machine (02:00:00:00:00:77) answers for " VIP);
	EDIT_NODE("n1", strs_add(&n->description.host_addrs, VIP "/24"));
	assert_finding("n1 has " VIP " as an address of its own");
}

static void from_vip(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.egress", VIP);
}

static void test_senders_keep_their_ports(void **)
{
	create_held(VIP);
	world_add_service(&w, "web", 5, NULL);
	world_run(&w);
	world_update(&w, "web", from_vip);
	world_run_for(&w, 60 * NS_PER_SEC);
	STORE_EACH(w.s, STORE_TASK, struct md_task, t)
		assert_true(md_task_ended(t) || egress_sends(t));
	assert_int_equal(get(VIP)->senders.n, 4);
	CLEAN_FREE char *first = xstrdup(store_node_name(w.s, get(VIP)->senders.v[0]));
	CLEAN_FREE char *second = xstrdup(get(VIP)->senders.v[1]);
	world_new_leader(&w);
	EDIT_NODE(first, n->spec.availability = MD_AVAIL_DRAIN);
	world_run_for(&w, 60 * NS_PER_SEC);
	assert_string_equal(get(VIP)->senders.v[0], "");
	assert_string_equal(get(VIP)->senders.v[1], second);
	for (size_t i = 0, end = 65536; i < EGRESS_SENDERS_MAX; i++) {
		struct egress_ports p = egress_ports_of(i);
		assert_true(p.first >= 1024 && p.first + p.n <= end && p.first % p.n == 0);
		end = p.first;
	}
}

static const char *admit(const char *address, const char *network)
{
	SCH_LOCAL(md_service_spec, s);
	smap_set(&s.labels, "mesh.egress", address);
	if (network)
		LIST_ADD(&s.task.networks)->target = xstrdup(network);
	err = (struct mesh_err){ 0 };
	if (md_egress_parse(address, &(struct dp_egress){ 0 }, &err) ||
	    egress_admit(&(struct admission){ .store = w.s }, &s, NULL, &err))
		return err.msg;
	return "admitted";
}

static void test_a_way_out_that_could_leak_is_refused(void **)
{
	static const char *const bad[] = { "", "::", "n1", VIP ",", VIP "/24", VIP ",192.0.2.51" };
	create_held(VIP);
	assert_has(admit(VIP, NULL), "admitted");
	assert_has(admit(VIP, "host"), "use an overlay");
	assert_has(admit(VIP ", 2001:DB8::50", NULL), "2001:db8::50 is no address of the cluster");
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_has(admit(bad[i], NULL), "give one address");
}

static void set_encrypts(const char *node, bool can)
{
	EDIT_NODE(node, (bytes_set(&n->description.wireguard, "key", can ? 3 : 0),
	                 str_set(&n->description.clear_why, can ? NULL : "the nft driver cannot")));
}

/* Its ports answer on another address. */
static void is_encrypted(struct md_service_spec *s)
{
	const struct md_network *n = store_by_name(w.s, STORE_NETWORK, "safe");
	publish(s);
	LIST_ADD(&s->task.networks)->target = xstrdup(n->meta.id);
	smap_set(&s->labels, MD_LABEL_ADDRESSES, "192.0.2.99");
}

static void answers_everywhere(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_ADDRESSES, "0.0.0.0/0");
}

static void test_clients_of_an_encrypted_service_leave_a_node_that_cannot_encrypt(void **)
{
	static const char routed[] = "198.51.100.50";
	char id[MESH_ID_LEN + 1];
	create_held(VIP);
	create_routed(routed);
	struct store_tx *tx = begin();
	mesh_id_make(&w.rng, id);
	struct md_network *net = store_tx_create(tx, STORE_NETWORK, id);
	net->spec.name = xstrdup("safe");
	smap_set(&net->spec.driver.options, "encrypted", "");
	finish(tx, 0);
	world_add_service(&w, "web", 1, is_encrypted);
	set_encrypts("n1", false);
	set_encrypts("n2", false);
	set_encrypts("n3", true);
	assert_has(picture(VIP), "n1 n2 n3, held by n1");
	assert_true(ID_EMPTY(get(VIP)->target));
	assert_int_equal(get(routed)->nodes.n, 4);

	world_update(&w, "web", answers_everywhere);
	world_settle(&w);
	assert_string_equal(picture(VIP), "n3 n1 n2, held by n1, turn 1 to n3");
	assert_has(get(VIP)->reason, "n1 cannot encrypt");
	assert_false(strs_has(&get(routed)->nodes, world_node(&w, "n1")->meta.id));
	report("n3", DP_ADDRESS_HELD);
	report("n1", DP_ADDRESS_STANDBY);
	assert_int_equal(move("n1"), MESH_E_INVALID);
	assert_has(err.msg, "which cannot encrypt");

	/* It stays where no node is better, and goes when one is. */
	set_encrypts("n3", false);
	assert_string_equal(picture(VIP), "n3 n1 n2, held by n3, turn 1");
	set_encrypts("n2", true);
	assert_string_equal(picture(VIP), "n2 n3 n1, held by n3, turn 2 to n2");
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, open_world, close_world)
int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_WORLD(test_what_cannot_be_an_address_is_refused),
		IN_WORLD(test_a_new_one_is_checked_by_the_nodes_of_its_link),
		IN_WORLD(test_a_drill_misses_no_address),
		IN_WORLD(test_one_that_nobody_checks_goes),
		IN_WORLD(test_the_order_follows_takeovers_whatever_a_dead_node_has_said),
		IN_WORLD(test_a_move_ends_when_the_target_holds_it_or_fails_to),
		IN_WORLD(test_a_move_after_a_restore_has_a_turn_that_no_node_has_seen),
		IN_WORLD(test_a_drain_spreads_addresses_and_leaves_none_without_a_node),
		IN_WORLD(test_a_node_whose_proxy_is_broken_comes_last),
		IN_WORLD(test_clients_of_an_encrypted_service_leave_a_node_that_cannot_encrypt),
		IN_WORLD(test_the_list_of_nodes_is_bounded_and_prefers_those_that_run),
		IN_WORLD(test_networks_keep_clear_of_a_routed_one),
		IN_WORLD(test_one_that_a_service_names_is_removed_only_by_force),
		IN_WORLD(test_senders_keep_their_ports),
		IN_WORLD(test_a_way_out_that_could_leak_is_refused),
		IN_WORLD(test_doctor_names_other_machines_and_a_failing_program),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
