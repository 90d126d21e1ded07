/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the kernel's links, addresses, routes and neighbours of one network namespace.
 * Owner:  libnl (its types and codes stop here). A struct kern is one rtnetlink socket; it stays in the
 *         namespace it was opened in, wherever the thread goes later, and keeps that namespace alive.
 * Thread: one thread at a time. Every call blocks for one kernel round trip.
 * Errors: -errno. Setting what stands already succeeds; deleting what is gone succeeds.
 */
#pragma once

#include <net/if.h>
#include <sys/types.h>

#include "base/core/map.h"
#include "dataplane/state/state.h"

struct kern;

[[nodiscard]] int kern_open(struct kern **out, struct mesh_err *err);
void kern_close(struct kern *k);

struct kern_link {
	int ifindex, peer; /* peer: IFLA_LINK, for a veth the other end's index in its own namespace */
	char name[IFNAMSIZ], kind[16];
	uint32_t mtu;
	bool up, carrier;
	int master; /* the bridge, bond or VRF whose port it is; 0: none */
	uint8_t mac[6];
};
struct kern_addr {
	int ifindex;
	struct ip_addr ip;
	unsigned prefix; /* of the family: 24, 64 */
	bool host_scope;
};
struct kern_route {
	int ifindex;
	struct ip_addr dst; /* ::ffff:0.0.0.0 or :: with prefix 0: default */
	unsigned prefix;
	uint8_t protocol;
	bool has_via;
	struct ip_addr via;
	uint32_t metric; /* 0: the kernel's own; of routes to set */
	bool local;      /* its addresses are this machine's */
	bool fallback;   /* IPv4, of routes to set: in the table "default", which the kernel asks after "main" */
	bool plain;      /* of a dump: it is unicast with one next hop, for all packets, and sets nothing else */
};
struct kern_neigh {
	int ifindex;
	struct ip_addr ip;
	uint8_t mac[6];
};
struct kern_links VEC(struct kern_link);
struct kern_addrs VEC(struct kern_addr);
struct kern_routes VEC(struct kern_route);
struct kern_neighs VEC(struct kern_neigh);

/* Dumps; out must be zeroed, vec_fini it. Routes of the main table; permanent neighbours. */
[[nodiscard]] int kern_links(struct kern *k, struct kern_links *out);
[[nodiscard]] int kern_addrs(struct kern *k, struct kern_addrs *out);
[[nodiscard]] int kern_routes(struct kern *k, struct kern_routes *out);
/* The same with the routes of the type "local" in the local table, and those without a link, in one dump. */
[[nodiscard]] int kern_routes_with_local(struct kern *k, struct kern_routes *out);
[[nodiscard]] int kern_neighs(struct kern *k, struct kern_neighs *out);
/* -ENODEV when there is none of that name. */
[[nodiscard]] int kern_link_get(struct kern *k, const char *name, struct kern_link *out);

/* One message of a dump of routes, whole but foreign: false for what kern_routes_with_local leaves out. Pure. */
struct nlmsghdr;
bool kern_route_decode(const struct nlmsghdr *msg, struct kern_route *out);

struct kern_veth {
	const char *name, *peer_name;
	uint8_t mac[6], peer_mac[6];
	uint32_t mtu;
	int peer_ns; /* namespace fd */
};
/* Both ends down. */
[[nodiscard]] int kern_veth_add(struct kern *k, const struct kern_veth *v);
/* Conntrack makes an entry for each source port of tunnel packets. These are enough to spread them over queues. */
#define VXLAN_SOURCE_FIRST 49152
#define VXLAN_SOURCES 256
/* Collect-metadata ("external") device, down. */
[[nodiscard]] int kern_vxlan_add(struct kern *k, const char *name, uint16_t port);
/* Down, without a key. */
[[nodiscard]] int kern_wireguard_add(struct kern *k, const char *name);
/* A text that the kernel keeps with a device, its alias. Read: "" without one. */
#define KERN_NOTE_MAX 128
[[nodiscard]] int kern_note_set(struct kern *k, int ifindex, const char *text);
[[nodiscard]] int kern_note_get(struct kern *k, int ifindex, char out[KERN_NOTE_MAX]);
/* mtu 0: as it is. */
[[nodiscard]] int kern_link_up(struct kern *k, int ifindex, uint32_t mtu);
struct kern_setting {
	int key; /* IPV4_DEVCONF_* of linux/ip.h, what /proc/sys/net/ipv4/conf/DEVICE has */
	uint32_t value;
};
/* The same with settings. A path below /proc/sys/net takes the longer to open the more namespaces there are. */
[[nodiscard]] int kern_link_up_with(struct kern *k, int ifindex, uint32_t mtu, const struct kern_setting *s, size_t n);
/*
 * Deletes all of them with one grace period of the kernel (a single deletion takes 30 ms, so does a
 * hundred): they are put into a link group of their own, and the group is deleted.
 */
[[nodiscard]] int kern_links_del(struct kern *k, const int *ifindex, size_t n);

[[nodiscard]] int kern_addr_set(struct kern *k, int ifindex, const struct ip_addr *ip, unsigned prefix);
/* The same for IPv6, without a route to the address's subnet. */
[[nodiscard]] int kern_addr_set_alone(struct kern *k, int ifindex, const struct ip_addr *ip, unsigned prefix);
/* An IPv6 address that the machine's own connections use only when there is no other. */
[[nodiscard]] int kern_addr_set_last(struct kern *k, int ifindex, const struct ip_addr *ip);
/* Adds or deletes a single address. One of IPv4 has the scope host: the machine sends nothing from it by itself. */
[[nodiscard]] int kern_host_addr(struct kern *k, int ifindex, const struct ip_addr *ip, bool add);
/* via NULL: on link. dst with prefix 0 is the default route. protocol marks whose it is. */
[[nodiscard]] int kern_route_set(struct kern *k, const struct kern_route *r);
/* Gives the IPv4 routes by a link this MTU, or none with 0. A route keeps an MTU of its own unless that is `was`. */
[[nodiscard]] int kern_routes_limit(struct kern *k, int ifindex, uint32_t was, uint32_t mtu);
[[nodiscard]] int kern_route_del(struct kern *k, const struct kern_route *r);
/* Lets packets that come in by the device be for ::1, once they are translated. */
[[nodiscard]] int kern_loopback6_by(struct kern *k, int ifindex);
/* A route through a collect-metadata device: r (its via is used) with the tunnel's id and ends. */
[[nodiscard]] int kern_route_tunnel_set(struct kern *k, const struct kern_route *r, uint32_t vni,
                                        const struct ip_addr *from, const struct ip_addr *to);
[[nodiscard]] int kern_link_mac(struct kern *k, int ifindex, const uint8_t mac[6]);
[[nodiscard]] int kern_neigh_set(struct kern *k, const struct kern_neigh *n);
[[nodiscard]] int kern_neigh_del(struct kern *k, const struct kern_neigh *n);

/* A non-blocking socket that wakes when links, addresses, routes or forwarding change; -errno. */
[[nodiscard]] int kern_monitor_open(struct mesh_err *err);
/*
 * Reads what is there. True when something changed that is not our own doing: links not named mark* (or the end of one
 * that keep names, a list that NULL ends), addresses, routes of other protocols (of IPv6 the local ones), forwarding turned off; or when messages
 * were lost.
 */
bool kern_monitor_drain(int fd, const char *mark, const char *const *keep, uint8_t own_protocol);
