/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Encrypted networks and pairs of nodes: what may be sent and taken, and by which device. up0 stands for the WireGuard device. */
#pragma once

#include "tests/bpf/programs/node.h"

#define DROPS_AS(reason) TC_ACT_SHOT, 1 + DROP_##reason
#define SAFE (4100 | ABI_VNI_ENCRYPTED)
#define SAFE_INGRESS (INGRESS_VNI | ABI_VNI_ENCRYPTED)
#define S1_MAC "02:42:0a:00:03:0b"
#define S2_MAC "02:42:0a:00:03:0c"

static const struct pk to_n2 = {
	.smac = S1_MAC, .dmac = S2_MAC, .src = "10.0.3.11", .dst = "10.0.3.12", .sport = 1, .dport = 2, .proto = TCP
};
static const struct pk to_us = {
	.smac = S2_MAC, .dmac = S1_MAC, .src = "10.0.3.12", .dst = "10.0.3.11", .sport = 2, .dport = 1, .proto = TCP
};
/* A client's packet that N2 took in, for the task at 10.0.0.11. */
static const struct pk taken_in = { VIA_N2(CLIENT, 6086, 8086), .proto = TCP, .tcp = SYN };

static void expect_frame(const char *what, enum ebpf_prog p, enum dev dev, uint8_t *f, size_t n, uint32_t vni,
                         int verdict, int drop)
{
	alignas(8) uint8_t out_mem[2 + 512];
	uint8_t *out = out_mem + 2;
	struct row r = { what, p, dev };
	size_t out_len;
	int dropped;

	print_message("  %s\n", what);
	if (p == PROG_UPLINK || p == PROG_WIREGUARD)
		n = vni ? wrap(f, n, N2, N1, vni, up0_mac) : n;
	if (p == PROG_VXLAN) {
		r.vni = vni;
		r.from = N2;
	}
	assert_int_equal(test_run_prog(&r, p, f, n, out, &out_len, &dropped), verdict);
	assert_int_equal(dropped, drop);
	if (verdict != TC_ACT_REDIRECT || out_len < n + OUTER || p == PROG_WIREGUARD)
		return;
	assert_int_equal(ntohl(*(uint32_t *)(out + 46)) >> 8, vni);
	unwrap(out, &out_len, N1, N2);
}

static void expect(const char *what, enum ebpf_prog p, enum dev dev, const struct pk *in, uint32_t vni, int verdict,
                   int drop)
{
	alignas(8) uint8_t mem[2 + 256];

	expect_frame(what, p, dev, mem + 2, build(in, mem + 2), vni, verdict, drop);
}

/* A packet of a published port that has to leave encrypted. */
static void expect_sent(const char *what, enum ebpf_prog p, enum dev dev, const struct pk *in)
{
	alignas(8) uint8_t mem[2 + 256], out[2 + 512];
	struct row r = { what, p, dev };
	size_t n = build(in, mem + 2), out_len;

	print_message("  %s\n", what);
	assert_int_equal(test_run_prog(&r, p, mem + 2, n, out + 2, &out_len, NULL), TC_ACT_REDIRECT);
	assert_int_equal(out_len, n + OUTER);
	assert_int_equal(ntohl(*(uint32_t *)(out + 2 + 46)) >> 8, SAFE_INGRESS);
}

/* A task's ICMP error about a client's packet. */
static void expect_error(const char *what, enum ebpf_prog p, enum dev dev, const struct pk *error,
                         const struct pk *about, int verdict, int drop)
{
	alignas(8) uint8_t mem[2 + 256];

	expect_frame(what, p, dev, mem + 2, build_error(error, about, mem + 2), INGRESS_VNI, verdict, drop);
}

/* ---- answers to a client of this node ---- */

#define ANSWER_OF(port) .smac = T2_MAC, .dmac = REPLY_MAC, .src = N1, .dst = CLIENT, .sport = port, .dport = 5000

