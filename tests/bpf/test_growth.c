// SPDX-License-Identifier: GPL-2.0-or-later
/* Tables that grow, on the node of programs/node.h. The tests run in order: flow i comes from 11.0.0.0 + i. */
#pragma GCC diagnostic ignored "-Wunused-function" /* of node.h */
#include <bpf/libbpf.h>

#include "dataplane/drivers/ebpf/tasks.h"
#include "tests/bpf/programs/flood.h"
#include "tests/bpf/programs/open.h"
#include "dataplane/drivers/ebpf/tables/opening.h"

#define LIMIT 65536
#define CLIENTS 30000
#define FIRST_CLIENT (11u << 24)

static void reopen(uint32_t flows_max)
{
	CLEAN_FREE char *pin = xstrdup(e->pin_dir);
	struct ebpf_config c = config_of(pin);

	c.flows_max = flows_max;
	c.grows = true;
	c.xdp = false;
	ebpf_close(e);
	OK(ebpf_open(&c, &e, &err));
	/* On a slow machine, entries would end within a test. */
	expiry_stop(e);
	expiry_sweep(e, 0);
}

/* The next start takes the maps for those of another layout. */
static void hand_over(uint32_t flows_max)
{
	CLEAN_FREE char *other = xasprintf("%s/maps9999", e->pin_dir);

	expiry_stop(e);
	growth_stop(e);
	assert_int_equal(rename(e->map_dir, other), 0);
	reopen(flows_max);
}

static uint32_t size_of(unsigned t)
{
	pthread_mutex_lock(&e->lru_lock);
	uint32_t size = e->lru[t].size;
	pthread_mutex_unlock(&e->lru_lock);
	return size;
}

/* Does not take the lock: packets go on while the table is copied. */
static uint32_t size_for_programs(unsigned t)
{
	struct bpf_map_info info = {};
	uint32_t now = e->lru[t].place, id, len = sizeof(info);

	if (bpf_map_lookup_elem(e->lru[t].ref_fd, &now, &id))
		return 0;
	CLEAN_CLOSE int fd = bpf_map_get_fd_by_id(id);
	return fd < 0 || bpf_obj_get_info_by_fd(fd, &info, &len) ? 0 : info.max_entries;
}

#define WAIT_FOR(condition)                                                                                            \
	for (int waited = 0; !(condition); waited++, usleep(1000))                                                     \
	assert_true(waited < 60000)

static void send_from(uint32_t client)
{
	alignas(8) uint8_t in[2 + 256], out[512];
	struct pk p = { C(8081), .proto = UDP };
	struct row r = { .dev = UP0 };
	size_t n = build(&p, in + 2), out_len;
	uint32_t saddr = htonl(FIRST_CLIENT + client);

	memcpy(in + 2 + ETH_HLEN + offsetof(struct iphdr, saddr), &saddr, sizeof(saddr));
	assert_int_equal(run_tc(&r, PROG_UPLINK, in + 2, n, out, &out_len), TC_ACT_REDIRECT);
}

static uint64_t begun(void)
{
	return counters_events(e).n[EVENT_FLOW_NEW];
}

/* A hand-over fills large tables. */
static void tables_are_small_after_a_hand_over(void **)
{
	send_from(0);
	hand_over(LIMIT);
	for (unsigned t = 0; t < TABLE_MAX; t++)
		assert_int_equal(size_of(t), opening_first_size(e, t));
	assert_true(e->endpoints.growing.size < e->endpoints.max);
	assert_int_equal(table_stats("udp_flows").used, 1);
}

