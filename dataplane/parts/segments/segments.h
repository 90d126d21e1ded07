/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the networks on which a frame's MAC address counts: those with multicast, and those with a router, which is a
 *       task with NET_ADMIN. Pure. bpf/overlay/segment.h is the ebpf driver's side.
 * Nft:  table "ip <mark>_seg" sends such packets with "dup", as for published ports (docs/internals/nft.md).
 *       The host answers all ARP with its own MAC address, so the tasks get fixed neighbour entries for the routers, and
 *       table "netdev <mark>_seg" makes the host take frames to them.
 */
#pragma once

#include <net/if.h>

#include "dataplane/plan/subnets.h"

#define SEGMENT_LISTENERS 256 /* of more members, those with the lowest addresses get multicast */

struct segment_member {
	struct ip_addr ip;
	bool router;
	char device[IFNAMSIZ]; /* the host end of its interface; empty for a task of another node */
	uint8_t mac[6];        /* of that interface */
};
struct segment {
	struct ebpf_network network;
	bool multicast;
	struct VEC(struct segment_member) members; /* by address */
};
struct segment_list VEC(struct segment);

void segment_sort(struct segment *s);
bool segment_has_router(const struct segment *s);
size_t segment_listeners(const struct segment *s);
struct ip_addr segment_broadcast(const struct segment *s);
void segment_list_fini(struct segment_list *all);

/* The nft driver's tables ip and netdev. Nothing for a table that is not needed. inside: of all networks. */
void segments_text(const struct segment_list *all, const struct subnets *inside, const char *mark, const char *vxlan,
                   struct buf *out);
void segments_frames_text(const struct segment_list *all, const char *mark, struct buf *out);
