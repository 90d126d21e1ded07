/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the entries of open connections stay, whatever else comes. Connections differ by their client's port. */
#pragma once

#include "base/os/clock.h"
#include "dataplane/drivers/ebpf/tables/ended.h"
#include "tests/bpf/programs/traffic.h"

#define QUIET 2000 /* the first port of connections that stay open */
#define SHORT 10000
#define OTHERS 5000 /* five times the size of a table */

static void client_sends(int port, uint8_t proto, uint8_t flags, uint32_t ack)
{
	struct row r = {
		"to the task", PROG_UPLINK, UP0, { C(8081), .proto = proto, .tcp = flags, .ack = ack }, TC_ACT_REDIRECT
	};

	r.in.sport = (uint16_t)port;
	run_row(&r);
}

static void task_sends(int port, uint8_t proto, uint8_t flags)
{
	run_row(&(struct row){ "to the client",
	                       PROG_TASK,
	                       H1,
	                       { T1_TO(CLIENT, 80, (uint16_t)port), .proto = proto, .tcp = flags },
	                       TC_ACT_REDIRECT,
	                       .out = { N1_TO_CLIENT(8081, (uint16_t)port), .proto = proto, .ttl = 63 } });
}

static void shake_hands(int port, uint32_t ack)
{
	client_sends(port, TCP, SYN, 0);
	task_sends(port, TCP, SYN | ACK);
	client_sends(port, TCP, ACK, ack);
}

static void forget_flows(void)
{
	struct ip_addr task = ip_of("10.0.0.11");

	ebpf_flow_purge(e, &task);
}

static void quiet_flows_outlive_others(void **)
{
	forget_flows();
	shake_hands(QUIET, 1);
	client_sends(QUIET, UDP, 0, 0);
	for (int port = SHORT; port < SHORT + OTHERS; port++) {
		shake_hands(port, 1);
		task_sends(port, TCP, FIN | ACK);
		client_sends(port, TCP, FIN | ACK, 1);
		task_sends(port, TCP, ACK);
	}
	task_sends(QUIET, UDP, 0);
	/* A client with a forged address does not know the task's sequence number. */
	for (int port = SHORT + OTHERS; port < SHORT + 2 * OTHERS; port++) {
		shake_hands(port, 1u << 20);
		client_sends(port, UDP, 0, 0);
	}
	assert_int_equal(table_stats("flows").used, 1);
	task_sends(QUIET, TCP, ACK);
	forget_flows();
}

static bool first_has_socket(void *known, const struct ip_addr *, struct sd_socks *out)
{
	vec_push(out, ((struct sd_sock){ .port = 80, .peer_port = QUIET, .peer = ip_of(CLIENT) }));
	return *(bool *)known;
}

/* Another service, whose task is 10.0.1.11. */
#define OTHER_SERVICE 41
#define OTHER_PORT 8091

static void begin_other_service(void)
{
	set_backend(OTHER_SERVICE, VNI, "10.0.1.11", NULL, DP_SERVING);
	set_port(OTHER_PORT, OTHER_SERVICE, false);
}

static void end_other_service(void)
{
	struct ip_addr task = ip_of("10.0.1.11");

	ebpf_flow_purge(e, &task);
	ebpf_del_port(e, TCP, OTHER_PORT);
	ebpf_del_port(e, UDP, OTHER_PORT);
	ebpf_del_service(e, OTHER_SERVICE);
}

static void other_client_sends(uint16_t port, uint8_t proto, uint8_t flags)
{
	run_row(&(struct row){ "to the other task",
	                       PROG_UPLINK,
	                       UP0,
	                       { CLIENT_TO_N1(port, OTHER_PORT), .proto = proto, .tcp = flags, .ack = 1 },
	                       TC_ACT_REDIRECT });
}

static void other_task_sends(uint16_t port, uint8_t proto, uint8_t flags)
{
	run_row(&(struct row){ "from the other task",
	                       PROG_TASK,
	                       H0,
	                       { O1_TO(CLIENT, 80, port), .proto = proto, .tcp = flags },
	                       TC_ACT_REDIRECT,
	                       .out = { N1_TO_CLIENT(OTHER_PORT, port), .proto = proto, .ttl = 63 } });
}