/* As a daemon leaves it that is killed before it has copied the table. */
static void a_copy_that_was_cut_short_is_finished(void **)
{
	LIBBPF_OPTS(bpf_map_create_opts, o, .btf_fd = (uint32_t)e->lru[TABLE_UDP_FLOWS].btf_fd,
	            .btf_key_type_id = e->lru[TABLE_UDP_FLOWS].def->btf_key_type_id,
	            .btf_value_type_id = e->lru[TABLE_UDP_FLOWS].def->btf_value_type_id);
	CLEAN_CLOSE int next = bpf_map_create(BPF_MAP_TYPE_LRU_HASH, NULL, sizeof(struct abi_flow_key),
	                                      sizeof(struct abi_flow), size_of(TABLE_UDP_FLOWS), &o);
	const uint32_t places[] = { ABI_REF_BEFORE, ABI_REF_NOW };
	const int fds[] = { e->table_fd[TABLE_UDP_FLOWS], next };

	growth_stop(e);
	send_from(1);
	send_from(2);
	uint64_t before = begun();
	assert_int_equal(map_put_maps(e->lru[TABLE_UDP_FLOWS].ref_fd, places, fds, 2), 0);
	send_from(1);
	assert_int_equal(begun(), before);
	reopen(LIMIT);
	assert_int_equal(table_stats("udp_flows").used, 3);
}

static void a_flood_of_syns_ends_at_the_limit_of_its_table(void **)
{
	uint32_t flows = size_of(TABLE_UDP_FLOWS);

	for (int i = 0; size_of(ABI_OVERFLOW(TABLE_SYNS)) < 16384; i++) {
		assert_true(i < 100);
		flood(8081);
	}
	flood(8081);
	assert_int_equal(size_of(ABI_OVERFLOW(TABLE_SYNS)), 16384);
	assert_true(table_stats("syns_overflow").evicted > 0);
	assert_int_equal(size_of(TABLE_UDP_FLOWS), flows);
}

/* A busy machine may keep the thread from running. */
static bool has_kept_up(unsigned t)
{
	uint32_t size = size_for_programs(t);

	return size == e->lru[t].limit || counters_sum(e->inserted_fd, t) <= size * 5 / 8;
}

static void send_slowly_from(uint32_t client)
{
	if (client % 128 == 0)
		WAIT_FOR(has_kept_up(TABLE_UDP_FLOWS) && has_kept_up(ABI_OVERFLOW(TABLE_UDP_FLOWS)));
	send_from(client);
}

static void no_flow_is_lost_while_the_table_grows(void **)
{
	for (uint32_t i = 4; i < CLIENTS; i++) {
		send_slowly_from(i);
		if (i % 8 == 0)
			send_from(i / 2);
	}
	uint64_t before = begun();
	for (uint32_t i = 4; i < CLIENTS; i++)
		send_from(i);
	assert_int_equal(begun(), before);
	assert_true(size_of(TABLE_UDP_FLOWS) + size_of(ABI_OVERFLOW(TABLE_UDP_FLOWS)) > CLIENTS);
}

static void a_hand_over_keeps_the_overflow(void **)
{
	assert_true(table_stats("udp_flows_overflow").used > 0);
	hand_over(LIMIT);
	for (uint32_t i = 4; i < CLIENTS; i++)
		send_from(i);
	assert_int_equal(begun(), 0);
}

static uint32_t id_of(unsigned t)
{
	uint32_t id = 0;

	assert_int_equal(bpf_map_lookup_elem(e->lru[t].ref_fd, &e->lru[t].place, &id), 0);
	return id;
}

static void another_limit_copies_nothing(void **)
{
	uint32_t socks = id_of(TABLE_SOCKS);

	reopen(4 * LIMIT);
	assert_int_equal(id_of(TABLE_SOCKS), socks);
	assert_true(e->runtime->flows_limit > LIMIT);
	reopen(1024);
	assert_int_equal(e->runtime->flows_limit, flows_limit(e));
	reopen(LIMIT);
}

static void memory_returns_after_a_flood(void **)
{
	const unsigned flooded[] = { TABLE_UDP_FLOWS, ABI_OVERFLOW(TABLE_UDP_FLOWS), ABI_OVERFLOW(TABLE_SYNS) };
	int64_t later = clock_mono_ns() + 200 * NS_PER_SEC;

	shake_hands(QUIET, 1);
	expiry_sweep(e, later);
	expiry_sweep(e, later + 30 * NS_PER_SEC);
	for (size_t i = 0; i < ARRAY_SIZE(flooded); i++)
		assert_true(size_of(flooded[i]) > opening_first_size(e, flooded[i]));

	expiry_sweep(e, later + 61 * NS_PER_SEC);
	for (size_t i = 0; i < ARRAY_SIZE(flooded); i++)
		assert_int_equal(size_of(flooded[i]), opening_first_size(e, flooded[i]));
	task_sends(QUIET, TCP, ACK);
	forget_flows();
}

