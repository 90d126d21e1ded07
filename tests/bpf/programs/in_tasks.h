/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: routers, multicast, addresses that tasks have left, and UDP that a task sends from a published port. */
#pragma once

#include "dataplane/drivers/ebpf/tasks.h"
#include "tests/bpf/programs/policy.h"
#include "tests/bpf/programs/task.h"

#define FAR "198.51.100.7"
#define GROUP "239.1.1.1"
#define O3_TO(ip) .smac = O3_MAC, .src = "10.0.1.13", .dst = ip, .proto = UDP
#define O2_TO(ip) .smac = O2_MAC, .src = "10.0.1.12", .dst = ip, .proto = UDP
#define OF_N2 .vni = VNI, .from = N2

static void set_router(bool router)
{
	struct ebpf_iface i = { .ifindex = devs[H0],
		                .vni = VNI,
		                .ip = ip_of("10.0.1.11"),
		                .task = 7,
		                .grantee = 7,
		                .host_mac = { 2, 0, 0, 0, 0, 1 },
		                .out6 = true,
		                .router = router };

	OK(ebpf_attach_task(e, &i, &err));
}

/* Nobody may call the tasks of this node. */
static void set_closed(bool closed)
{
	for (uint64_t own = 50; own <= 51; own++)
		if (closed)
			set_policy(own, false, false, true, NULL, 0);
		else
			ebpf_del_policy(e, own);
	set_who("10.0.1.11", NULL, closed ? 50 : 0, false);
	set_who("10.0.1.13", NULL, closed ? 51 : 0, false);
}

static void routers(void **)
{
	static const struct row without[] = {
		{ "a next hop here", PROG_TASK, H2, { O3_TO(FAR), .dmac = O1_MAC }, DROPS(NO_ROUTER) },
		{ "for another node", PROG_VXLAN, VX, { O2_TO(FAR), .dmac = O1_MAC }, DROPS(NO_ROUTER), OF_N2 },
		{ "a foreign source",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = FAR, .dst = "10.0.1.13", .proto = UDP },
		  DROPS(SPOOF) },
		{ "a next hop that has ended",
		  PROG_TASK,
		  H0,
		  { O1_TO(FAR, 1, 2), .dmac = "02:42:0a:00:01:63", .proto = UDP },
		  DROPS(UNKNOWN_DST) },
	};
	static const struct row with[] = {
		{ "from an internal network to the router",
		  PROG_TASK,
		  H2,
		  { O3_TO(FAR), .dmac = O1_MAC },
		  TC_ACT_REDIRECT,
		  .out = { O3_TO(FAR), .dmac = O1_MAC } },
		{ "from another node", PROG_VXLAN, VX, { O2_TO(FAR), .dmac = O1_MAC }, TC_ACT_REDIRECT, OF_N2 },
		{ "not to another network", PROG_TASK, H2, { O3_TO("10.0.2.5"), .dmac = O1_MAC }, DROPS(ISOLATED) },
		{ "nor from another node",
		  PROG_VXLAN,
		  VX,
		  { O2_TO("10.0.2.5"), .dmac = O1_MAC },
		  DROPS(UNKNOWN_DST),
		  OF_N2 },
		{ "its answer",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = FAR, .dst = "10.0.1.12", .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { .smac = O1_MAC, .dmac = O2_MAC, .src = FAR, .dst = "10.0.1.12", .proto = UDP } },
		{ "the answer of a router on another node",
		  PROG_VXLAN,
		  VX,
		  { .smac = O2_MAC, .dmac = O3_MAC, .src = FAR, .dst = "10.0.1.13", .proto = UDP },
		  TC_ACT_REDIRECT,
		  OF_N2 },
		{ "but not in the name of a task here",
		  PROG_VXLAN,
		  VX,
		  { .smac = O1_MAC, .dmac = O3_MAC, .src = FAR, .dst = "10.0.1.13", .proto = UDP },
		  DROPS(UNKNOWN_SRC),
		  OF_N2 },
		{ "a router as another task",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = "10.0.1.12", .dst = "10.0.1.13", .proto = UDP },
		  DROPS(SPOOF) },
		{ "as a task of another network",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = "10.0.2.5", .dst = "10.0.1.13", .proto = UDP },
		  DROPS(SPOOF) },
		{ "to the outside, without masquerading",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .dmac = HOST_MAC, .src = FAR, .dst = CLIENT, .proto = UDP },
		  DROPS(SPOOF) },
	};

	static const struct row ruled[] = {
		{ "a router's policy", PROG_TASK, H2, { O3_TO(FAR), .dmac = O1_MAC }, DROPS(DEFAULT_DENY) },
		{ "that of the router's peer",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .src = FAR, .dst = "10.0.1.13", .proto = TCP, .tcp = SYN },
		  DROPS(DEFAULT_DENY) },
	};
	static const struct row six[] = {
		{ "IPv6 does not leave past a router",
		  PROG_TASK,
		  H0,
		  { O1_TO(FAR, 0, 0), .dmac = O3_MAC, .proto = ICMP, .icmp = 8 },
		  DROPS(IPV6),
		  .only = 6 },
	};

	RUN(without);
	RUN_OVER_BOTH(six);
	set_router(true);
	RUN(with);
	set_closed(true);
	RUN(ruled);
	set_closed(false);
	set_router(false);
}

