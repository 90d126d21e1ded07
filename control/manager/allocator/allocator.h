/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   allocates what must be unique in the cluster: VNIs, subnets, addresses, virtual IPs, published ports.
 * Truth:  the objects of the store. alloc_*_put records what an object holds now, alloc_*_del that it holds nothing.
 *         Repeating them changes nothing, so they serve both the store's events and changes that are not committed
 *         yet. A new leader that puts every object gets the same records.
 * Reuse:  next-fit: a freed address or port is used again only after the rest of its pool, so that no old flow reaches
 *         a new owner. The former address of a task (former.h) is given out only when no other is free.
 * Limits: IPv4. Of a subnet wider than /16 the first 65 536 addresses are used.
 * Pure:   no clock, no randomness.
 */
#pragma once

#include "base/net/cidr.h"
#include "control/model/objects/task.h"
#include "dataplane/state/state.h"

#define ALLOC_VNI_FIRST 4096u
#define ALLOC_VNI_LAST (DP_VNI_ENCRYPTED - 1) /* each encrypted network has one of these plus DP_VNI_ENCRYPTED */
#define ALLOC_PORT_FIRST 30000u
#define ALLOC_PORT_LAST 32767u
#define ALLOC_INGRESS_BITS 20u

struct alloc;
struct md_member;
struct md_peer;
struct md_volume;
struct md_vpn;
struct alloc *alloc_new(void);
void alloc_free(struct alloc *a);

/* ---- recording objects of the store ---- */

/* While on, next-fit moves behind every address that is put, so that a new leader continues where the old one was. */
void alloc_resume(struct alloc *a, bool on);
/* NULL: there is none yet, and the defaults hold. */
void alloc_cluster_put(struct alloc *a, const struct md_cluster *c);
/* No task gets this address of the cluster, and no subnet is chosen that contains a routed one. addr NULL: it is gone. */
void alloc_address_put(struct alloc *a, const char *id, const char *addr, bool routed);
void alloc_node_put(struct alloc *a, const struct md_node *n);
void alloc_node_del(struct alloc *a, const char *id);
void alloc_network_put(struct alloc *a, const struct md_network *n);
void alloc_network_del(struct alloc *a, const char *id);
void alloc_service_put(struct alloc *a, const struct md_service *s);
void alloc_service_del(struct alloc *a, const char *id);
void alloc_task_put(struct alloc *a, const struct md_task *t);
void alloc_task_del(struct alloc *a, const char *id);
/* Later tasks of the member's slot get its addresses. */
void alloc_member_put(struct alloc *a, const struct md_member *m);
void alloc_member_del(struct alloc *a, const char *id);
/* A member that is made anew gets the addresses that its volumes remember, and their networks get the same subnets. */
void alloc_volume_put(struct alloc *a, const struct md_volume *v);
void alloc_volume_del(struct alloc *a, const char *id);
/* A peer keeps its addresses while their networks are gone, and a new network of such a name gets the same subnets. */
void alloc_peer_put(struct alloc *a, const struct md_peer *p);
void alloc_peer_del(struct alloc *a, const char *id);
/* Records the port and the address of the VPN's gateway. v may be NULL. */
void alloc_vpn_put(struct alloc *a, const struct md_vpn *v);
void alloc_former_put(struct alloc *a, const struct md_former *f);
void alloc_former_del(struct alloc *a, const struct md_former *f);

/* ---- allocating; the result is recorded at once ---- */

/* Is it an overlay network? Others get no addresses here. */
bool alloc_network_ours(const struct md_network_spec *spec);
/* Fills vni and ipam (subnet, gateway). MESH_E_EXHAUSTED, MESH_E_CONFLICT, MESH_E_INVALID. */
[[nodiscard]] int alloc_network(struct alloc *a, struct md_network *n, struct mesh_err *err);
/* Gives a network that has its IPv4 subnet an unused IPv6 prefix, or takes that away. */
void alloc_network_ipv6(const struct alloc *a, struct md_network *n, bool on);
/* Does the service have all it needs, so that alloc_service would change nothing? Cheap. */
bool alloc_service_done(const struct alloc *a, const struct md_service *s);
/* Makes endpoint match the spec. Keeps ports and VIPs that still fit. */
[[nodiscard]] int alloc_service(struct alloc *a, struct md_service *s, struct mesh_err *err);
/* Adds an address on each overlay of the spec and, if the task publishes ports there, on the ingress network. */
[[nodiscard]] int alloc_task(struct alloc *a, struct md_task *t, struct mesh_err *err);

/* Finds a free address of the network with this id. The caller records it by putting its object. */
bool alloc_free_address(struct alloc *a, const char *network, uint32_t *addr);

/* ---- addresses of the ingress network that no service and no task holds ---- */

/* The network's id; NULL: there is none with a subnet, and nothing can be reserved. */
const char *alloc_ingress(const struct alloc *a);
void alloc_reserve(struct alloc *a, uint32_t addr);
/* Reserves the next free address; false when there is none. */
bool alloc_reserve_next(struct alloc *a, uint32_t *addr);
void alloc_unreserve_all(struct alloc *a);

/* ---- queries ---- */

/* Are there free addresses for alloc_service, or alloc_task? Cheap. True if something else makes them fail. */
bool alloc_service_room(const struct alloc *a, const struct md_service *s);
bool alloc_task_room(const struct alloc *a, const struct md_task *t);

/* The name of the service that publishes a port (protocol << 16 | port) on every node, or NULL. */
const char *alloc_publisher(const struct alloc *a, uint32_t port);
[[nodiscard]] int alloc_check_network(const struct alloc *a, const struct md_network_spec *spec, struct mesh_err *err);
/* Does the subnet overlap a link or route of the node? *what: which one. */
bool alloc_node_covered(const struct md_node *n, const char *subnet, struct cidr *what);
/* How many VIPs and tasks have an address of the network. */
size_t alloc_network_users(const struct alloc *a, const char *id);
/* Addresses in use and in total; false for an unknown network. */
bool alloc_network_usage(const struct alloc *a, const char *id, size_t *used, size_t *total);
/* Another number whenever the usage of any network has changed. */
uint64_t alloc_changes(const struct alloc *a);
