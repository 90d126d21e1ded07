/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: services that sleep: which packets go to the daemon, from each side. */
#pragma once

#include "tests/bpf/programs/traffic.h"

#define FOR_DAEMON(name, program, device, ...)                                                                         \
	{ name, PROG_##program, device, { __VA_ARGS__ }, TC_ACT_REDIRECT, EVENT(HELD) }
#define BY_TASK .smac = O1_MAC, .dmac = HOST_MAC, .src = "10.0.1.11", .sport = 5000

static void asleep(void **)
{
	static const struct row sleeping[] = {
		FOR_DAEMON("a SYN", UPLINK, UP0, C(8091), .proto = TCP, .tcp = SYN),
		FOR_DAEMON("a reset, which may be a proof", UPLINK, UP0, C(8091), .proto = TCP, .tcp = RST),
		FOR_DAEMON("a datagram", UPLINK, UP0, C(8091), .proto = UDP),
		{ "not what belongs to an earlier connection",
		  PROG_UPLINK,
		  UP0,
		  { C(8091), .proto = TCP, .tcp = ACK },
		  DROPS(NO_BACKEND) },
		{ "not half a datagram",
		  PROG_UPLINK,
		  UP0,
		  { C(8091), .proto = UDP, .frag = 0x2000 },
		  DROPS(NO_BACKEND) },
		FOR_DAEMON("the machine itself", LO, LO, .src = N1, .dst = N1, .sport = 5000, .dport = 8091,
		           .proto = TCP, .tcp = SYN),
		{ "a task, to a published port",
		  PROG_TASK,
		  H0,
		  { BY_TASK, .dst = N1, .dport = 8091, .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  EVENT(HELD),
		  .only = 4 },
		FOR_DAEMON("a task, to the service's address", TASK, H0, BY_TASK, .dst = "10.0.1.3", .dport = 80,
		           .proto = TCP, .tcp = SYN),
	};
	static const struct row woken[] = {
		{ "a task serves",
		  PROG_UPLINK,
		  UP0,
		  { C(8091), .proto = TCP, .tcp = SYN },
		  TC_ACT_REDIRECT,
		  EVENT(INGRESS) },
	};
	static const struct row no_device[] = {
		{ "nobody listens", PROG_UPLINK, UP0, { C(8091), .proto = TCP, .tcp = SYN }, DROPS(NO_BACKEND) },
	};
	struct ebpf_backend b = { .ip = ip_of("10.0.0.11"), .local = true, .state = DP_SERVING };
	struct ebpf_service s = { .key = 81, .vni = INGRESS_VNI, .backends = &b, .wake = DP_WAKE_SYN };
	struct ebpf_service on_net = { .key = 31, .vni = VNI, .wake = DP_WAKE_SYN };

	OK(ebpf_set_service(e, &s, &err));
	OK(ebpf_set_service(e, &on_net, &err));
	set_port(8091, 81, false);
	RUN_OVER_BOTH(no_device);
	ebpf_set_hold(e, devs[H2]);
	RUN_OVER_BOTH(sleeping);
	s.n = 1;
	OK(ebpf_set_service(e, &s, &err));
	RUN_OVER_BOTH(woken);
	on_net.wake = DP_WAKE_OFF;
	OK(ebpf_set_service(e, &on_net, &err));
	ebpf_set_hold(e, 0);
	ebpf_del_port(e, TCP, 8091);
	ebpf_del_port(e, UDP, 8091);
	ebpf_del_service(e, 81);
}