/* The packet of a test run is the copy for the last member. */
static void multicast(void **)
{
	static const struct row rows[] = {
		{ "to a group",
		  PROG_TASK,
		  H0,
		  { O1_TO(GROUP, 1, 2), .dmac = "01:00:5e:01:01:01", .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { O1_TO(GROUP, 1, 2), .dmac = O2_MAC, .proto = UDP } },
		{ "to the subnet",
		  PROG_TASK,
		  H0,
		  { O1_TO("10.0.1.255", 1, 2), .dmac = "ff:ff:ff:ff:ff:ff", .proto = UDP },
		  TC_ACT_REDIRECT,
		  .out = { O1_TO("10.0.1.255", 1, 2), .dmac = O2_MAC, .proto = UDP } },
		{ "as another task",
		  PROG_TASK,
		  H0,
		  { .smac = O1_MAC, .dmac = "ff:ff:ff:ff:ff:ff", .src = "10.0.1.13", .dst = GROUP, .proto = UDP },
		  DROPS(SPOOF) },
		{ "a copy from another node",
		  PROG_VXLAN,
		  VX,
		  { O2_TO(GROUP), .dmac = O1_MAC },
		  TC_ACT_REDIRECT,
		  OF_N2,
		  .out = { O2_TO(GROUP), .dmac = O1_MAC } },
		{ "for a task of another network",
		  PROG_VXLAN,
		  VX,
		  { O2_TO(GROUP), .dmac = T1_MAC },
		  DROPS(UNKNOWN_DST),
		  OF_N2 },
	};
	static const struct row ruled[] = {
		{ "a member's policy", PROG_VXLAN, VX, { O2_TO(GROUP), .dmac = O1_MAC }, DROPS(DEFAULT_DENY), OF_N2 },
	};
	static const struct row after[] = {
		{ "without it", PROG_TASK, H0, { O1_TO("10.0.1.255", 1, 2), .proto = UDP }, DROPS(MULTICAST) },
	};
	const struct ip_addr members[] = { ip_of("10.0.1.11"), ip_of("10.0.1.12") };
	struct ebpf_segment s = { VNI, ip_of("10.0.1.255"), .multicast = true, .listeners = members, .n = 2 };

	OK(ebpf_set_segment(e, &s, &err));
	ebpf_tasks_sweep(e);
	RUN(rows);
	set_closed(true);
	RUN(ruled);
	set_closed(false);
	ebpf_tasks_sweep(e);
	RUN(after);
}

/* The task's answers to a client of 8082 would be those of n2's task. */
static void udp_sent_first(void **)
{
	static const struct row before[] = {
		{ "from the port",
		  PROG_TASK,
		  H0,
		  { O1_TO(CLIENT, 80, 6100), .dmac = HOST_MAC, .proto = UDP },
		  TC_ACT_OK },
		{ "the answer", PROG_UPLINK, UP0, { CLIENT_TO_N1(6100, 8082), .proto = UDP }, TC_ACT_UNSPEC },
		{ "another client", PROG_UPLINK, UP0, { CLIENT_TO_N1(6101, 8082), .proto = UDP }, TC_ACT_REDIRECT },
		{ "TCP", PROG_UPLINK, UP0, { CLIENT_TO_N1(6100, 8082), .proto = TCP, .tcp = SYN }, TC_ACT_REDIRECT },
	};
	static const struct row after[] = {
		{ "the task has ended", PROG_UPLINK, UP0, { CLIENT_TO_N1(6100, 8082), .proto = UDP }, TC_ACT_REDIRECT },
	};
	struct ip_addr task[2] = { ip_of("10.0.1.11"), ip_of(NET6 "10.0.1.11") };

	for (int i = 0; i < 2; i++)
		OK(ebpf_set_sender(e, &task[i], 80, 8082, &err));
	ebpf_tasks_sweep(e);
	RUN_OVER_BOTH(before);
	ebpf_tasks_sweep(e);
	RUN_OVER_BOTH(after);
}
