/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: who has the address at the other end of a task's connection, by the desired state. Pure. */
#pragma once

#include "dataplane/node/node.h"
#include "dataplane/state/policy.h"

/* Both return NULL if there is none. */
const struct dp_service *peer_service(const struct node *node, const service_id *s, const network_id *n);
const struct dp_endpoint *peer_endpoint(const struct node *node, const task_id *t, const network_id *n);
/* The IPv4 address that stands for ip on the network, or ip itself. */
struct ip_addr peer_plain(const struct dp_network *net, const struct ip_addr *ip);
/* NULL: the address is in no network that this node knows. */
const struct dp_network *peer_network_of(const struct node *node, const struct ip_addr *ip);
/* The task of this node that has the address, or NULL. */
const struct dp_task *peer_task_here(const struct node *node, const struct ip_addr *ip);
/* The task of any node that has the address on that network, or NULL. */
const struct dp_endpoint *peer_endpoint_at(const struct node *node, const struct dp_network *net,
                                           const struct ip_addr *ip);
/* Has a peer of the VPN, or its gateway, the address on that network? */
bool peer_is_of_vpn(const struct node *node, const struct dp_network *net, const struct ip_addr *ip);
/* "web.1" of "web.1.<task id>". The caller frees it. NULL stays NULL. */
char *peer_short_name(const char *name);
/* Who has an address: a task or a service of the network, or somebody outside. */
struct dp_policy_end peer_at(const struct node *node, const struct dp_network *net, const struct ip_addr *ip);
/* Is it limited with whom the task may connect on that network? */
bool peer_has_policy(const struct node *node, const task_id *task, const struct dp_network *net);
/* Is t a member of a stateful service, and has another member, of any service, this address? */
bool peer_is_fellow_member(const struct node *node, const struct dp_task *t, const struct ip_addr *ip);

/* The networks of this node, and whether ip is an address of one of them that no task and no service has. */
struct peer_nets VEC(const struct ebpf_network *);
void peer_nets(const struct node *node, struct peer_nets *out);
bool peer_is_nobody(const struct node *node, const struct peer_nets *nets, const struct ip_addr *ip);
/* VNI of t's network on which this address has no owner; 0 = none. */
uint32_t peer_gone_from(const struct node *node, const struct dp_task *t, const struct ip_addr *peer);
/* Do new connections to this address go to another task of the service that had it? */
bool peer_is_former(const struct node *node, uint32_t vni, const struct ip_addr *ip);