/* What a task at N2 answers, by each way in. Port 8087 is of an encrypted service, 8082 is not. */
static void answers_of_tasks(void)
{
	static const struct pk tcp = { ANSWER_OF(8087), .proto = TCP, .tcp = SYN | ACK },
			       udp = { ANSWER_OF(8087), .proto = UDP },
			       first = { ANSWER_OF(8087), .proto = UDP, .frag = 0x2000 },
			       bare = { ANSWER_OF(8082), .proto = TCP, .tcp = SYN | ACK },
			       refusal = { ANSWER_OF(0), .proto = ICMP, .icmp = 3 }, about = { C(8087), .proto = UDP },
			       about_bare = { C(8082), .proto = UDP };

	FOR_EACH_WAY
	{
		enum ebpf_prog clear = own_tunnel ? PROG_UPLINK : PROG_VXLAN;
		enum dev dev = own_tunnel ? UP0 : VX;
		expect("an answer", PROG_WIREGUARD, UP0, &tcp, SAFE_INGRESS, TC_ACT_REDIRECT, 0);
		expect("an answer in clear", clear, dev, &tcp, INGRESS_VNI, DROPS_AS(CLEAR));
		expect("a datagram in clear", clear, dev, &udp, INGRESS_VNI, DROPS_AS(CLEAR));
		expect("its first fragment", PROG_VXLAN, VX, &first, INGRESS_VNI, DROPS_AS(CLEAR));
		expect_error("a refusal in clear", clear, dev, &refusal, &about, DROPS_AS(CLEAR));
		expect("an answer that may be in clear", clear, dev, &bare, INGRESS_VNI, TC_ACT_REDIRECT, 0);
		expect_error("a refusal that may be", clear, dev, &refusal, &about_bare, TC_ACT_REDIRECT, 0);
	}
}

/* Later fragments take the way of the first one, and none in clear follows one that was encrypted. */
static void secret_fragments(void)
{
	struct pk in = taken_in, out = { C(8087), .proto = UDP };

	forget_fragments();
	in.proto = UDP;
	in.frag = out.frag = 0x2000;
	expect("a first fragment comes", PROG_WIREGUARD, UP0, &in, SAFE_INGRESS, TC_ACT_REDIRECT, 0);
	expect_sent("one goes", PROG_UPLINK, UP0, &out);
	in.frag = out.frag = 0x10;
	expect("the next in clear", PROG_VXLAN, VX, &in, INGRESS_VNI, DROPS_AS(FRAGMENT));
	expect("the next comes", PROG_WIREGUARD, UP0, &in, SAFE_INGRESS, TC_ACT_REDIRECT, 0);
	expect_sent("the next goes", PROG_UPLINK, UP0, &out);
}

