/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  measures what an operation costs on each path from a client to a task. A bed is a set of namespaces with one
 *        path through them. beds.c has the helpers, ours.c and peers.c make the beds, load.c and load_guest.c send
 *        through them, report.c prints, main.c has the list.
 * Clock: on a host: CPU time in us of one thread that is client and server. In a guest with an instruction clock (qemu
 *        -icount shift=0): 1 us is 1000 instructions; client and server are two processes, as in real use, because
 *        there is no noise to avoid.
 * Owner: namespaces and programs belong to this process, and vanish with it.
 */
#pragma once

#include <netinet/in.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/types.h>

#include "base/core/mem.h"
#include "bench/calls.h"
#include "dataplane/drivers/ebpf/ebpf.h"

enum op { CRR, RR, BULK, UDP, OP_MAX };
#define ROUNDS_MAX 31
#define BEDS_MAX 40

struct bed;
/*
 * A kind of bed, and its aims. aim: cost of a connection in multiples of the peer's; aim_k: in thousands of
 * instructions. 0: none.
 */
struct kind {
	const char *name, *peer;
	double aim;
	unsigned aim_k;
	unsigned on; /* ON_HOST | ON_GUEST: where it is measured; OURS */
	void (*make)(struct bed *b);
	unsigned services;
	bool firewall; /* the nft driver's nodes have a rule of another program, so its fast path is off */
};
enum { ON_HOST = 1, ON_GUEST = 2, ON_BOTH = 3, OURS = 4 };
struct bed {
	const struct kind *kind;
	int client, server, listen_port;
	const char *dial;
	uint16_t port;
	bool no_udp, absent; /* absent: the machine lacks something; make has printed what */
	const char *cgroup;  /* of the TCP sockets at both ends */
	pid_t helper;
	int node[2]; /* namespaces of the peers' beds */
	double cpu[OP_MAX][ROUNDS_MAX], wall[OP_MAX][ROUNDS_MAX], p99[OP_MAX][ROUNDS_MAX], rate[OP_MAX][ROUNDS_MAX];
};
struct figure {
	double cpu_us, wall_us, p99_us, rate; /* wall_us: the median; rate: operations a second */
};

extern struct bed beds[BEDS_MAX];
extern size_t n_beds;
extern bool guest;
extern bool by_device;               /* tunnels through the VXLAN device instead of the programs, for comparison */
extern char bpffs[64], cgroups[128]; /* directories of this run */

/* ---- beds.c: every function exits with a message when it fails ---- */
[[noreturn]] void die(const char *what);
void need(bool ok, const char *what);
void enter(int ns);
void sh(const char *fmt, ...) MESH_PRINTF(1, 2);
bool sh_ok(const char *fmt, ...) MESH_PRINTF(1, 2);
int new_ns(void);
/* Gives a device an IPv6 address; only such devices have IPv6. */
void add_ip6(int ns, const char *dev, const char *addr);
/* Connects two namespaces: device a in na with address aa, device b in nb with address ab (with prefix, or ""). */
void wire(int na, const char *a, const char *aa, int nb, const char *b, const char *ab, int mtu);

/* ---- ours.c ---- */
void mesh_here(struct bed *b);
void mesh_here6(struct bed *b);
void mesh_tunnel(struct bed *b);
void mesh_tunnel6(struct bed *b);
void mesh_direct(struct bed *b);
void overlay_two(struct bed *b);
void overlay_two6(struct bed *b);
void overlay_encrypted(struct bed *b);
void task_to_task(struct bed *b);
void task_to_vip(struct bed *b);
void task_to_vip6(struct bed *b);
void ours_destroy(void);

/* ---- nft_driver.c ---- */
void nft_mesh_here(struct bed *b);
void nft_mesh_two(struct bed *b);
void nft_overlay(struct bed *b);
void nft_vip(struct bed *b);
void nft_vip_two(struct bed *b);
void nft_destroy(void);

/* ---- peers.c ---- */
void direct_routed(struct bed *b);
void direct_routed6(struct bed *b);
void conntrack(struct bed *b);
void nft_dnat(struct bed *b);
void iptables_dnat(struct bed *b);
void ipvs_rr(struct bed *b);
void ipvs_mh(struct bed *b);
void ipvs_docker(struct bed *b);
void haproxy(struct bed *b);
void routed_two(struct bed *b);
void vxlan_bridge(struct bed *b);
/*
 * A WireGuard device dev in each of the two namespaces, whose links have these addresses. allowed: what the other end may
 * send and gets. False: the kernel or its tool wg is missing.
 */
bool wireguard_pair(const int ns[2], const char *dev, unsigned port, const char *const at[2],
                    const char *const allowed[2]);
void wireguard(struct bed *b);
void vxlan_esp(struct bed *b);
void swarm(struct bed *b);
void swarm_ipvs(struct bed *b);

/* ---- load.c, load_guest.c: one round, in a child process ---- */
struct ends {
	int listener, udp, out;
	struct sockaddr_storage to;
	socklen_t to_len;
};
void run_round(struct bed *b, int round); /* round < 0: warm-up */
extern int load_percent;                  /* of the operations in a host's round */
void load_host(const struct bed *b, const struct ends *e, struct figure f[OP_MAX]);
void load_guest(const struct bed *b, const struct ends *e, struct figure f[OP_MAX]);

/* ---- report.c ---- */
void report(int rounds, const char *json_path);