static void a_flood_evicts_nothing_of_another_service(void **)
{
	begin_other_service();
	WAIT_FOR(e->runtime->shares[TABLE_UDP_FLOWS] && e->runtime->shares[TABLE_SYNS]);
	other_client_sends(QUIET, UDP, 0);
	for (uint32_t i = CLIENTS; i < 4 * LIMIT; i++)
		send_slowly_from(i);
	assert_true(table_stats("udp_flows_overflow").evicted > 0);
	other_task_sends(QUIET, UDP, 0);

	other_client_sends(QUIET, TCP, SYN);
	flood(8081);
	other_task_sends(QUIET, TCP, SYN | ACK);
	end_other_service();
}

static void pass_frame(const struct pk *p, enum ebpf_prog prog, enum dev dev, size_t at, uint32_t client)
{
	alignas(8) uint8_t in[2 + 256], out[512];
	size_t n = build(p, in + 2), out_len;
	uint32_t address = htonl(FIRST_CLIENT + client);

	memcpy(in + 2 + ETH_HLEN + at, &address, sizeof(address));
	assert_int_equal(run_tc(&(struct row){ .dev = dev }, prog, in + 2, n, out, &out_len), TC_ACT_REDIRECT);
}

static void client_at_sends(uint32_t client, uint8_t flags)
{
	pass_frame(&(struct pk){ C(8081), .proto = TCP, .tcp = flags, .ack = 1 }, PROG_UPLINK, UP0,
	           offsetof(struct iphdr, saddr), client);
}

/* Without an entry the packet would go to the stack. */
static void task_sends_to(uint32_t client, uint8_t flags)
{
	pass_frame(&(struct pk){ T1_TO(CLIENT, 80, 5000), .proto = TCP, .tcp = flags }, PROG_TASK, H1,
	           offsetof(struct iphdr, daddr), client);
}

static void no_connection_is_lost_while_its_table_grows(void **)
{
	const uint32_t connections = 2 * LIMIT + 10000;

	assert_int_equal(system("ip route add 11.0.0.0/8 via " CLIENT), 0);
	reopen(4 * LIMIT);
	assert_true(size_of(TABLE_FLOWS) < connections);
	for (uint32_t i = 0; i < connections; i++) {
		WAIT_FOR(e->runtime->flows_used <
		                 (int32_t)__atomic_load_n(&e->runtime->flows_limit, __ATOMIC_RELAXED) &&
		         (i % 1024 || i + 2048 < size_for_programs(TABLE_FLOWS)));
		client_at_sends(i, SYN);
		task_sends_to(i, SYN | ACK);
		client_at_sends(i, ACK);
		if (i % 8 == 0)
			task_sends_to(i / 2, ACK);
	}
	for (uint32_t i = 0; i < connections; i++)
		task_sends_to(i, ACK);
	assert_int_equal(e->runtime->flows_used, connections);
	forget_flows();
	reopen(LIMIT);
}

static void a_full_table_of_endpoints_grows(void **)
{
	struct abi_endpoint_key k = { .vni = VNI };
	struct abi_endpoint ep;
	struct ip_addr own = ip_of("10.0.1.11");
	uint32_t size = e->endpoints.growing.size, now = ABI_REF_NOW, id;

	k.ip = ebpf_addr(&own);
	assert_int_equal(bpf_map_lookup_elem(e->endpoints.fd, &k, &ep), 0);
	ep.flags |= ENDPOINT_VIP_FLOWS; /* as a program sets it */
	assert_int_equal(bpf_map_update_elem(e->endpoints.fd, &k, &ep, BPF_EXIST), 0);
	for (uint32_t i = 0; i < size; i++) {
		CLEAN_FREE char *ip = xasprintf("10.9.%u.%u", i >> 8, i & 255);
		set_endpoint(VNI, ip, N2);
	}
	assert_true(e->endpoints.growing.size > size);
	assert_int_equal(bpf_map_lookup_elem(e->endpoints.growing.ref_fd, &now, &id), 0);
	CLEAN_CLOSE int used = bpf_map_get_fd_by_id(id);
	HSET_FOREACH(&e->endpoints.entries, struct table_entry, en)
		assert_int_equal(bpf_map_lookup_elem(used, table_key(&e->endpoints, en), &ep), 0);
	assert_int_equal(bpf_map_lookup_elem(used, &k, &ep), 0);
	assert_true(ep.flags & ENDPOINT_VIP_FLOWS);
}

