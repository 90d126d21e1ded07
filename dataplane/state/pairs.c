/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/pairs.h"

#include "base/net/underlay.h"

static const char *const encrypt_text[] = { "", "auto", "always", "never" };
const struct sch_enum dp_encrypt_names = { encrypt_text, DP_ENCRYPT_MAX };
static const char *const state_text[] = { "changing", "still encrypted", "in clear", "silent" };
const struct sch_enum dp_pair_state_names = { state_text, DP_PAIR_STATE_MAX };

#define T dp_pair_status
SCHEMA(SF(1, ID, "Node", node, SCH_ALWAYS), SF_ENUM(2, "State", state, &dp_pair_state_names, SCH_ALWAYS));
#undef T

#define T dp_pairs
SCHEMA(SF(1, U32, "turn", turn, 0), SF(2, U32, "nodes", nodes, 0), SF(3, U32, "encrypted", encrypted, 0),
       SF(4, U32, "unsettled", unsettled, 0), SF_LIST(5, "listed", listed, dp_pair_status, 0));
#undef T

struct pair_end pair_end_of(const char *addr, const struct str_list *host_addrs)
{
	struct pair_end end = { .addr = addr };
	struct ip_addr wanted;
	if (ip_addr_parse(addr, &wanted, NULL))
		return end;

	for (size_t i = 0; i < host_addrs->n && !end.prefix; i++) {
		struct ip_addr own;
		unsigned prefix;
		if (!ip_addr_parse(host_addrs->v[i], &own, &prefix) && !memcmp(&own, &wanted, sizeof(own)))
			end.prefix = prefix;
	}
	return end;
}

static bool is_public(const struct ip_addr *ip)
{
	return !ip_addr_is_private(ip) && !ip_addr_in_subnet(ip, "127.0.0.0/8") && !ip_addr_in_subnet(ip, "::1/128");
}

static bool is_on_link(const struct ip_addr *own, uint32_t prefix, const struct ip_addr *other)
{
	return prefix && ip_addr_same_prefix(own, other, ip_addr_is_v4(own) ? prefix + 96 : prefix);
}

bool pair_needs_encryption(enum dp_encrypt setting, struct pair_end a, struct pair_end b)
{
	struct ip_addr x, y;
	if (setting != DP_ENCRYPT_AUTO)
		return setting == DP_ENCRYPT_ALWAYS;
	if (ip_addr_parse(a.addr, &x, NULL) || ip_addr_parse(b.addr, &y, NULL))
		return true;
	if (underlay_is_behind_nat(&x) || underlay_is_behind_nat(&y))
		return true;

	bool same_subnet = is_on_link(&x, a.prefix, &y) && is_on_link(&y, b.prefix, &x);
	return !same_subnet && (is_public(&x) || is_public(&y));
}
