/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the parts of mesh.allow.from and mesh.allow.to that name peers of the VPN, as "vpn:laptop:5432". Nodes know a peer as
 *       a service that is called "vpn:laptop", so a parsed rule has that text as its service. Pure.
 */
#pragma once

#include "control/model/network/vpn.h"

constexpr size_t MD_PEER_NAME_MAX = 63; /* of a label in DNS */

/* A name of digits alone is not valid, because "vpn:5432" is a port of the service vpn. */
bool md_peer_name_is_valid(const char *name);
/* Returns what follows "vpn:" if the text names a peer, with a port or without. Else, and for NULL, it returns NULL. */
const char *md_peer_named(const char *text);
/* Does mesh.allow.to let the tasks call this port of the peer? called: "vpn:nas". */
bool md_allows_call_to_peer(const struct str_map *labels, const char *called, uint32_t port);
