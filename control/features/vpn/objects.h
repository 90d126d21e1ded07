/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what nodes get of the VPN. The gateway is a service with one endpoint on the ingress network, and each peer is one
 *       on each of its networks. So nodes of any version route to them. Only the gateway's node gets the keys. Pure.
 */
#pragma once

#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/dispatcher/world.h"

extern const struct world_kind vpn_kinds[];
void vpn_mark(struct disp *d, const struct store_event *ev);
