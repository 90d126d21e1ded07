/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of the VPN share (docs/internals/vpn.md). Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/network/vpn.h"

#define VPN_CALL "vpn" /* The gateway's node answers it with a struct dp_gateway_status. */

/* Returns NULL unless the VPN is enabled. */
static inline const struct md_vpn *vpn_enabled(const struct store *s)
{
	const struct md_vpn *v = store_get(s, STORE_VPN, MD_VPN_ID);
	return v && v->enabled ? v : NULL;
}

/* Returns the network to which the grant leads now, or NULL. */
static inline const struct md_network *grant_network(const struct store *s, const struct md_grant *g)
{
	const struct md_network *n = store_by_name(s, STORE_NETWORK, g->network);
	return md_grant_fits(g, n) ? n : NULL;
}