static void encrypted_network(void)
{
	struct ebpf_backend here = { .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING },
			    there = { .ip = ip_of("10.0.0.12"), .node = ip_of(N2), .state = DP_SERVING };
	struct ebpf_service s = { .key = 26, .vni = INGRESS_VNI, .backends = &here, .n = 1, .encrypted = true };
	struct pk dialled = { C(8087), .proto = TCP, .tcp = SYN };
	struct pk answer = { T1_TO(CLIENT, 80, 6086), .proto = TCP, .tcp = SYN | ACK };

	set_how(BY_DEVICE); /* this is of no account to encrypted networks */
	struct ebpf_network n = { .vni = SAFE,
		                  .subnet = ip_of("10.0.3.0"),
		                  .prefix = 24,
		                  .gateway = ip_of("10.0.3.1"),
		                  .net6 = ip_of(SAFE6) };
	OK(ebpf_set_network(e, &n, &err));
	attach(H2, SAFE, "10.0.3.11", 8, false);
	set_endpoint(SAFE, "10.0.3.11", NULL);
	set_endpoint(SAFE, "10.0.3.12", N2);
	OK(ebpf_set_service(e, &s, &err));
	s.key = 27;
	s.backends = &there;
	OK(ebpf_set_service(e, &s, &err));
	set_port(8086, 26, false);
	set_port(8087, 27, false);

	expect("no device to encrypt by", PROG_TASK, H2, &to_n2, 0, DROPS_AS(CLEAR));
	expect("nor for a published port", PROG_UPLINK, UP0, &dialled, 0, DROPS_AS(CLEAR));
	ebpf_set_wireguard(e, devs[UP0]);
	expect("by the device", PROG_TASK, H2, &to_n2, SAFE, TC_ACT_REDIRECT, 0);
	expect("from the device", PROG_WIREGUARD, UP0, &to_us, SAFE, TC_ACT_REDIRECT, 0);
	expect("in clear", PROG_UPLINK, UP0, &to_us, SAFE, TC_ACT_UNSPEC, 0);
	expect("in clear, by the VXLAN device", PROG_VXLAN, VX, &to_us, SAFE, DROPS_AS(CLEAR));
	ebpf_via_device(e, false);
	expect("in clear, opened at the uplink", PROG_UPLINK, UP0, &to_us, SAFE, DROPS_AS(CLEAR));
	expect("a published port in clear", PROG_UPLINK, UP0, &taken_in, INGRESS_VNI, DROPS_AS(CLEAR));
	expect("that claims to be encrypted", PROG_UPLINK, UP0, &taken_in, SAFE_INGRESS, DROPS_AS(CLEAR));
	expect("a published port", PROG_WIREGUARD, UP0, &taken_in, SAFE_INGRESS, TC_ACT_REDIRECT, 0);
	expect_sent("its answer", PROG_TASK, H1, &answer);
	expect_sent("a client of this node", PROG_UPLINK, UP0, &dialled);
	secret_fragments();
	expect("something else from the device", PROG_WIREGUARD, UP0, &to_us, 0, DROPS_AS(MALFORMED));
	answers_of_tasks();
	ebpf_via_device(e, false);
	struct ebpf_endpoint ours_is = { .vni = SAFE, .ip = ip_of("10.0.3.11"), .local = true, .who = 70 };
	struct ebpf_policy nobody = { .own = 70, .from = true, .to = true };
	struct pk call = to_us, calls = to_n2;
	call.tcp = calls.tcp = SYN;
	OK(ebpf_set_endpoint(e, &ours_is, &err));
	expect("who may call is asked", PROG_WIREGUARD, UP0, &call, SAFE, TC_ACT_REDIRECT, 0);
	OK(ebpf_set_policy(e, &nobody, &err));
	expect("nobody may", PROG_WIREGUARD, UP0, &call, SAFE, DROPS_AS(ALLOW_FROM));
	expect("nor be called", PROG_TASK, H2, &calls, SAFE, DROPS_AS(ALLOW_TO));
	ebpf_del_policy(e, 70);
	ebpf_set_wireguard(e, 0);
	ebpf_detach_task(e, devs[H2]);
	struct ip_addr ours[] = { ip_of("10.0.3.11"), ip_of("10.0.3.12") };
	for (size_t i = 0; i < ARRAY_SIZE(ours); i++)
		ebpf_del_endpoint(e, SAFE, &ours[i]);
	ebpf_del_network(e, SAFE);
	set_how(BY_XDP); /* as other tests leave it */
}

/* ---- pairs of nodes ---- */

static void set_way_to_n2(bool send_encrypted, bool refuse_clear)
{
	const struct ip_addr n2 = ip_of(N2);
	const struct ebpf_route route = { .ifindex = devs[UP0],
		                          .next_hop = n2,
		                          .mtu = 1500,
		                          .send_encrypted = send_encrypted,
		                          .refuse_clear = refuse_clear };

	OK(ebpf_set_node(e, &n2, &route, &err));
	ebpf_check_encryption(e);
	assert_int_equal(e->runtime->encrypts, send_encrypted);
}

