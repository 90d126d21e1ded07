/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the MTUs that follow from that of the underlay. Pure. */
#pragma once

#include "dataplane/node/node.h"

uint32_t mtu_clamp(uint32_t link_mtu);
/* The largest IP packet that reaches another node unfragmented. */
uint32_t mtu_of_tunnel(const struct node *node);
/* The VXLAN device has the tunnel's MTU, or what IPv6 needs if that is more. */
uint32_t mtu_of_device(const struct node *node);
/* Is one of t's networks encrypted? Then all that it sends on the ingress network is, too. */
bool task_is_secret(const struct node *node, const struct dp_task *t);
/*
 * MTU of t's interface on net (NULL: the local network); t->nets has its networks. At most the tunnel's, because TCP
 * derives the MSS from it and clients come in by any node; networks of this node alone are in no tunnel.
 */
uint32_t mtu_of_task(const struct node *node, const struct dp_task *t, const struct dp_network *net);
/* Fails for a network with IPv6 whose packets of 1280 bytes would not arrive. */
[[nodiscard]] int mtu_check(const struct node *node, const struct dp_network *net, struct mesh_err *err);
