// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Taking over maps with another layout: values are converted by name, indexes are renumbered, and a packet finds its
 * flow in each phase.
 */
#include <dirent.h>
#include <sys/stat.h>
#include <bpf/btf.h>

#include "dataplane/drivers/ebpf/tables/handover.h"
#include "dataplane/state/bans.h"
#include "tests/bpf/programs/node.h"

/* ---- values ---- */

static int u32_of(struct btf *b, int size)
{
	return btf__add_int(b, size == 8 ? "u64" : size == 4 ? "u32" : size == 2 ? "u16" : "u8", (size_t)size, 0);
}

/* struct v { u32 a; u16 b[n]; u64 c } and variants with other widths, another order, one field more or less. */
static void values_convert_by_name(void **)
{
	static const struct {
		uint32_t a;
		uint16_t b[4];
		uint32_t gone;
		uint64_t c;
	} in = { 7, { 1, 2, 3, 0x8004 }, 9, 0x1122334455667788 };
	struct {
		uint64_t c;
		uint64_t fresh;
		uint32_t b[6];
		uint16_t a;
	} out;
	struct btf *f = btf__new_empty(), *t = btf__new_empty();
	int u32 = u32_of(f, 4), u16 = u32_of(f, 2), u64 = u32_of(f, 8), arr = btf__add_array(f, u32, u16, 4);
	int from = btf__add_struct(f, "v", sizeof(in));

	btf__add_field(f, "a", u32, 0, 0);
	btf__add_field(f, "b", arr, 32, 0);
	btf__add_field(f, "gone", u32, 96, 0);
	btf__add_field(f, "c", u64, 128, 0);
	u32 = u32_of(t, 4), u16 = u32_of(t, 2), u64 = u32_of(t, 8), arr = btf__add_array(t, u32, u32, 6);
	int to = btf__add_struct(t, "v", sizeof(out));
	btf__add_field(t, "c", u64, 0, 0);
	btf__add_field(t, "fresh", u64, 64, 0);
	btf__add_field(t, "b", arr, 128, 0);
	btf__add_field(t, "a", u16, 320, 0);
	memset(&out, 0xff, sizeof(out));
	assert_int_equal(btf_convert((struct btype){ f, (uint32_t)from }, &in, (struct btype){ t, (uint32_t)to }, &out),
	                 0);
	assert_int_equal(out.a, 7);
	assert_int_equal(out.c, 0x1122334455667788);
	assert_int_equal(out.fresh, 0);
	for (int i = 0; i < 6; i++)
		assert_int_equal(out.b[i], i < 4 ? in.b[i] : 0);
	assert_int_equal(btype_named(t, "v").id, to);
	assert_int_equal(btype_named(t, "w").id, 0);
	/* A struct cannot be converted to a number. */
	assert_int_equal(
		btf_convert((struct btype){ f, (uint32_t)from }, &in, (struct btype){ t, (uint32_t)u32 }, &out),
		MESH_E_UNSUPPORTED);
	btf__free(f);
	btf__free(t);
}

/* ---- a node ---- */

static void pin_path(char out[128], const char *name)
{
	snprintf(out, 128, "%s/n1%s%s", bpffs, *name ? "/" : "", name);
}

/* Renames the node's maps, as if a daemon with another layout had left them. lacks: a map that it did not have, or NULL. */
static void reopen_as_other_layout(const char *lacks)
{
	char own[128], other[128], pin[128], name[32];

	ebpf_close(e);
	snprintf(name, sizeof(name), "maps%d", ABI_LAYOUT);
	pin_path(own, name);
	pin_path(other, "maps9999");
	pin_path(pin, "");
	assert_int_equal(rename(own, other), 0);
	if (lacks) {
		char path[192];
		snprintf(path, sizeof(path), "%s/%s", other, lacks);
		assert_int_equal(unlink(path), 0);
	}
	open_node(pin);
	assert_int_not_equal(access(other, F_OK), 0);
	assert_int_equal(access(own, F_OK), 0);
}

