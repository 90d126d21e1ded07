/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/gateway.h"

#define T dp_grant
static SCHEMA(SF(1, ID, "network", network, 0), SF(2, STR, "addr", addr, 0), SF(3, BOOL, "ipv6", ipv6, 0));
#undef T

#define T dp_peer
static SCHEMA(SF(1, ID, "id", id, 0),
              SF(2, BYTES, "public_key", public_key, 0),
              SF(3, BOOL, "server", server, 0),
              SF(4, I64, "expires_at", expires_at, 0),
              SF(5, STR, "endpoint", endpoint, 0),
              SF_LIST(6, "grants", grants, dp_grant, 0),
              SF(8, MAP, "resolvers", resolvers, 0),
              SF(7, MAP, "hosts", hosts, 0));
#undef T

#define T dp_gateway
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, ID, "ingress", ingress, 0),
       SF(3, STR, "addr", addr, 0),
       SF(4, U32, "port", port, 0),
       SF(5, BYTES, "public_key", public_key, 0),
       SF(6, BYTES, "private_key", private_key, SCH_SECRET),
       SF_LIST(7, "peers", peers, dp_peer, 0));
#undef T

#define T dp_peer_status
static SCHEMA(SF(1, ID, "id", id, 0),
              SF(2, STR, "problem", problem, 0),
              SF(3, STR, "endpoint", endpoint, 0),
              SF(4, I64, "handshake", handshake, 0),
              SF(5, U64, "received", received, 0),
              SF(6, U64, "sent", sent, 0));
#undef T

#define T dp_gateway_status
SCHEMA(SF(1, BOOL, "runs", runs, 0), SF(2, STR, "problem", problem, 0), SF_LIST(3, "peers", peers, dp_peer_status, 0));
#undef T
