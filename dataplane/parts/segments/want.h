/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the senders, members, segments and gateways that the data plane's state asks for. Changes nothing. */
#pragma once

#include "dataplane/node/node.h"
#include "dataplane/parts/segments/segments.h"
#include "dataplane/parts/segments/senders.h"

void want_senders(const struct node *node, struct senders *out);
/* The virtual address of t's service on one of its networks. False: it has none there. */
bool want_member(const struct node *node, const struct dp_task *t, const struct dp_tnet *n, struct ip_addr *vip);
/* Only of networks with a task here, by VNI. */
void want_segments(const struct node *node, struct segment_list *out);
/* The gateways of bridge networks, and the subnets of all networks without these. Either may be NULL. */
void want_addresses(const struct node *node, struct ip_addrs *gateways, struct subnets *inside);
