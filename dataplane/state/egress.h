/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: divides the source ports of an address of the cluster among the nodes that send from it. A node's range follows
 *       from its index in dp_address.senders, where "" keeps an index free. Pure.
 */
#pragma once

#include "base/net/ip_addr.h"

#define EGRESS_SENDERS_MAX 96

struct egress_ports {
	unsigned first, n;
};

/* n is a power of two that divides first. The ports from 30000 to 32767, which managers give to services, are left out. */
static inline struct egress_ports egress_ports_of(size_t sender)
{
	unsigned i = (unsigned)sender;
	if (i < 8)
		return (struct egress_ports){ 65536 - (i + 1) * 4096, 4096 };
	if (i < 32)
		return (struct egress_ports){ 29696 - (i - 7) * 1024, 1024 };
	return (struct egress_ports){ 5120 - (i - 31) * 64, 64 };
}

/* An address that stands for something on the holder. No network uses 0.128.0.0/16 or 100::/64. */
static inline struct ip_addr egress_alias(bool six, size_t high, size_t low)
{
	static const struct ip_addr bases[2] = { { { [10] = 0xff, 0xff, 0, 128 } }, { { 1, [9] = 1, [13] = 128 } } };
	struct ip_addr ip = bases[six];
	ip.b[14] = (uint8_t)high;
	ip.b[15] = (uint8_t)low;
	return ip;
}

/* The next hop of all routes of egress into the tunnel. It is never on a wire. */
static inline struct ip_addr egress_gateway(bool six)
{
	return egress_alias(six, 255, 254);
}

/* The holder returns each datagram that another node's task sends to this address and port, for "meshctl doctor". */
#define EGRESS_ECHO_PORT 10
static inline struct ip_addr egress_echo(bool six)
{
	return egress_alias(six, 255, 253);
}
