/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the devices of this node: a veth pair, addresses and routes for each interface of a task, the VXLAN device,
 *         sysctls. Idempotent: what is as wanted is not touched.
 * Names:  the host end of a veth is <mark> and seven base-36 digits of a hash of task and network; the VXLAN
 *         device is <mark>vx, that of WireGuard <mark>wg; our routes carry WIRE_PROTOCOL. Only what carries these is
 *         ever removed.
 * Thread: the data plane's. Every call blocks in the kernel; deleting devices takes about 30 ms a call.
 */
#pragma once

#include "dataplane/netlink/kern.h"

#define WIRE_PROTOCOL 77 /* of our routes; /etc/iproute2/rt_protos has no such number */

struct wire {
	struct kern *k; /* in the node's namespace */
	struct forwarding *forwarding;
	int (*enable_forwarding)(struct forwarding *f, bool six, struct mesh_err *err);
	const char *mark;
	char vxlan_name[IFNAMSIZ], wireguard_name[2][IFNAMSIZ];
	char firewall_name[2][IFNAMSIZ]; /* a veth pair: out, and in again (parts/firewall) */
	char hold_name[2][IFNAMSIZ];     /* a veth pair for packets that wait: in, and out (parts/sleep) */
	char fast_name[IFNAMSIZ];        /* a VXLAN device that only sends (parts/fastpath) */
	char nat_name[IFNAMSIZ]; /* does not begin with mark: no rule for the devices of tasks is meant for it */
	int conf6;               /* /proc/sys/net/ipv6/conf of the node's namespace; 0: not open */
	bool forwards6;          /* wire_forward6() has been called */
};

#define WIRE_MTU_MIN6 1280 /* below it the kernel gives a device no IPv6 */

/* One interface of a task. */
struct wire_iface {
	char host_name[IFNAMSIZ], name[IFNAMSIZ]; /* name: eth0 ... inside the task */
	int ifindex;                              /* of the host end; set by wire_task */
	struct ip_addr ip, gateway;
	unsigned prefix;
	bool ipv6_only;     /* inside the task it has no IPv4 address */
	struct ip_addr ip6; /* none: IPv6 is off on the interface */
	unsigned prefix6;
	struct ip_addr gateway6;
	bool default6;            /* it has the default route of IPv6 */
	bool out6;                /* the host forwards what leaves the network by IPv6 */
	bool routed6;             /* the same for what stays there: nobody answers neighbour discovery */
	uint32_t mtu, widest_mtu; /* widest_mtu: of its earlier ones */
	uint32_t device_mtu; /* set by wire_task. If it exceeds mtu, the task's routes hold what it sends to mtu. */
	bool stays_wide;     /* The devices do not shrink, so open connections keep the size of their packets. */
	bool default_route;
	bool has_clients; /* clients of published ports may arrive by it */
	bool forwarded;   /* Its addresses are not in the namespace, but behind it. It gets no routes. */
	bool shared;      /* other tasks have interfaces in the same namespace */
	bool next_hop; /* the host's route names it as gateway, so a packet may get another destination after routing */
	bool single_sctp;    /* the task sends no merged SCTP packets by it (bpf/tunnel/encap.h) */
	uint8_t mac[6];      /* of the task's end */
	uint8_t host_mac[6]; /* set by wire_task */
};

/* Sets the names of the node's devices, from w->mark. */
void wire_name(struct wire *w);
/* The name of the host end. */
void wire_host_name(const struct wire *w, const char *task, const char *network, char out[IFNAMSIZ]);
bool wire_is_veth(const struct wire *w, const struct kern_link *l);
bool wire_is_own(const struct wire *w, const char *link_name);

/* The VXLAN device, made when absent, up; and the node's sysctls. Returns its ifindex or an error. */
[[nodiscard]] int wire_node(struct wire *w, uint16_t port, uint32_t mtu, struct mesh_err *err);
/* Sets those of lo and of the VXLAN device that differ. */
void wire_sysctls(const struct wire *w);
/*
 * A veth pair within the node's namespace, made when absent, up. The kernel can route both protocols out of the first
 * end; neither end has an address.
 */
[[nodiscard]] int wire_pair(struct wire *w, const char *first, const char *second, uint32_t mtu,
                            struct kern_link ends[2], struct mesh_err *err);
/* Makes the device fast_name, up. port: of the tunnels. */
struct mnl_socket;
[[nodiscard]] int wire_fast(struct wire *w, struct mnl_socket *rtnl, uint16_t port, const struct ip_addr *source,
                            int *ifindex, struct mesh_err *err);
/* Lets the kernel route IPv6 packets through the VXLAN device, or not. */
void wire_tunnel6(struct wire *w, bool on);
/* All interfaces of a task whose namespace is ns. On an error nothing new is left. */
[[nodiscard]] int wire_task(struct wire *w, int ns, struct wire_iface *ifaces, size_t n, struct mesh_err *err);
/* Changes i->mtu while the task runs. */
[[nodiscard]] int wire_set_mtu(struct wire *w, int ns, struct wire_iface *i, uint32_t mtu, struct mesh_err *err);
/*
 * Turns IPv6 forwarding on. Devices that learn their routes from routers go on doing so, which the kernel ends otherwise.
 */
[[nodiscard]] int wire_forward6(struct wire *w);
/* The host's way to a task: route and neighbour. */
[[nodiscard]] int wire_route(struct wire *w, const struct wire_iface *i);
/* The name inside ns of the interface whose host end exists already; false when there is none. */
bool wire_adopt_name(struct wire *w, int ns, const char *host_name, char out[IFNAMSIZ]);
/* The address an interface has inside ns already; false when it has none. */
bool wire_adopt_addr(struct wire *w, int ns, const char *host_name, const char *name, struct ip_addr *ip);
