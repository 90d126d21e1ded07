/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the nftables rules in the gateway's namespace. WireGuard proves a packet's source, and its routes
 *        (netlink/peer_routes.h) lead only to that address's subnet. The rules do the rest:
 *        1. A peer that has expired exchanges nothing, also while no daemon runs.
 *        2. A peer reaches no peer, and no node. Port 53 of a network's gateway leads to the peer's own resolver.
 *        3. A peer gets only packets of the network on which it has that address.
 *        4. Only a server gets packets that are no answers.
 *        5. For a peer with host names, ports 80 and 443 of a network's gateway lead to the proxy (proxy_link.h).
 * Pure.
 */
#pragma once

#include "base/core/buf.h"
#include "base/net/ip_addr.h"

/* One address of a peer. */
struct rules_address {
	struct ip_addr addr, gateway;
	unsigned prefix;    /* of its family */
	const char *device; /* on its network; NULL while that is gone */
	bool names_only;    /* The network is gone or has no IPv4, so this address serves only to ask the resolver. */
	bool server;
	bool has_hosts;  /* Some host name is open to the peer. */
	int64_t left_ms; /* until the peer expires; 0: it never does */
	uint16_t dns_udp_port, dns_tcp_port;
};

struct rules_in {
	const char *table;
	const char *tunnel, *ingress; /* names of devices */
	const char *resolver;         /* an IPv4 address of the namespace */
	const struct rules_address *addresses;
	size_t n;
};

/* Appends one transaction, which replaces the rules of one protocol. */
void rules_write(const struct rules_in *in, bool ipv6, struct buf *out);
