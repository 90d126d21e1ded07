/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds, in the events of packets that nftables traces, the rules of other programs that drop them. Pure; the
 *        events are not trusted.
 * Owner: all zero but mark is a new struct traced; traced_fini frees it.
 */
#pragma once

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/net/ip_addr.h"

#define TRACED_DROPS_MAX 4096
#define TRACED_FORWARD "probe_forward" /* our first chain at the forward hook, which sees probes alone */

struct traced_packet {
	struct ip_addr from, to; /* of TCP: to and port as they were before any translation */
	uint16_t from_port, port;
	uint16_t protocol;
};
struct traced_drop {
	struct traced_packet packet;
	char table[128]; /* "inet filter"; "": a probe has ended at the forward hook, but not in nftables */
	char chain[128];
	uint64_t handle; /* of the rule; 0: the chain's policy */
};
struct traced_drops VEC(struct traced_drop);

struct traced {
	const char *mark;
	struct map packets;   /* id of a trace -> struct traced_packet */
	struct map syns;      /* sender and sequence number -> the same, as first seen */
	struct map forwarded; /* sender and protocol -> the same, of probes that no rule has dropped yet */
	struct traced_drops drops;
};
void traced_fini(struct traced *t);
/* Takes a datagram of the kernel. */
void traced_take(struct traced *t, const void *p, size_t n);
/* Adds the probes that were lost without an event to the drops. */
void traced_end(struct traced *t);
