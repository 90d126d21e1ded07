/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/vpn.h"

#include "base/core/mem.h"
#include "control/model/objects/network.h"

#define T md_vpn
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, BOOL, "Enabled", enabled, SCH_ALWAYS),
       SF(3, U32, "Port", port, SCH_ALWAYS | SCH_SINCE(25)),
       SF(4, STR, "Endpoint", endpoint, 0),
       SF(5, BYTES, "private_key", private_key, SCH_INTERNAL),
       SF(6, BYTES, "PublicKey", public_key, SCH_READONLY),
       SF(7, ID, "NodeID", node, SCH_READONLY),
       SF(8, ID, "ingress", ingress, SCH_INTERNAL),
       SF(9, STR, "addr", addr, SCH_INTERNAL),
       SF(10, MAP, "endpoints", endpoints, SCH_INTERNAL));
#undef T

#define T md_grant
SCHEMA(SF(1, STR, "Network", network, SCH_ALWAYS),
       SF(2, STR, "Subnet", subnet, SCH_READONLY),
       SF(3, STR, "Gateway", gateway, SCH_READONLY),
       SF(4, STR, "Subnet6", subnet6, SCH_READONLY),
       SF(5, BOOL, "IPv6Only", ipv6_only, SCH_READONLY),
       SF(6, STR, "Address", addr, SCH_READONLY));
#undef T

#define T md_peer
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF(2, STR, "Name", name, SCH_ALWAYS | SCH_SINCE(25)),
       SF(3, BYTES, "PublicKey", public_key, SCH_ALWAYS),
       SF(4, BOOL, "Server", server, SCH_ALWAYS),
       SF(5, TIME, "ExpiresAt", expires_at, 0),
       SF_LIST(6, "grants", grants, md_grant, SCH_INTERNAL));
#undef T

bool md_grant_fits(const struct md_grant *g, const struct md_network *n)
{
	if (!n || !n->vni || !n->ipam.configs.n || n->spec.ingress || !streq(n->spec.name, g->network))
		return false;

	const struct md_ipam_config *c = &n->ipam.configs.v[0];
	return streq(c->subnet, g->subnet) && streq(c->gateway, g->gateway) && n->spec.ipv4_disabled == g->ipv6_only;
}

bool md_grant_fits6(const struct md_grant *g, const struct md_network *n)
{
	return md_grant_fits(g, n) && streq(n->spec.ipv6_enabled ? md_network_subnet6(n) : NULL, g->subnet6);
}
