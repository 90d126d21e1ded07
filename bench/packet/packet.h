/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the benchmark of single packets: cases (cases.c), their frames (frame.c), the node that receives them (node.c),
 *       the peer (peer.c), running and reporting (main.c). An error ends the process.
 */
#pragma once

#include <stdint.h>
#include <netinet/in.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>

#include "bench/bpf/wrap.h"
#include "bench/calls.h"
#include "dataplane/drivers/ebpf/internal.h"

enum { SYN = 2, ACK = 16 };
enum { TCP = IPPROTO_TCP, UDP = IPPROTO_UDP };
#define INGRESS_VNI 4096
#define VNI 4097
#define BACKENDS 10
#define MANY 10000
#define MANY_PORT 20000    /* the last one is below ABI_EPHEMERAL_MIN */
#define NO_TABLE_PORT 8084 /* of the peer's services that store no flows */
#define TASK_MAC "02:42:0a:00:00:0b"
#define FROM_N2 "02:4c:ac:1f:09:0c"
#define REPLY_MAC "02:50:00:00:00:01"
#define UP0_MAC "02:aa:00:00:00:0b"
#define ROUTER_MAC "02:aa:00:00:00:64"
#define K (1u << 10)
#define FLOWS_MAX (1024 * K)
/* In a case with this many flows each packet begins a new one. No table holds a flow until its turn comes again. */
#define NEW_FLOWS (16 * FLOWS_MAX)

/* Whose program a case runs. */
enum subject { OURS, PEER, TABLE /* a lookup alone */ };

struct packet_of {
	enum ebpf_prog prog; /* PROG_XDP for the peer */
	const char *dev;
	const char *src, *dst;
	uint16_t sport, dport;
	uint8_t proto, tcp;
	enum wrap_vary vary;
	const char *smac, *dmac;
	uint32_t vni;
	bool outer; /* the packet comes from n2, in outer headers */
};

/* The peer's measurements, each made by one of its cases. */
enum peer_row {
	NO_PEER,
	P_PASS,
	P_HIT_1,
	P_HIT_64K,
	P_HIT_512K,
	P_SYN,
	P_UDP_1,
	P_UDP_64K,
	P_UDP_NEW,
	P_NO_TABLE_ACK_1, /* From here on the peer has no flow table. */
	P_NO_TABLE_ACK_64K,
	P_NO_TABLE_SYN,
	P_NO_TABLE_UDP_1,
	P_NO_TABLE_UDP_64K,
	P_NO_TABLE_UDP_NEW,
	PEER_ROWS,
};

struct bench_case {
	const char *name;
	struct packet_of p;
	uint32_t flows, ports;
	int verdict;
	enum peer_row peer; /* for a case of the peer: its own row; for others: the row they are compared with */
	double aim;         /* highest ratio to the peer that is aimed at; 0 = AIM */
	bool once;          /* one packet at a time, with the CPU caches as the system call leaves them */
	bool device;        /* tunnels through the VXLAN device */
	bool grows;         /* tc: the program makes room for outer headers, which the wrapper removes */
	const struct packet_of *answer; /* of the task: a connection is open when its client has acknowledged one */
	enum subject subject;
	int katran; /* for the peer: Katran's published ns on another machine, without a wrapper */
};
#define AIM 0.67
#define XDP_AIM 0.6

extern const struct bench_case cases[];
extern const size_t n_cases;
/* Packets for measuring the harness: from a client, and an answer in a tunnel. */
extern const struct packet_of plain_tc, plain_xdp, back_tc, back_xdp;

/* Flows that our tables and the peer's have room for. */
extern uint32_t flow_table;

void must(int rc, const char *what);

/* frame.c */
enum { FRAME = 64, OUTER = 50, FRAME_MAX = 128 };
/* Writes the frame to f and returns its length. */
size_t packet_of(const struct packet_of *p, uint8_t f[FRAME_MAX]);
void mac_of(const char *text, uint8_t *mac);

/* node.c */
void make_devices(void);
/* many: adds MANY services, from port MANY_PORT on. */
struct ebpf *make_node(const char *pin, bool many);

/* peer.c: peer_open loads the program with its services and returns its fd. */
int peer_open(void);
void peer_close(void);
/* How often its flow table missed, on this CPU. */
uint64_t peer_misses(void);
