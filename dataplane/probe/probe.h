/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   sends probes (bpf/abi.h, struct abi_probe) to the tunnel port of other nodes, and reads what their kernels return.
 * Owner:  a struct prober is two sockets: one of UDP that sends, and a packet socket that reads answers at the VXLAN
 *         device, in front of both drivers and of the machine's firewall.
 * Way:    each packet is first offered to the WireGuard device, whose program takes it if the pair of nodes is encrypted. So
 *         a prober needs no daemon to know the way.
 * Thread: one at a time. Only closing blocks, for some milliseconds.
 */
#pragma once

#include "base/core/buf.h"
#include "base/net/ip_addr.h"

/* Sizes are those of the whole packet, outer headers included. */
#define PROBE_SIZE_MIN 128
#define PROBE_SIZE_MAX 9216

/* Appends the UDP payload of a probe of the node self (its name, base/net/underlay.h). Pure. */
void probe_put(struct buf *out, const struct ip_addr *self, unsigned size, uint64_t token);
/* Is this Ethernet frame a probe of self that has come back? Pure. */
bool probe_parse(const uint8_t *frame, size_t len, const struct ip_addr *self, uint64_t *token);

/*
 * Appends the UDP payload of a message for the daemon of node (its name). It has the form of that node's own probe on its
 * way back, so both drivers of every release show it to the packet socket and do nothing else with it. Pure.
 */
#define PROBE_MESSAGE_MAX 1104
void probe_put_message(struct buf *out, const struct ip_addr *node, const void *p, size_t n);

struct probe_arrival {
	uint64_t token;  /* of an answer */
	uint32_t kind;   /* of an answer: enum abi_probe_kind */
	uint32_t answer; /* of an answer: enum abi_probe_answer */
	size_t len;      /* of a message; 0: it is an answer */
	uint8_t message[PROBE_MESSAGE_MAX];
};
/* The same as probe_parse(), for answers and messages. Pure. */
bool probe_parse_arrival(const uint8_t *frame, size_t len, const struct ip_addr *self, struct probe_arrival *out);

/* Appends the IP packet that takes a UDP payload through WireGuard to a node's tunnel. The addresses are names. Pure. */
void probe_put_outer(struct buf *out, const struct ip_addr *self, const struct ip_addr *node, uint16_t port,
                     const struct buf *payload);

struct prober_config {
	struct ip_addr source; /* the address of this machine from which tunnels leave */
	struct ip_addr self;
	uint16_t port;
	int vxlan_ifindex;
	bool by_stack; /* the other node's programs leave the probes to its firewall and its VXLAN device */
	bool messages; /* it reads them, too */
};

struct abi_offer;
/* For TCP shortcuts. Appends the UDP payload of a probe that offers one. Pure. */
void probe_put_offer(struct buf *out, const struct ip_addr *self, const struct abi_offer *offer, uint64_t token);
/* A stream, without its node, whose segments the receiver answers with PROBE_PASSED. Pure. */
struct abi_stream probe_stream(const struct ip_addr *self);
/* Appends an IP packet for a raw socket: a segment on the shortcut of an offer. Pure. */
void probe_put_segment(struct buf *out, const struct prober_config *c, const struct abi_offer *offer, unsigned size,
                       uint64_t token);

struct prober;
[[nodiscard]] int prober_open(const struct prober_config *c, struct prober **out, struct mesh_err *err);
void prober_close(struct prober *p); /* NULL is fine */
/* Readable when there are answers, also to other probers of this node. */
int prober_fd(const struct prober *p);
/* 0 or -errno. The packet is never fragmented here: -EMSGSIZE. */
[[nodiscard]] int prober_send(struct prober *p, const struct ip_addr *node, unsigned size, uint64_t token);
/* Sends a small probe in clear or encrypted, whatever the pair does. 0 or -errno. */
[[nodiscard]] int prober_test_way(struct prober *p, const struct ip_addr *node, bool encrypted, uint64_t token);
/* The token of the next answer. False: there is none. */
bool prober_read(struct prober *p, uint64_t *token);
/* Nothing proves the sender of a message. 0 or -errno. */
[[nodiscard]] int prober_send_message(struct prober *p, const struct ip_addr *node, const void *message, size_t n);
/* Both return 0 or -errno. */
int prober_send_offer(struct prober *p, const struct abi_offer *offer, uint64_t token);
int prober_send_segment(struct prober *p, const struct abi_offer *offer, unsigned size, uint64_t token);
/* The next answer or message. False: there is none. */
bool prober_take(struct prober *p, struct probe_arrival *out);
