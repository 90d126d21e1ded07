/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Two ends on the ingress network, 10.0.0.11 here and 10.0.0.12 at N2, as proxies and as tasks behind them. */
#pragma once

#include "tests/bpf/programs/encrypted.h"

enum end { PUBLISHED, PUBLISHED_SECRET, PROXY, ROUTED, ROUTED_SECRET };

static void set_end(const char *ip, const char *node, enum end is)
{
	struct ebpf_endpoint ep = { .vni = INGRESS_VNI,
		                    .ip = ip_of(ip),
		                    .node = ip_of(node),
		                    .local = streq(node, N1),
		                    .proxy = is == PROXY,
		                    .proxy_only = is == ROUTED || is == ROUTED_SECRET,
		                    .encrypted = is == PUBLISHED_SECRET || is == ROUTED_SECRET };
	OK(ebpf_set_endpoint(e, &ep, &err));
}

static void set_ends(enum end here, enum end there)
{
	set_end("10.0.0.11", N1, here);
	set_end("10.0.0.12", N2, there);
}

static const struct pk to_end = { T1_TO("10.0.0.12", 1, 2), .dmac = T2_MAC, .proto = TCP, .tcp = SYN };
static const struct pk from_end = {
	.smac = T2_MAC, .dmac = T1_MAC, .src = "10.0.0.12", .dst = "10.0.0.11", .sport = 2, .dport = 1, .proto = TCP
};

static void ends_meet(enum end here, enum end there)
{
	set_ends(here, there);
	expect("out, in clear", PROG_TASK, H1, &to_end, INGRESS_VNI, TC_ACT_REDIRECT, 0);
	expect("in, in clear", PROG_VXLAN, VX, &from_end, INGRESS_VNI, TC_ACT_REDIRECT, 0);
}

static void ends_are_apart(enum end here, enum end there)
{
	set_ends(here, there);
	expect("not out", PROG_TASK, H1, &to_end, 0, DROPS_AS(ISOLATED));
	expect("not in", PROG_VXLAN, VX, &from_end, INGRESS_VNI, DROPS_AS(ISOLATED));
	expect("not in at the uplink", PROG_UPLINK, UP0, &from_end, INGRESS_VNI, DROPS_AS(ISOLATED));
}

static void ends_are_secret(enum end here, enum end there)
{
	set_ends(here, there);
	expect("not without the device", PROG_TASK, H1, &to_end, 0, DROPS_AS(CLEAR));
	ebpf_set_wireguard(e, devs[UP0]);
	expect_sent("out, encrypted", PROG_TASK, H1, &to_end);
	expect("in, encrypted", PROG_WIREGUARD, UP0, &from_end, SAFE_INGRESS, TC_ACT_REDIRECT, 0);
	expect("not in clear", PROG_VXLAN, VX, &from_end, INGRESS_VNI, DROPS_AS(CLEAR));
	ebpf_set_wireguard(e, 0);
}

static void proxies_and_tasks(void)
{
	ends_meet(PROXY, ROUTED);
	ends_meet(ROUTED, PROXY);
	ends_meet(PROXY, PUBLISHED);
	ends_meet(PUBLISHED, PUBLISHED);
	ends_are_apart(ROUTED, ROUTED);
	ends_are_apart(ROUTED, PUBLISHED);
	ends_are_apart(PUBLISHED, ROUTED);
	ends_are_secret(PROXY, ROUTED_SECRET);
	ends_are_secret(ROUTED_SECRET, PROXY);
	ends_are_secret(PROXY, PUBLISHED_SECRET);
	ends_are_secret(PUBLISHED_SECRET, PUBLISHED_SECRET);
	ends_are_secret(PUBLISHED, PUBLISHED_SECRET);
	ends_are_secret(PUBLISHED_SECRET, PUBLISHED);
}

/* Packets that take other ways than to_end: fragments for a virtual IP, packets for a next hop, and merged SCTP. */
static void secret_on_every_way(void)
{
	struct ebpf_backend there = { .ip = ip_of("10.0.0.12"), .node = ip_of(N2), .state = DP_SERVING };
	struct ebpf_service s = { .key = 28, .vni = INGRESS_VNI, .backends = &there, .n = 1 };
	struct ip_addr vip = ip_of("10.0.0.3");
	struct pk fragment = { T1_TO("10.0.0.3", 1, 2), .dmac = T2_MAC, .proto = UDP, .frag = 0x2000 };
	struct pk onwards = to_end, routed = from_end, merged = to_end;

	set_ends(PUBLISHED_SECRET, PUBLISHED_SECRET);
	ebpf_set_wireguard(e, devs[UP0]);
	OK(ebpf_set_service(e, &s, &err));
	OK(ebpf_set_vip(e, &vip, s.key, &err));
	expect_sent("a first fragment for a virtual IP", PROG_TASK, H1, &fragment);
	fragment.frag = 0x10;
	expect_sent("the next", PROG_TASK, H1, &fragment);
	ebpf_del_vip(e, &vip);

	onwards.dst = routed.dst = "198.51.100.7";
	expect_sent("for a next hop", PROG_TASK, H1, &onwards);
	expect("in clear, for this one", PROG_VXLAN, VX, &routed, INGRESS_VNI, DROPS_AS(CLEAR));

	merged.proto = IPPROTO_SCTP;
	merged_by = 0xffff;
	expect_sent("merged SCTP", PROG_TASK, H1, &merged);
	merged_by = 0;
	ebpf_set_wireguard(e, 0);
}