/* 0: the programs do not see the endpoint. Else one more than its backend. */
static uint32_t seen_backend(const char *ip)
{
	struct ip_addr a = ip_of(ip);
	struct abi_endpoint_key k = { .vni = VNI, .ip = ebpf_addr(&a) };
	struct abi_endpoint ep;

	return bpf_map_lookup_elem(e->endpoints.fd, &k, &ep) ? 0 : 1 + ep.backend;
}

static void queue_endpoint(const char *ip)
{
	struct ebpf_endpoint ep = { .vni = VNI, .ip = ip_of(ip), .node = ip_of(N2) };

	OK(ebpf_queue_endpoint(e, &ep, &err));
}

static void queued_endpoints_are_written_before_a_packet_can_need_them(void **)
{
	struct ip_addr vip = ip_of("10.0.1.99"), gone = ip_of("10.8.0.9");
	uint32_t size = e->endpoints.growing.size;

	queue_endpoint("10.8.0.1");
	set_backend(900, VNI, "10.8.0.1", N2, DP_SERVING);
	assert_int_equal(seen_backend("10.8.0.1"), 0);
	OK(ebpf_set_vip(e, &vip, 900, &err));
	assert_true(seen_backend("10.8.0.1") > 1);
	queue_endpoint("10.8.0.2");
	set_backend(900, VNI, "10.8.0.2", N2, DP_SERVING);
	assert_true(seen_backend("10.8.0.2") > 1);
	queue_endpoint("10.8.0.3");
	set_port(8090, 900, false);
	assert_int_equal(seen_backend("10.8.0.3"), 1);
	queue_endpoint("10.8.0.9");
	ebpf_del_endpoint(e, VNI, &gone);
	for (uint32_t i = 0; i < size; i++) {
		CLEAN_FREE char *ip = xasprintf("10.%u.%u.%u", 16 + (i >> 16), i >> 8 & 255, i & 255);
		queue_endpoint(ip);
	}
	OK(ebpf_flush_endpoints(e, &err));
	assert_int_equal(seen_backend("10.8.0.9"), 0);
	uint64_t used;
	assert_int_equal(growing_used(&e->endpoints.growing, &used), 0);
	assert_int_equal(used, e->endpoints.entries.count);
	assert_true(used > size);
}

static void a_full_array_of_services_grows(void **)
{
	uint32_t size = e->services_map.size;

	assert_true(size < e->n_services);
	for (uint32_t i = 0; i < size; i++)
		set_backend(1000 + i, INGRESS_VNI, "10.0.0.11", NULL, DP_SERVING);
	assert_true(e->services_map.size > size);
	send_from(2000000);
	set_port(8081, 1000 + size - 1, false);
	send_from(2000001);
	reopen(LIMIT);
	send_from(2000002);
}

static void a_segment_made_ahead_is_used_and_adopted(void **)
{
	uint32_t ahead, id, at = 12;

	while (e->slots.n < at)
		assert_int_equal(segments_grow(&e->slots), 0);
	at = e->slots.n;
	WAIT_FOR(!bpf_map_lookup_elem(e->slots.fd, &at, &ahead));
	assert_int_equal(segments_grow(&e->slots), 0);
	reopen(LIMIT);
	assert_int_equal(bpf_map_lookup_elem(e->slots.fd, &at, &id), 0);
	assert_int_equal(id, ahead);
	assert_int_equal(e->slots.n, at + 2);
	send_from(2000003);
}

