/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the tables "ip <mark>_private" and "ip6 <mark>_private" of both drivers. Rules that are made for Docker find
 *         containers by their private addresses. If a client's first packet was translated to any other address, it has
 *         a private one while it passes the forward chains of others.
 * Thread: one at a time; blocks for a few kernel round trips.
 */
#pragma once

#include "dataplane/netlink/nfnl.h"

/* Makes the table unless it is there as it should be, or removes it. */
[[nodiscard]] int fw_private_keep(struct nfnl *l, const char *mark, bool six, bool wanted, struct mesh_err *err);