#define CLIENT_ACK(port) { C(port), .proto = TCP, .tcp = ACK }
#define CLIENT_SYN(port) { C(port), .proto = TCP, .tcp = SYN }
#define TASK_ANSWER { T1_TO(CLIENT, 80, 5000), .proto = TCP, .tcp = ACK }
#define AT_TASK { .dmac = T1_MAC, CLIENT_TO_T1(5000, 80), .proto = TCP, .ttl = 63 }
#define AT_CLIENT { N1_TO_CLIENT(8081, 5000), .proto = TCP, .ttl = 63 }

static void everything_is_there_after(void **)
{
	static const struct row before[] = {
		{ "a connection", PROG_UPLINK, UP0, CLIENT_SYN(8081), TC_ACT_REDIRECT, EVENT(FLOW_NEW),
		  .out = AT_TASK },
		{ "a task calls a service, packet by packet",
		  PROG_TASK,
		  H0,
		  { O1_TO("10.0.1.2", 100, 200), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  EVENT(VIP_PACKET) },
	};
	static const struct row after[] = {
		{ "goes on", PROG_UPLINK, UP0, CLIENT_ACK(8081), TC_ACT_REDIRECT, EVENT(INGRESS), .out = AT_TASK },
		{ "and back", PROG_TASK, H1, TASK_ANSWER, TC_ACT_REDIRECT, .out = AT_CLIENT },
		{ "the service answers with its own address",
		  PROG_VXLAN,
		  VX,
		  { O2_TO_O1(200, 100), .proto = TCP, .tcp = ACK },
		  TC_ACT_REDIRECT,
		  .vni = VNI,
		  .from = N2,
		  .out = { VIP_TO_O1(200, 100), .proto = TCP } },
		{ "the service elsewhere", PROG_UPLINK, UP0, CLIENT_SYN(8082), TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC } },
		{ "another network", PROG_TASK, H0, { O1_TO("10.0.2.5", 1, 2), .proto = UDP }, DROPS(ISOLATED) },
	};
	struct dp_counters st;
	struct ip_addr t1 = ip_of("10.0.0.11");

	OK(ebpf_attach(e, EBPF_UPLINK, devs[UP0], &err));
	for (size_t i = 0; i < ARRAY_SIZE(before); i++)
		run_row(&before[i]);
	reopen_as_other_layout("rules");
	for (size_t i = 0; i < ARRAY_SIZE(after); i++)
		run_row(&after[i]);
	OK(ebpf_service_stats(e, 21, &t1, &st));
	assert_int_equal(st.conns, 1);
	assert_int_equal(st.packets_in, 2);
}

/* A changed set keeps its previous table and its known flows. */
static void a_changing_set_goes_on(void **)
{
	struct ebpf_backend b[2] = {
		{ .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING },
		{ .ip = ip_of("10.0.0.12"), .node = ip_of(N2), .state = DP_SERVING },
	};
	struct ebpf_service s = { .key = 21, .vni = INGRESS_VNI, .backends = b, .n = 1 };
	static const struct row flows[] = {
		{ "begins", PROG_UPLINK, UP0, CLIENT_SYN(8081), TC_ACT_REDIRECT, .out = AT_TASK },
	};
	static const struct row moved[] = {
		{ "a new one goes elsewhere",
		  PROG_UPLINK,
		  UP0,
		  { CLIENT_TO_N1(5001, 8081), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC } },
	};
	static const struct row after[] = {
		{ "the old one stays: previous table", PROG_UPLINK, UP0, CLIENT_ACK(8081), TC_ACT_REDIRECT,
		  EVENT(PREVIOUS), .out = AT_TASK },
		{ "the new one stays: remembered",
		  PROG_UPLINK,
		  UP0,
		  { CLIENT_TO_N1(5001, 8081), .proto = TCP, .tcp = ACK },
		  TC_ACT_REDIRECT,
		  EVENT(CACHED),
		  .out = { .dmac = T2_MAC } },
	};

	RUN(flows);
	b[0].state = DP_DRAINING;
	s.n = 2;
	OK(ebpf_set_service(e, &s, &err));
	run_row(&moved[0]);
	reopen_as_other_layout(NULL);
	for (size_t i = 0; i < ARRAY_SIZE(after); i++)
		run_row(&after[i]);
	set_backend(21, INGRESS_VNI, "10.0.0.11", NULL, DP_SERVING);
}