/* Both tasks publish ports. Port 80 of each is open to everybody. */
static void public_ports(void)
{
	struct ebpf_service s = { .key = 29, .vni = INGRESS_VNI, .public_ports = { 443, 80 } };
	struct ebpf_endpoint here = { INGRESS_VNI, ip_of("10.0.0.11"), .local = true, .apart = true, .who = s.key };
	struct ebpf_endpoint there = { INGRESS_VNI, ip_of("10.0.0.12"), ip_of(N2), .apart = true, .who = s.key };
	struct pk onwards = to_end;
	static const struct {
		const char *name;
		uint8_t proto, tcp;
		uint16_t sport, dport;
		bool passes;
	} rows[] = {
		{ "a call of a public port", TCP, SYN, 5000, 80, true },
		{ "its answer", TCP, SYN | ACK, 80, 5000, true },
		{ "a call of another port", TCP, SYN, 5000, 81 },
		{ "the same from a public port", TCP, SYN, 80, 81 },
		{ "an older connection", TCP, ACK, 5000, 81 },
		{ "a datagram", UDP, 0, 5000, 80 },
	};

	OK(ebpf_set_service(e, &s, &err));
	OK(ebpf_set_endpoint(e, &here, &err));
	OK(ebpf_set_endpoint(e, &there, &err));
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct pk out = to_end, in = from_end;
		out.proto = in.proto = rows[i].proto;
		out.tcp = in.tcp = rows[i].tcp;
		out.sport = in.sport = rows[i].sport;
		out.dport = in.dport = rows[i].dport;
		if (rows[i].passes) {
			expect(rows[i].name, PROG_TASK, H1, &out, INGRESS_VNI, TC_ACT_REDIRECT, 0);
			expect(rows[i].name, PROG_VXLAN, VX, &in, INGRESS_VNI, TC_ACT_REDIRECT, 0);
		} else {
			expect(rows[i].name, PROG_TASK, H1, &out, 0, DROPS_AS(ISOLATED));
			expect(rows[i].name, PROG_VXLAN, VX, &in, INGRESS_VNI, DROPS_AS(ISOLATED));
		}
	}

	onwards.dst = "198.51.100.7";
	expect("no next hop", PROG_TASK, H1, &onwards, 0, DROPS_AS(ISOLATED));
	ebpf_del_service(e, s.key);
}

static bool goes_to_proxy(const struct pk *in)
{
	alignas(8) uint8_t mem[2 + 256], out[2 + 512];
	struct row r = { "a call", PROG_TASK, H0 };
	size_t n = build(in, mem + 2), out_len;

	assert_int_equal(test_run_prog(&r, PROG_TASK, mem + 2, n, out + 2, &out_len, NULL), TC_ACT_REDIRECT);
	return out_len == n && !memcmp(mem + 2 + 14, out + 2 + 14, n - 14);
}

/* 10.0.1.11 calls the virtual IP 10.0.1.2, whose port 80 the proxy takes. */
static void proxied_calls(void)
{
	struct dp_proxied p = { ip_of("10.0.1.2"), ip_of("10.0.0.11"), { 80 } };
	const struct pk call = { O1_TO("10.0.1.2", 7001, 80), .proto = TCP, .tcp = SYN };
	struct pk later = call, other = call, datagram = call;
	struct pk answer = { .smac = T1_MAC,
		             .src = "10.0.1.2",
		             .dst = "10.0.1.11",
		             .sport = 80,
		             .dport = 7001,
		             .proto = TCP,
		             .tcp = SYN | ACK };

	set_ends(PROXY, ROUTED);
	expect("no answer for a plain virtual IP", PROG_TASK, H1, &answer, 0, DROPS_AS(SPOOF));
	OK(ebpf_set_proxied_vip(e, &p.vip, 30, &p, &err));
	assert_true(goes_to_proxy(&call));
	other.dport = 81;
	datagram.proto = UDP;
	assert_false(goes_to_proxy(&other) || goes_to_proxy(&datagram));
	expect("an answer", PROG_TASK, H1, &answer, 0, TC_ACT_REDIRECT, 0);

	p.ports[0] = 0;
	OK(ebpf_set_proxied_vip(e, &p.vip, 30, &p, &err));
	later.tcp = other.tcp = ACK;
	assert_true(goes_to_proxy(&later));
	assert_false(goes_to_proxy(&other) || goes_to_proxy(&call));

	answer.dst = "10.0.1.12";
	expect("no answer to another node", PROG_TASK, H1, &answer, 0, DROPS_AS(UNKNOWN_DST));
	answer.dst = "10.0.1.11";
	answer.tcp = SYN;
	expect("no connection of its own", PROG_TASK, H1, &answer, 0, DROPS_AS(SPOOF));
	answer.tcp = ACK;
	answer.src = "10.0.1.13";
	expect("not as a task", PROG_TASK, H1, &answer, 0, DROPS_AS(SPOOF));
	OK(ebpf_set_vip(e, &p.vip, 30, &err));
}

static void proxies(void **)
{
	const struct pk to_port = { T1_TO(N1, 5001, 8082), .proto = TCP, .tcp = SYN };
	struct pk from_nft = from_end;

	set_how(BY_OWN_HEADERS);
	proxies_and_tasks();
	secret_on_every_way();
	public_ports();
	proxied_calls();
	from_nft.smac = FROM_N2;
	set_ends(ROUTED, PROXY);
	expect("from a proxy beside the nft driver", PROG_VXLAN, VX, &from_nft, INGRESS_VNI, TC_ACT_REDIRECT, 0);
	expect("no way to published ports", PROG_TASK, H1, &to_port, 0, DROPS_AS(INTERNAL));
	set_ends(PUBLISHED, PUBLISHED);
	set_how(BY_XDP); /* as other tests leave it */
}