/* Without a WireGuard device, a packet that is not dropped has left in clear. */
static void encrypted_pair(void)
{
	static const struct pk dialled = { C(8082), .proto = TCP, .tcp = SYN },
			       answer = { ANSWER_OF(8082), .proto = TCP, .tcp = SYN | ACK };

	FOR_EACH_WAY
	{
		enum ebpf_prog clear = own_tunnel ? PROG_UPLINK : PROG_VXLAN;
		enum dev dev = own_tunnel ? UP0 : VX;

		set_way_to_n2(true, false);
		expect("a client's packet does not go in clear", PROG_UPLINK, UP0, &dialled, 0, DROPS_AS(CLEAR));
		expect("an answer in clear, while the pair switches", clear, dev, &answer, INGRESS_VNI, TC_ACT_REDIRECT,
		       0);
		set_way_to_n2(true, true);
		expect("an answer in clear", clear, dev, &answer, INGRESS_VNI, DROPS_AS(CLEAR));
		expect("an encrypted answer", PROG_WIREGUARD, UP0, &answer, INGRESS_VNI, TC_ACT_REDIRECT, 0);
		expect("mesh.egress in clear", PROG_VXLAN, VX, &answer, ABI_EGRESS_VNI, DROPS_AS(CLEAR));
		set_way_to_n2(false, false);
		expect("an answer in clear again", clear, dev, &answer, INGRESS_VNI, TC_ACT_REDIRECT, 0);
	}
}

/* Returns the verdict of a program at an egress, for a packet to N2 with this mark. */
static int verdict_at_egress(enum ebpf_prog p, uint32_t mark)
{
	static const struct pk datagram = {
		.smac = S1_MAC, .dmac = S2_MAC, .src = N1, .dst = N2, .sport = 1, .dport = 2, .proto = UDP
	};
	alignas(8) uint8_t mem[2 + 256], out[2 + 512];
	const struct row r = { .dev = UP0, .vni = mark, .from = N2 };
	size_t out_len;

	if (p == PROG_TO_VXLAN)
		return test_run_prog(&r, p, mem + 2, build(&datagram, mem + 2), out + 2, &out_len, NULL);
	return (int)run_tc(&r, p, mem + 2, build(&datagram, mem + 2), out + 2, &out_len);
}

static void guards_of_devices(void)
{
	assert_int_equal(verdict_at_egress(PROG_TO_VXLAN, ABI_EGRESS_VNI), TC_ACT_UNSPEC);
	set_way_to_n2(true, false);
	assert_int_equal(verdict_at_egress(PROG_TO_VXLAN, ABI_EGRESS_VNI), TC_ACT_SHOT);
	ebpf_set_wireguard(e, devs[UP0]);
	assert_int_equal(verdict_at_egress(PROG_TO_VXLAN, ABI_EGRESS_VNI), TC_ACT_REDIRECT);
	assert_int_equal(verdict_at_egress(PROG_TO_VXLAN, ABI_PROBE_VNI), TC_ACT_UNSPEC);

	assert_int_equal(verdict_at_egress(PROG_TO_WIREGUARD, 0), TC_ACT_SHOT);
	assert_int_equal(verdict_at_egress(PROG_TO_WIREGUARD, ABI_MARK_ENCRYPT), TC_ACT_OK);
	assert_int_equal(verdict_at_egress(PROG_TO_WIREGUARD, ABI_MARK_IF_ENCRYPTED), TC_ACT_REDIRECT);
	set_way_to_n2(false, false);
	assert_int_equal(verdict_at_egress(PROG_TO_WIREGUARD, ABI_MARK_IF_ENCRYPTED), TC_ACT_SHOT);
	ebpf_set_wireguard(e, 0);
}

static void encrypted(void **)
{
	encrypted_network();
	encrypted_pair();
	guards_of_devices();
	print_message(" IPv6\n");
	over6 = true;
	encrypted_network();
	encrypted_pair();
	over6 = false;
}
