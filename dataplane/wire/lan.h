/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   sockets that send and read the packets of neighbour.h, on any link of the machine.
 * Thread: one at a time. Only closing blocks, for some milliseconds.
 */
#pragma once

#include "dataplane/wire/neighbour.h"

struct lan_sockets {
	int arp;     /* sends all frames, and reads ARP */
	int adverts; /* -1: the kernel has no IPv6 */
};
[[nodiscard]] int lan_open(struct lan_sockets *s, struct mesh_err *err);
/* Both may be -1. */
void lan_close(struct lan_sockets *s);
/* A frame that the link does not take is lost like any other. */
void lan_send(const struct lan_sockets *s, int ifindex, const struct buf *frame);
/* Calls fn for the claims that have arrived. It returns after a bounded number of packets, also in a flood. */
void lan_read(const struct lan_sockets *s, void (*fn)(void *arg, int ifindex, const struct neighbour_claim *c),
              void *arg);
