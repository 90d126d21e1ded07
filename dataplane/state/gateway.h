/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the gateway of the VPN, as its node gets it (docs/internals/vpn.md), and what that node sees of the peers. */
#pragma once

#include "dataplane/state/state.h"

/* The proxy of the gateway's node has this address on a link of its own to the gateway. Only peers can connect to it. */
#define DP_PEERS_PROXY "169.254.0.80"

/* A peer's place on a network, where it also has an endpoint and a service with its id. */
struct dp_grant {
	network_id network;
	char *addr; /* as in dp_endpoint */
	bool ipv6;  /* Its file has the network's IPv6 subnet. */
};

struct dp_peer {
	task_id id;
	struct bytes public_key;
	bool server;        /* Tasks may call it. */
	int64_t expires_at; /* ns since 1970; 0: never */
	char *endpoint;     /* "ADDRESS PORT", from which a gateway has last heard it; may be NULL */
	SCH_LIST(struct dp_grant) grants;
	/* This maps its address on each network that is gone to that network's gateway, which its file may have as name server. */
	struct str_map resolvers;
	struct str_map hosts; /* a host name that is open to it -> the gateway address by which it reaches the proxy */
};

/* Only the node that runs it gets it. It has an endpoint with its id on the ingress network. */
struct dp_gateway {
	task_id id;
	network_id ingress;
	char *addr;
	uint32_t port;
	struct bytes public_key;
	struct bytes private_key; /* It is taken out before the state is saved. */
	SCH_LIST(struct dp_peer) peers;
};
extern const struct schema dp_gateway_schema;

struct dp_peer_status {
	task_id id;
	char *problem;     /* why it cannot be served; NULL: it is */
	char *endpoint;    /* as in dp_peer; NULL until a handshake with this gateway */
	int64_t handshake; /* ns since 1970; 0: none with this gateway */
	uint64_t received, sent;
};
struct dp_gateway_status {
	bool runs;
	char *problem; /* why it does not; may be NULL */
	SCH_LIST(struct dp_peer_status) peers;
};
extern const struct schema dp_gateway_status_schema;
