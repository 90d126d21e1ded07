/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the datagram in which a node tells another what it does for each address of the cluster. It ends with an HMAC
 *        by a secret of the two. Pure.
 * Names: a node is named by 32 bits, its data path address or what stands for that (base/net/underlay.h).
 */
#pragma once

#include "base/core/buf.h"
#include "base/net/ip_addr.h"
#include "dataplane/state/state.h"

#define HEARTBEAT_SECRET 32
#define HEARTBEAT_ENTRIES 32 /* so many fit a packet of 1280 bytes */
#define HEARTBEAT_MAX 1104

struct heartbeat_entry {
	uint64_t address; /* heartbeat_key() */
	uint32_t term;    /* in which the node last held it; 0: never since its machine started */
	uint32_t node;    /* of a holder: the node that shall take it; of others: the holder that they see; 0: none */
	bool holds;
	bool witnessed; /* another node has agreed that this one holds it */
	bool leased;    /* its kernel drops the address when the daemon does not renew it */
	bool willing;   /* it would take the address */
	bool hears;     /* neighbours on the link answer it */
	enum dp_fault fault;
	struct ip_addr via; /* its own address on the link, while it may have connections; else none */
};

struct heartbeat {
	uint32_t from, to;
	uint64_t stamp; /* the sender's clock, from a random start */
	uint64_t echo;  /* a stamp of the receiver, which proves that the datagram is recent */
	bool asks;      /* for a heartbeat at once */
	size_t n;
	struct heartbeat_entry entries[HEARTBEAT_ENTRIES];
};

static inline uint64_t heartbeat_key(const struct ip_addr *address)
{
	return hash64(address, sizeof(*address));
}

void heartbeat_encode(const struct heartbeat *h, const uint8_t secret[HEARTBEAT_SECRET], struct buf *out);
/* The node whose secret has to prove a heartbeat for the node to; 0: it is none. Nothing else is read before that proof. */
uint32_t heartbeat_sender(const uint8_t *p, size_t n, uint32_t to);
/* Of bytes that have a sender. */
bool heartbeat_is_signed(const uint8_t *p, size_t n, const uint8_t secret[HEARTBEAT_SECRET]);
/* False: no heartbeat. */
bool heartbeat_decode(const uint8_t *p, size_t n, struct heartbeat *out);
