/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how many connections a node remembers, and whose they are. */
#pragma once

#include "dataplane/node/node.h"

#define FLOWS_LEAST 65536u

/* The default of --flows with so many bytes of memory: a power of two, and a million with 8 GB. Pure. */
uint32_t flows_for_memory(uint64_t bytes);
uint32_t node_flows_max(const struct node *node);

/* An IPv4 address of a task, here or elsewhere. */
struct owned_addr {
	struct ip_addr ip;
	const char *owner; /* borrowed: the id of its service, or of a standalone container */
};
struct owned_addrs VEC(struct owned_addr);
void node_owned_addrs(const struct node *node, struct owned_addrs *out);
/* Writes the name of the service that has a task at this address, or its id. It writes "" if no task is there. */
void node_owner_name(const struct node *node, const struct ip_addr *ip, char out[DP_OWNER_MAX]);
