/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  makes this node take packets for all addresses of the cluster, gives the holder (holder.h) its view, and reports
 *        what that says.
 * Owner: the local routes of dataplane/netlink/held.h, and the settings of quiet.h.
 */
#pragma once

#include "dataplane/parts/part.h"

/* Have the addresses changed, so that the next pass needs a look at the machine first? */
bool addresses_need_look(const struct addresses_part *self);
/* True: this node holds it. Else end is the tunnel's end at the holder, or none if that is not known. */
bool addresses_holder(const struct addresses_part *self, const struct ip_addr *address, struct ip_addr *end);
/* These do the work of dp_addresses_resign() and dp_addresses_proxy_fault(). Any thread. */
void addresses_resign(struct addresses_part *self, bool machine_stops);
void addresses_proxy_fault(struct addresses_part *self, enum dp_fault fault, bool certain, bool unknown);
