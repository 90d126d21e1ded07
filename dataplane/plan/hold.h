/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    packets to services that sleep: whose first packet wakes one, which packets wait until a task serves, and
 *          how the others are refused. Pure.
 * Packets: TCP and UDP, over both protocols. Only those that begin a flow are held, one a flow: a repeated one takes its
 *          place.
 * Proof:   sources can be forged, and port scanners send one SYN to each port. So a client from outside has to send its
 *          SYN twice. To make it do so at once, the first one is answered by a SYN-ACK for a wrong number. A socket in
 *          SYN-SENT resets that with the same number and stays as it is (RFC 9293, 3.10.7.3); Linux repeats its SYN
 *          within two ticks, others after a second. Without a reset, a firewall on the way may have dropped the
 *          SYN-ACK: then a SYN that is repeated after its usual time counts, too. A second datagram counts likewise.
 *          While a task of the service drains, the reset may go to that task, so any repeated SYN counts.
 * Bounds:  HOLD_MAX packets, of them HOLD_SERVICE_MAX for one service; HOLD_NS each.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/map.h"
#include "base/net/ip_addr.h"

#define HOLD_MAX 1024
#define HOLD_SERVICE_MAX 256
#define HOLD_PACKET_MAX 1600
#define HOLD_NS (30LL * 1000000000)
#define HOLD_CALL_NS (1LL * 1000000000)  /* a service is called again this often, until it serves */
#define HOLD_REPEAT_NS (700LL * 1000000) /* a packet repeated after this time is no echo of a scan */

enum hold_from { HOLD_OUTSIDE, HOLD_HOST, HOLD_TASK }; /* a client's machine, this one, a task here */

/* The nft driver names to its device by the next hop where a packet came from. six: of an IPv6 packet. */
struct ip_addr hold_way(enum hold_from from, bool six);

enum hold_op_kind {
	HOLD_SEND, /* packet: in the network namespace of the client if that is here, else in the node's */
	HOLD_CALL, /* service: has a client and no task */
};
struct hold_op {
	enum hold_op_kind kind;
	enum hold_from from;
	struct ip_addr client, to; /* addresses in the packet; for HOLD_TASK, it goes into the client's namespace */
	uint64_t service;
	uint8_t *packet; /* an IP packet */
	size_t len;
};
struct hold_ops VEC(struct hold_op);
void hold_ops_fini(struct hold_ops *ops);

struct hold;
/* secret: a random number. */
struct hold *hold_new(uint64_t secret);
void hold_free(struct hold *h);

struct hold_packet {
	const uint8_t *ip;
	size_t len;
	enum hold_from from;
	uint64_t service; /* for which it is */
	bool at_once;     /* its clients need not prove that they are there */
	bool serves;      /* it has a serving task by now */
	bool drains;      /* it has a draining task, which gets the packets that begin no flow */
	bool refuses;     /* It does not sleep, but its tasks are not ready, so nothing waits. */
};
void hold_take(struct hold *h, const struct hold_packet *p, int64_t now, struct hold_ops *out);
/* Sends on what waits for services that have a serving task now. */
void hold_release(struct hold *h, bool (*serves)(void *arg, uint64_t service), void *arg, struct hold_ops *out);
/* Refuses what has waited too long, calls services again. Returns when to call it again; 0: nothing waits. */
int64_t hold_step(struct hold *h, int64_t now, struct hold_ops *out);
/* How many packets wait for the service? */
size_t hold_waiting(const struct hold *h, uint64_t service);

struct hold_counts {
	uint64_t passed;  /* packets that a task got in the end */
	uint64_t refused; /* packets that waited in vain */
	uint64_t full;    /* packets for which there was no room */
	uint64_t unready; /* packets that found no ready task */
};
struct hold_counts hold_counts(const struct hold *h);

/* What hold_take() reads of a packet. False: not one it can hold. */
struct hold_head {
	struct ip_addr src, dst;
	uint16_t sport, dport; /* host order */
	uint8_t proto, tcp;    /* tcp: flags */
	uint32_t seq;
	uint16_t l4, len; /* where the transport header begins, and the packet ends */
};
bool hold_parse(const uint8_t *ip, size_t len, struct hold_head *out);

/* These are the losses that struct hold_counts has as refused, full and unready. */
enum hold_loss { HOLD_LATE, HOLD_FULL, HOLD_UNREADY };
typedef void (*hold_loss_fn)(void *arg, enum hold_loss loss, enum hold_from from, const struct hold_head *p);
/* From now on, fn is called for each packet that is counted as lost. */
void hold_on_loss(struct hold *h, hold_loss_fn fn, void *arg);
