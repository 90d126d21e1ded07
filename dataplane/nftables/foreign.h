/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what meshd shares with other users of nftables (dockerd, ufw, firewalld, an operator): the generation of the
 *         ruleset, and the chain FORWARD of iptables (dataplane/parts/firewall/ruleset.h).
 * Thread: one at a time; blocks for a kernel round trip.
 */
#pragma once

#include "dataplane/netlink/nfnl.h"

#define SHARED_TABLE "filter"
#define SHARED_CHAIN "FORWARD"

/* The ruleset's generation, which every change raises. */
[[nodiscard]] int foreign_generation(struct nfnl *l, uint32_t *out);