static void open_other(uint16_t port)
{
	other_client_sends(port, TCP, SYN);
	other_task_sends(port, TCP, SYN | ACK);
	other_client_sends(port, TCP, ACK);
}

static void a_full_table_keeps_a_reserve(void **)
{
	static const struct row refused = {
		"beyond the reserve", PROG_UPLINK, UP0, { C(OTHER_PORT), .proto = TCP, .tcp = SYN }, DROPS(FLOW_FULL)
	};
	struct ip_addr task = ip_of("10.0.0.11");
	struct dp_fills fills = { 0 };

	begin_other_service();
	client_sends(QUIET - 1, TCP, SYN, 0);
	task_sends(QUIET - 1, TCP, SYN | ACK);
	for (int port = QUIET; !ebpf_flows_full(e); port++)
		shake_hands(port, 1);
	for (uint16_t port = SHORT; port < SHORT + flows_limit(e) / ABI_RESERVE_PART; port++)
		open_other(port);
	run_row(&refused);

	/* A handshake that had begun ends in the table, too. */
	client_sends(QUIET - 1, TCP, ACK, 1);
	assert_int_equal(table_stats("flows").used, flows_limit(e) + flows_limit(e) / ABI_RESERVE_PART + 1);
	task_sends(QUIET - 1, TCP, ACK);

	ebpf_fills(e, clock_mono_ns() + 3600 * NS_PER_SEC, &fills);
	assert_true(dp_is_nearly_full(&fills.v[fills.n - 1]));
	assert_memory_equal(&fills.v[fills.n - 1].busiest, &task, sizeof(task));
	end_other_service();
	forget_flows();
	assert_int_equal(e->runtime->flows_used, 0);
}

static void closed_connections_take_nothing_of_a_reserve(void **)
{
	begin_other_service();
	const struct abi_use *use = &e->services[lb_service_index(e, OTHER_SERVICE)].use;

	for (int port = QUIET; !ebpf_flows_full(e); port++)
		shake_hands(port, 1);
	for (uint16_t port = SHORT; port < SHORT + OTHERS; port++) {
		open_other(port);
		other_task_sends(port, TCP, FIN | ACK);
		other_client_sends(port, TCP, FIN | ACK);
		other_task_sends(port, TCP, ACK);
	}
	assert_int_equal(use->flows, 0);

	/* This port still has its closed entry. */
	open_other(SHORT + OTHERS - 1);
	assert_int_equal(use->flows, 1);
	(void)table_stats("flows");
	assert_int_equal(use->flows, 1);
	other_client_sends(SHORT + OTHERS - 1, TCP, RST);
	assert_int_equal(use->flows, 0);
	end_other_service();
	forget_flows();
}

static void a_connection_outlives_its_evicted_handshake(void **)
{
	client_sends(QUIET, TCP, SYN, 0);
	task_sends(QUIET, TCP, SYN | ACK);
	flood(8081);
	client_sends(QUIET, TCP, ACK, 1);
	flood(8081);
	task_sends(QUIET, TCP, ACK);
	assert_int_equal(table_stats("flows").used, 1);
	forget_flows();
}

/* The task resets them, or ignores them as it does those with a wrong checksum. */
static void forged_acknowledgements_fill_no_table(void **)
{
	for (int port = SHORT; port < SHORT + OTHERS; port++) {
		client_sends(port, TCP, ACK, 1);
		if (port < SHORT + OTHERS / 2)
			task_sends(port, TCP, RST);
	}
	assert_in_range(e->runtime->flows_used, 1, e->config.closed_max + flows_limit(e) / ABI_RESERVE_PART);
	forget_flows();
}

static void wrong_counts_are_corrected(void **)
{
	struct abi_use *use = &e->services[lb_service_index(e, 21)].use;

	shake_hands(QUIET, 1);
	e->runtime->flows_used += 5000;
	use->flows -= 7;
	use->unanswered += 3;
	(void)table_stats("flows");
	assert_int_equal(e->runtime->flows_used, 1);
	assert_int_equal(use->flows, 1);
	assert_int_equal(use->unanswered, 0);
	forget_flows();
}