/* The tables of a split range get another number, and belong to their service again. */
static void a_split_range_goes_on(void **)
{
	struct ebpf_backend b[2] = {
		{ .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING },
		{ .ip = ip_of("10.0.0.12"), .node = ip_of(N2), .state = DP_SERVING, .spare = true, .group = 5 },
	};
	struct ebpf_split_range range = { .net = ip_of(CLIENT), .prefix = 32, .group = 5 };
	struct ebpf_service s = { .key = 21, .vni = INGRESS_VNI, .backends = b, .n = 2, .split = &range, .n_split = 1 };
	static const struct row before[] = {
		{ "begins", PROG_UPLINK, UP0, CLIENT_SYN(8081), TC_ACT_REDIRECT, .out = AT_TASK },
	};
	static const struct row after[] = {
		{ "the old one stays", PROG_UPLINK, UP0, CLIENT_ACK(8081), TC_ACT_REDIRECT, .out = AT_TASK },
		{ "a new one follows the range",
		  PROG_UPLINK,
		  UP0,
		  { CLIENT_TO_N1(5002, 8081), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  .out = { .dmac = T2_MAC } },
	};

	RUN(before);
	set_backend(99, INGRESS_VNI, NULL, NULL, DP_SERVING);
	OK(ebpf_set_service(e, &s, &err));
	ebpf_del_service(e, 99);
	uint32_t index = lb_service(e, 21)->split.data[0].tables->index;
	reopen_as_other_layout(NULL);
	assert_int_equal(lb_service(e, 21)->split.len, 1);
	assert_int_not_equal(lb_service(e, 21)->split.data[0].tables->index, index);
	for (int set = 0; set < 2; set++) {
		for (size_t i = 0; i < ARRAY_SIZE(after); i++)
			run_row(&after[i]);
		OK(ebpf_set_service(e, &s, &err));
	}
	set_backend(21, INGRESS_VNI, "10.0.0.11", NULL, DP_SERVING);
	assert_int_equal(e->split_ranges.entries.count, 0);
}

static void set_tables(void)
{
	struct ip_addr n1 = ip_of(N1), n2 = ip_of(N2), vip = ip_of("10.0.1.2");

	OK(ebpf_set_host_addr(e, &n1, &err));
	OK(ebpf_set_node(e, &n2, &(struct ebpf_route){}, &err));
	set_network(INGRESS_VNI, "10.0.0.0", "10.0.0.1", true);
	set_network(VNI, "10.0.1.0", "10.0.1.1", false);
	attach(H0, VNI, "10.0.1.11", 7, false);
	attach(H1, INGRESS_VNI, "10.0.0.11", 7, false);
	set_endpoint(INGRESS_VNI, "10.0.0.11", NULL);
	set_endpoint(VNI, "10.0.1.11", NULL);
	set_endpoint(VNI, "10.0.1.12", N2);
	set_backend(21, INGRESS_VNI, "10.0.0.11", NULL, DP_SERVING);
	set_backend(30, VNI, "10.0.1.12", N2, DP_SERVING);
	OK(ebpf_set_vip(e, &vip, 30, &err));
	set_port(8081, 21, false);
}

static size_t flows_of(struct ebpf *x)
{
	struct ip_addr t1 = ip_of("10.0.0.11");
	size_t n;

	assert_int_equal(ebpf_flow_count(x, &t1, &n), 0);
	return n;
}

static void every_phase_finds_who_knows(void **)
{
	static const struct row begin = {
		"begins", PROG_UPLINK, UP0, CLIENT_SYN(8081), TC_ACT_REDIRECT, .out = AT_TASK
	};
	static const struct row goes_on = { "goes on",        PROG_UPLINK,     UP0,
		                            CLIENT_ACK(8081), TC_ACT_REDIRECT, .out = AT_TASK };
	static const struct row back = { "and back", PROG_TASK, H1, TASK_ANSWER, TC_ACT_REDIRECT, .out = AT_CLIENT };
	static const struct row second = { "another begins",
		                           PROG_UPLINK,
		                           UP0,
		                           { CLIENT_TO_N1(5001, 8081), .proto = TCP, .tcp = SYN },
		                           TC_ACT_REDIRECT };
	static const struct row lost = {
		"nobody knows it", PROG_TASK, H1, { T1_TO(CLIENT, 80, 4999), .proto = TCP, .tcp = ACK }, TC_ACT_OK
	};
	static const struct row question = {
		"a datagram to a service", PROG_TASK, H0, { O1_TO("10.0.1.2", 101, 200), .proto = UDP }, TC_ACT_REDIRECT
	};
	static const struct row answer = { "its answer comes before the last copy",
		                           PROG_VXLAN,
		                           VX,
		                           { O2_TO_O1(200, 101), .proto = UDP },
		                           TC_ACT_REDIRECT,
		                           .vni = VNI,
		                           .from = N2,
		                           .out = { VIP_TO_O1(200, 101), .proto = UDP } };
	char pin[128], dir[128];
	struct ebpf *old = e;

	pin_path(pin, "");
	pin_path(dir, "maps_test");
	struct ebpf_config c = config_of(pin);
	struct ip_addr t1 = ip_of("10.0.0.11");
	ebpf_flow_purge(e, &t1);
	OK(ebpf_open_in(&c, dir, old->map_dir, &e, &err));
	set_tables();
	for (int p = 0; p < PROG_XDP; p++)
		assert_int_equal(bpf_map_update_elem(e->before_fd, &p, &old->prog_fd[p], BPF_ANY), 0);
	e->runtime->phase = PHASE_BEFORE;
	/* The old programs have counted this. */
	alignas(8) uint8_t in_mem[2 + 256], out[2 + 512];
	size_t len, n = build(&begin.in, in_mem + 2);
	assert_int_equal(test_run(&begin, in_mem + 2, n, out + 2, &len), TC_ACT_REDIRECT);
	check_frame(&begin.out, out + 2, len);
	assert_int_equal(flows_of(old), 1);
	assert_int_equal(flows_of(e), 0);
	e->runtime->phase = PHASE_COPYING;
	run_row(&goes_on);
	run_row(&back);
	run_row(&second);
	run_row(&lost);
	assert_int_equal(flows_of(old), 1);
	assert_int_equal(flows_of(e), 1);
	set_how(BY_DEVICE);
	run_row(&question);
	e->runtime->phase = PHASE_OWN;
	run_row(&answer);
	run_row(&lost);
	ebpf_close(e);
	ebpf_remove_dir(dir);
	e = old;
}

/* The daemon is killed between the switch and the last copy: the next start copies the rest. */
static void a_hand_over_cut_short_is_finished(void **)
{
	static const struct row begin[] = { { "begins", PROG_UPLINK, UP0, CLIENT_SYN(8081), TC_ACT_REDIRECT },
		                            { "is open", PROG_UPLINK, UP0, CLIENT_ACK(8081), TC_ACT_REDIRECT } };
	static const struct row goes_on = { "goes on", PROG_TASK, H1, TASK_ANSWER, TC_ACT_REDIRECT, .out = AT_CLIENT };
	char own[128], other[128], pin[128], name[32];
	struct ip_addr t1 = ip_of("10.0.0.11");

	snprintf(name, sizeof(name), "maps%d", ABI_LAYOUT);
	pin_path(own, name);
	pin_path(other, "maps9998");
	pin_path(pin, "");
	RUN(begin);
	/* The old maps have the flow, ours do not. */
	ebpf_close(e);
	assert_int_equal(rename(own, other), 0);
	struct ebpf_config c = config_of(pin);
	OK(ebpf_open_in(&c, own, false, &e, &err));
	set_tables();
	ebpf_flow_purge(e, &t1);
	ebpf_close(e);
	open_node(pin);
	run_row(&goes_on);
	assert_int_not_equal(access(other, F_OK), 0);
}

/* A new daemon attaches its tasks before it has their rules. */
static void rules_hold_until_the_new_daemon_knows_them(void **)
{
#define CALL                                                                                                           \
	{                                                                                                              \
		.src = "10.0.1.12", .dst = "10.0.1.11", .sport = 1, .dport = 2, .proto = TCP, .tcp = SYN               \
	}
	static const struct row denied = { "nobody may call", PROG_VXLAN, VX,        CALL,
		                           DROPS(ALLOW_FROM), .vni = VNI, .from = N2 },
				allowed = { "the rules are gone", PROG_VXLAN, VX,        CALL,
		                            TC_ACT_REDIRECT,      .vni = VNI, .from = N2 };
	struct ebpf_endpoint mine = { .vni = VNI, .ip = ip_of("10.0.1.11"), .local = true, .who = 50 };
	struct ebpf_policy nobody = { .own = 50, .from = true };

	OK(ebpf_set_endpoint(e, &mine, &err));
	OK(ebpf_set_policy(e, &nobody, &err));
	run_row(&denied);
	reopen_as_other_layout(NULL);
	set_nodes();
	set_network(VNI, "10.0.1.0", "10.0.1.1", false);
	attach(H0, VNI, "10.0.1.11", 7, false);
	run_row(&denied);
	OK(ebpf_set_endpoint(e, &mine, &err));
	set_endpoint(VNI, "10.0.1.12", N2);
	run_row(&denied);
	ebpf_sweep(e);
	run_row(&allowed);
}

static int pinned(const char *map)
{
	char name[64], path[128];

	snprintf(name, sizeof(name), "maps%d/%s", ABI_LAYOUT, map);
	pin_path(path, name);
	return bpf_obj_get(path);
}

/* The client calls two addresses from one port, so the task sees another port of the second connection. */
static void a_connection_with_another_port_goes_on(void **)
{
#define SECOND(flags)                                                                                                  \
	{                                                                                                              \
		.src = CLIENT, .dst = N1, .sport = 5100, .dport = 8091, .proto = TCP, .tcp = flags                     \
	}
	static const struct row begin[] = {
		{ "the first",
		  PROG_UPLINK,
		  UP0,
		  { CLIENT_TO_N1(5100, 8081), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT },
		{ "the second", PROG_UPLINK, UP0, SECOND(SYN), TC_ACT_REDIRECT, EVENT(OTHER_PORT) },
		{ "is open", PROG_UPLINK, UP0, SECOND(ACK), TC_ACT_REDIRECT },
	};
	static const struct row goes_on = { "goes on", PROG_UPLINK, UP0, SECOND(ACK), TC_ACT_REDIRECT };
	struct abi_flow_key first = { .task = inet_addr("10.0.0.11"),
		                      .peer = inet_addr(CLIENT),
		                      .tport = htons(80),
		                      .pport = htons(5100),
		                      .proto = TCP };

	set_nodes();
	set_tables();
	set_port(8091, 21, false);
	RUN(begin);
	CLEAN_CLOSE int syns = pinned("syns");
	assert_int_equal(bpf_map_delete_elem(syns, &first), 0);
	size_t open = flows_of(e);
	reopen_as_other_layout(NULL);
	run_row(&goes_on);
	assert_int_equal(flows_of(e), open);
}

/* Programs run for seconds before the new daemon sets anything. */
static void settings_hold_until_the_new_daemon_knows_them(void **)
{
	static const struct row banned = { "is banned", PROG_UPLINK, UP0, CLIENT_SYN(8081), DROPS(BANNED) };
	struct ban_change on = { .on = true };
	struct bans change = { .changes = { &on, 1, 1 } };

	OK(ban_parse(CLIENT, &on.ban, &err));
	OK(ebpf_set_bans(e, &change, &err));
	ebpf_set_tunnel_mtu(e, 1350);
	ebpf_set_hold(e, 77);
	ebpf_set_firewall(e, true, true, 78);
	ebpf_set_bridges(e, 4);
	ebpf_set_ipsec(e, true);
	e->runtime->sent_from = 8;
	struct abi_runtime before = *e->runtime;
	reopen_as_other_layout(NULL);
	run_row(&banned);
	before.route_generation = e->runtime->route_generation;
	before.link_ifindex = 0;
	assert_true(e->runtime->handed_over_ns > before.handed_over_ns);
	assert_memory_equal(e->runtime, &before, offsetof(struct abi_runtime, handed_over_ns));
}

static void count_entry(void *n, const void *, const void *)
{
	++*(size_t *)n;
}

/* The entries of a pinned table, after one was added if add is set. 0: the map is no table. */
static size_t entries_of(const char *dir, const char *name, bool add)
{
	alignas(8) uint32_t key[32] = { 32, 0xeeeeeeee }; /* 32: a length of a prefix */
	struct lmap m;
	size_t n = 0;

	if (!lmap_open(&m, dir, name, NULL) &&
	    (m.type == BPF_MAP_TYPE_HASH || m.type == BPF_MAP_TYPE_LRU_HASH || m.type == BPF_MAP_TYPE_LPM_TRIE)) {
		CLEAN_FREE void *value = xcalloc(1, m.value_size);
		assert_true(m.key_size <= sizeof(key));
		assert_int_equal(add ? bpf_map_update_elem(m.fd, key, value, BPF_ANY) : 0, 0);
		OK(lmap_each(&m, &MAP_WALK, count_entry, &n));
	}
	lmap_close(&m);
	return n;
}

/* A new table has to be copied too, or to be named here. */
static void every_table_is_copied(void **)
{
	/* XDP and traces rest during a hand-over. The next packets fill the others again. */
	static const char begin_empty[] = " links watched callers6 fragments6 shortcuts refusals ";
	char own[128], other[128], pin[128], name[32];
	struct str_list tables = { 0 };

	snprintf(name, sizeof(name), "maps%d", ABI_LAYOUT);
	pin_path(own, name);
	pin_path(other, "maps9999");
	pin_path(pin, "");
	ebpf_close(e);
	DIR *d = opendir(own);
	assert_non_null(d);
	for (struct dirent *de; (de = readdir(d));) {
		CLEAN_FREE char *word = xasprintf(" %s ", de->d_name);
		if (!strstr(begin_empty, word) && entries_of(own, de->d_name, true))
			*LIST_ADD(&tables) = xstrdup(de->d_name);
	}
	closedir(d);
	assert_true(tables.n > TABLE_MAX);
	assert_int_equal(rename(own, other), 0);
	struct ebpf_config c = config_of(pin);
	ebpf_hand_over(&c, own);
	for (size_t i = 0; i < tables.n; i++) {
		if (!entries_of(own, tables.v[i], false))
			fail_msg("the table %s is empty", tables.v[i]);
		free(tables.v[i]);
	}
	free(tables.v);
	open_node(pin);
}

/* The tables of backends get their first segment with the first service. */
static void a_node_that_never_had_a_service_is_taken_over(void **)
{
	static const char *const segmented[] = { "backends", "backend_stats", "slots" };
	struct abi_addr node;

	for (size_t i = 0; i < ARRAY_SIZE(segmented); i++) {
		CLEAN_CLOSE int fd = pinned(segmented[i]);
		assert_int_equal(bpf_map_delete_elem(fd, &(uint32_t){ 0 }), 0);
	}
	reopen_as_other_layout(NULL);
	CLEAN_CLOSE int nodes = pinned("nodes");
	assert_int_equal(bpf_map_get_next_key(nodes, NULL, &node), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_convert_by_name),
		cmocka_unit_test(everything_is_there_after),
		cmocka_unit_test(a_changing_set_goes_on),
		cmocka_unit_test(a_split_range_goes_on),
		cmocka_unit_test(every_phase_finds_who_knows),
		cmocka_unit_test(a_hand_over_cut_short_is_finished),
		cmocka_unit_test(rules_hold_until_the_new_daemon_knows_them),
		cmocka_unit_test(a_connection_with_another_port_goes_on),
		cmocka_unit_test(settings_hold_until_the_new_daemon_knows_them),
		cmocka_unit_test(every_table_is_copied),
		cmocka_unit_test(a_node_that_never_had_a_service_is_taken_over), /* the last: it leaves no backends */
	};

	if (geteuid() != 0) {
		puts("1..1\nok 1 handover # SKIP needs root");
		return 0;
	}
	return cmocka_run_group_tests_name("handover", tests, setup, teardown);
}