static bool is_ready(enum abi_table t)
{
	return size_for_programs(t) >= 4096;
}

/* Replaces the node by one without any state. */
static void begin_anew(void)
{
	ebpf_remove(e->pin_dir);
	reopen(LIMIT);
}

static void optional_tables_are_tiny_until_their_feature_is_set(void **)
{
	static const enum abi_table optional[] = { TABLE_AFFINITY, TABLE_ADMITTED, TABLE_TALKS, TABLE_UDP_FLOWS,
		                                   TABLE_UDP_CHOICES };
	struct ebpf_service s = { .key = 1 };
	struct ebpf_port p = { .proto = TCP, .published = 80, .target = 80, .service = 1 };

	begin_anew();
	OK(ebpf_set_service(e, &s, &err));
	OK(ebpf_set_port(e, &p, &err));
	ebpf_set_firewall(e, false, false, 0);
	reopen(LIMIT);
	for (size_t i = 0; i < ARRAY_SIZE(optional); i++)
		assert_false(is_ready(optional[i]));
	s.affinity_s = 10;
	p.proto = UDP;
	OK(ebpf_set_service(e, &s, &err));
	OK(ebpf_set_port(e, &p, &err));
	OK(ebpf_set_policy(e, &(struct ebpf_policy){ .own = 1, .from = true }, &err));
	ebpf_set_firewall(e, false, true, 1);
	reopen(LIMIT);
	for (size_t i = 0; i < ARRAY_SIZE(optional); i++)
		assert_true(is_ready(optional[i]));
}

static void senders_and_closed_networks_prepare_talks(void **)
{
	struct ebpf_endpoint ep = { .vni = VNI, .ip = ip_of("10.0.1.11"), .local = true, .closed = true };

	begin_anew();
	OK(ebpf_set_sender(e, &ep.ip, 53, 53, &err));
	assert_true(is_ready(TABLE_TALKS));
	begin_anew();
	OK(ebpf_set_endpoint(e, &ep, &err));
	assert_true(is_ready(TABLE_TALKS));
}

static void a_tiny_table_that_was_written_grows_unprepared(void **)
{
	CLEAN_FREE uint64_t *counts = xcalloc((size_t)libbpf_num_possible_cpus(), sizeof(*counts));
	uint32_t t = TABLE_ADMITTED;

	assert_false(is_ready(t));
	counts[0] = 1;
	assert_int_equal(bpf_map_update_elem(e->inserted_fd, &t, counts, BPF_ANY), 0);
	reopen(LIMIT);
	WAIT_FOR(is_ready(t));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tables_are_small_after_a_hand_over),
		cmocka_unit_test(a_copy_that_was_cut_short_is_finished),
		cmocka_unit_test(a_flood_of_syns_ends_at_the_limit_of_its_table),
		cmocka_unit_test(no_flow_is_lost_while_the_table_grows),
		cmocka_unit_test(a_hand_over_keeps_the_overflow),
		cmocka_unit_test(a_flood_evicts_nothing_of_another_service),
		cmocka_unit_test(memory_returns_after_a_flood),
		cmocka_unit_test(another_limit_copies_nothing),
		cmocka_unit_test(no_connection_is_lost_while_its_table_grows),
		cmocka_unit_test(a_full_table_of_endpoints_grows),
		cmocka_unit_test(queued_endpoints_are_written_before_a_packet_can_need_them),
		cmocka_unit_test(a_full_array_of_services_grows),
		cmocka_unit_test(a_segment_made_ahead_is_used_and_adopted),
		cmocka_unit_test(optional_tables_are_tiny_until_their_feature_is_set),
		cmocka_unit_test(senders_and_closed_networks_prepare_talks),
		cmocka_unit_test(a_tiny_table_that_was_written_grows_unprepared),
	};

	if (geteuid() != 0) {
		puts("1..1\nok 1 growth # SKIP needs root");
		return 0;
	}
	return cmocka_run_group_tests_name("growth", tests, setup, teardown);
}
