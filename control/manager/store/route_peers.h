/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: decides which peers of the VPN a route is open to. The front door and the VPN both go by it. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/network/vpn.h"
#include "control/model/objects/service.h"

/* options are those of a route of that service. */
bool route_admits_peer(const struct store *s, const struct md_service_spec *service, const struct str_map *options,
                       const struct md_peer *p);
