/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the rules that find the client behind other proxies. After them, HAProxy's "src" is that client, and the headers
 *       X-Forwarded-For and X-Forwarded-Proto are the door's own. A cluster that trusts no proxy pays for none. Pure.
 */
#pragma once

#include "control/features/door/haproxy/want.h"
#include "dataplane/state/gateway.h"

/* This condition holds for the connections of the VPN's peers. The door's own unix sockets pass the address on. */
#define DOOR_BY_VPN "{ dst " DP_PEERS_PROXY " }"
#define DOOR_VPN_LISTENER "vpn"

/* Fills trusted, proxy_protocol and access_log, which must be empty. setup may be NULL. */
void door_clients_plan(struct door_want *w, const struct md_door_setup *setup);
/* Does a connection from this address carry the requests of others? */
bool door_clients_is_proxy(const struct door_want *w, const struct ip_addr *peer);

/* Appends a frontend's rules for a new connection: bans, and the PROXY protocol. */
void door_clients_connection(const struct door_want *w, struct buf *out);
/* Appends the rules for a request: bans, and the headers that name the client. They read sess.address and sess.scheme. */
void door_clients_request(const struct door_want *w, enum door_frontend frontend, struct buf *out);
