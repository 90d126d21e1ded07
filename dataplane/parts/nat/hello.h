/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the datagram by which two nodes find a path to each other (docs/internals/nat.md). It has a fixed size and
 *         ends with an HMAC by a secret of the two. Pure.
 * Order:  addresses and ports in these structs are in host order.
 */
#pragma once

#include "base/core/buf.h"
#include "base/net/ip_addr.h"

#define HELLO_MAGIC 0x006e6174u /* no VXLAN header begins like this */
#define HELLO_SIZE 70
#define HELLO_SECRET 32

/* Where packets to a node are sent: to an address and a port, or with port 0 through the node addr. All zero: nowhere. */
struct nat_path {
	uint32_t addr;
	uint16_t port;
};
static inline bool nat_path_equal(struct nat_path a, struct nat_path b)
{
	return a.addr == b.addr && a.port == b.port;
}
static inline bool nat_path_is_relay(struct nat_path p)
{
	return p.addr && !p.port;
}
void nat_path_encode(struct nat_path p, struct buf *out);
struct nat_path nat_path_decode(struct rd *r);

static inline uint32_t nat_number(const struct ip_addr *ip)
{
	return (uint32_t)ip->b[12] << 24 | (uint32_t)ip->b[13] << 16 | (uint32_t)ip->b[14] << 8 | ip->b[15];
}
static inline struct ip_addr nat_addr(uint32_t n)
{
	return (struct ip_addr){
		{ [10] = 0xff, 0xff, (uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n }
	};
}
/* The MAC address of a node's NAT device. */
void nat_mac(uint32_t node, uint8_t mac[6]);

struct hello {
	uint32_t from, to;    /* data path addresses */
	struct nat_path path; /* by which it is sent */
	uint64_t stamp;       /* the sender's clock; 0: it wants no answer */
	/* Of an answer: path and stamp of the question. */
	struct nat_path echo_path;
	uint64_t echo_stamp;
	/* Where the sender may be reached: as a relay sees it, and in its own network. */
	struct nat_path outside, inside;
	uint8_t depth; /* how many hellos led to this one */
	bool accepts;  /* the sender accepts packets from where the question came */
};

void hello_encode(const struct hello *h, const uint8_t secret[HELLO_SECRET], struct buf *out);
/* The node whose secret has to prove a hello for the node to; 0: it is none. Nothing else is read before that proof. */
uint32_t hello_sender(const uint8_t *p, size_t n, uint32_t to);
bool hello_is_signed(const uint8_t p[HELLO_SIZE], const uint8_t secret[HELLO_SECRET]);
/* False: no hello. */
bool hello_decode(const uint8_t *p, size_t n, struct hello *out);

/* The payload of an IPv4 packet with a UDP header, and its source. NULL: it is none. */
const uint8_t *hello_unwrap(const uint8_t *p, size_t n, struct nat_path *source, size_t *len);
/* Appends a UDP header from port to to_port, for n bytes. */
void hello_put_udp(struct buf *out, uint16_t port, uint16_t to_port, size_t n);
/* Appends the headers, from VXLAN's on, with which the kernel of h's relay routes a hello on like any other packet. */
#define HELLO_RELAY_HEADERS 50
#define NAT_VNI 1
void hello_put_relayed(struct buf *out, const struct hello *h, uint16_t port);