static void a_full_table_refuses(void **)
{
	static const struct row refused = {
		"one more", PROG_UPLINK, UP0, { C(8081), .proto = TCP, .tcp = SYN }, DROPS(FLOW_FULL)
	};
	int64_t now = clock_mono_ns();
	int end = QUIET;

	for (; !ebpf_flows_full(e) && end < QUIET + OTHERS; end++)
		shake_hands(end, 1);
	assert_in_range(end - QUIET, e->flows_max, flows_limit(e) + 1);
	run_row(&refused);
	for (int port = QUIET; port < end; port++)
		task_sends(port, TCP, ACK);
	ebpf_delete_ended(e, now, first_has_socket, &(bool){ true });
	ebpf_delete_ended(e, now + 600 * NS_PER_SEC, first_has_socket, &(bool){ false });
	assert_true(table_stats("flows").used >= e->flows_max);
	ebpf_delete_ended(e, now + 1200 * NS_PER_SEC, first_has_socket, &(bool){ true });
	assert_int_equal(table_stats("flows").used, 1);
	task_sends(QUIET, TCP, ACK);
	shake_hands(SHORT, 1);
	assert_false(ebpf_flows_full(e));
	forget_flows();
}

/* The task may forward without sockets, so only its FIN tells that it is done. */
static void a_full_table_gives_up_all_half_closed_connections(void **)
{
	for (int port = QUIET; !ebpf_flows_full(e) && port < QUIET + OTHERS; port++) {
		shake_hands(port, 1);
		task_sends(port, TCP, FIN | ACK);
	}

	e->ended_at = 0;
	ebpf_delete_ended(e, clock_mono_ns() + 10 * NS_PER_SEC, first_has_socket, &(bool){ false });
	assert_int_equal(table_stats("flows").used, 1);
	forget_flows();
}

static void choices_outlive_others(void **)
{
	enum dp_backend_state states[CROWD];
	int owner[100];

	begin_crowd(states, 1);
	states[1] = states[2] = DP_SERVING;
	set_crowd(states);
	for (int f = 0; f < 100; f++) {
		owner[f] = goes_to(QUIET + f, SYN);
		goes_to(QUIET + f, ACK);
	}
	for (int port = SHORT; port < SHORT + OTHERS; port++) {
		int task = goes_to(port, SYN);
		goes_to(port, ACK);
		goes_to(port, FIN | ACK);
		assert_int_equal(goes_to(port, ACK), task);
		packet_goes_to(UDP, port, 0);
	}
	for (int f = 0; f < 100; f++)
		assert_int_equal(goes_to(QUIET + f, ACK), owner[f]);
	ebpf_del_service(e, 77);
}

static void task_calls(int port, uint8_t proto, uint8_t flags)
{
	run_row(&(struct row){
		"to the service",
		PROG_TASK,
		H0,
		{ O1_TO("10.0.1.2", (uint16_t)port, 200), .dmac = HOST_MAC, .proto = proto, .tcp = flags },
		TC_ACT_REDIRECT });
}

static void flows_to_a_service_outlive_others(void **)
{
	static const struct row back = {
		"back",          PROG_VXLAN, VX,         { O2_TO_O1(200, QUIET), .proto = TCP, .tcp = ACK },
		TC_ACT_REDIRECT, .vni = VNI, .from = N2, .out = { .dmac = O1_MAC, VIP_TO_O1(200, QUIET), .proto = TCP }
	};

	task_calls(QUIET, TCP, SYN);
	task_calls(QUIET, TCP, ACK);
	for (int port = SHORT; port < SHORT + OTHERS; port++) {
		task_calls(port, UDP, 0);
		task_calls(port, TCP, SYN);
		if (port % 2)
			continue;
		task_calls(port, TCP, ACK);
		task_calls(port, TCP, FIN | ACK);
		task_calls(port, TCP, ACK);
	}
	run_row(&back);
}
