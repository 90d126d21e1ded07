/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the host names that lead a peer to the proxy through the tunnel (docs/internals/vpn.md). Pure. */
#pragma once

#include "dataplane/state/gateway.h"
#include "control/features/vpn/vpn.h"

/* Fills the hosts of all peers. */
void vpn_put_hosts(const struct store *s, struct dp_gateway *g);
/* May this event of a service change them? */
bool vpn_hosts_may_change(const struct store_event *ev);
