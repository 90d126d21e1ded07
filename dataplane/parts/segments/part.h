/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  serves what programs in tasks need besides connections: multicast and routers (segments.h), datagrams from a
 *        published port (senders.h), and the gateways of bridge networks as addresses of the machine.
 * Owner: the nftables tables "<mark>_udp" and "<mark>_seg", which exist only while they have content; the IPv4
 *        addresses of scope host on the tunnel device; fixed neighbour entries for routers, inside tasks.
 */
#pragma once

#include "dataplane/parts/part.h"

extern const struct part segments_part;
