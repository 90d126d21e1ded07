/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the VPN and its peers, as they are stored (docs/internals/vpn.md). */
#pragma once

#include "control/model/objects/common.h"

#define MD_VPN_ID "0000000000000000000000vpn"
#define MD_VPN_NAME "vpn"
#define MD_GATEWAY_NAME "(vpn)"        /* Reports give it to the gateway. No service can have it. */
#define MD_PEER_PREFIX "vpn:"          /* Policies and reports put it before a peer's name. */
#define MD_PEER_DOMAIN ".vpn.internal" /* Tasks call a server by its name and this. */
constexpr uint32_t MD_VPN_PORT = 51820;
constexpr size_t MD_PEERS_MAX = 250;
constexpr size_t MD_GRANTS_MAX = 16;

/* It stays while the VPN is disabled, so that the peers' files work again afterwards. */
struct md_vpn {
	struct md_meta meta;
	bool enabled;
	uint32_t port;  /* UDP, on every node */
	char *endpoint; /* the host name or address that new files get; NULL: one is chosen for each */
	struct bytes private_key, public_key;
	/* The leader sets the rest. */
	node_id node; /* has the gateway; empty: no node can */
	network_id ingress;
	char *addr;               /* of the gateway on that network */
	struct str_map endpoints; /* id of a peer -> "ADDRESS PORT", from which it was last heard */
};

/* A network that a peer may reach. The peer's file has these addresses, so they never change. */
struct md_grant {
	char *network; /* a name, so that the grant outlasts the network */
	char *subnet, *gateway;
	char *subnet6;  /* NULL: no IPv6 */
	bool ipv6_only; /* as in dp_network */
	char *addr;     /* IPv4, without a prefix; NULL: the leader has not found one yet */
};

struct md_peer {
	struct md_meta meta;
	char *name;
	struct bytes public_key;
	bool server;        /* Tasks may call it. */
	int64_t expires_at; /* 0: never */
	SCH_LIST(struct md_grant) grants;
};

extern const struct schema md_vpn_schema, md_grant_schema, md_peer_schema;

static inline bool peer_has_expired(const struct md_peer *p, int64_t now)
{
	return p->expires_at && p->expires_at <= now;
}

struct md_network;
/* Is n the network of the grant, with the IPv4 subnet that the peer's file has? n may be NULL. */
bool md_grant_fits(const struct md_grant *g, const struct md_network *n);
/* The same for its IPv6 subnet. */
bool md_grant_fits6(const struct md_grant *g, const struct md_network *n);
