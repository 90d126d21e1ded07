/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>

#include "dataplane/state/state.h"

#include <netinet/in.h>

#include "base/core/map.h"
#include "dataplane/state/dns.h"
#include "dataplane/state/gateway.h"

static const char *const state_text[] = { "starting", "serving", "draining" };
const struct sch_enum dp_backend_state_names = { state_text, DP_BACKEND_STATE_MAX };
static const char *const kind_text[] = { "node",    "network",   "service", "endpoint", "bans", "former",
	                                 "address", "bandwidth", "member",  "gateway",  "dns" };
static const struct sch_enum kind_names = { kind_text, DP_KIND_MAX };

#define T dp_node
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, STR, "hostname", hostname, 0),
       SF(3, STR, "addr", addr, 0),
       SF(4, BYTES, "wireguard", wireguard, 0),
       SF(5, BYTES, "second", second, 0),
       SF(6, U32, "turn", turn, 0),
       SF(7, U32, "step", step, 0),
       SF(8, BYTES, "hello_key", hello_key, 0),
       SF(9, BYTES, "secret", secret, SCH_SECRET),
       SF(10, BOOL, "missed", missed, 0),
       SF(11, MAP, "labels", labels, 0),
       SF(13, BOOL, "answers", answers, 0),
       SF(14, U32, "prefix", prefix, 0),
       SF_ENUM(15, "encrypt", encrypt, &dp_encrypt_names, 0),
       SF(16, U32, "encrypt_turn", encrypt_turn, 0),
       SF(17, U32, "joined_turn", joined_turn, 0),
       SF(18, BOOL, "has_nft", has_nft, 0));
#undef T
#define T dp_lan
SCHEMA(SF(1, STR, "driver", driver, 0),
       SF(2, STR, "parent", parent, 0),
       SF(3, STR, "mode", mode, 0),
       SF(4, STR, "flag", flag, 0),
       SF(5, STR, "gateway", gateway, 0),
       SF(6, STR, "gateway6", gateway6, 0),
       SF(7, BOOL, "internal", internal, 0));
#undef T
#define T dp_network
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, STR, "name", name, 0),
       SF(3, U32, "vni", vni, 0),
       SF(4, STR, "subnet", subnet, 0),
       SF(5, STR, "gateway", gateway, 0),
       SF(6, BOOL, "internal", internal, 0),
       SF(7, BOOL, "ingress", ingress, 0),
       SF(8, U32, "mtu", mtu, 0),
       SF(9, STR, "subnet6", subnet6, 0),
       SF(10, BOOL, "closed", closed, 0),
       SF(11, BOOL, "ipv6_only", ipv6_only, 0),
       SF(12, BOOL, "routed", routed, 0),
       SF(13, STR, "source", source, 0),
       SF(14, BOOL, "multicast", multicast, 0),
       SF(15, BYTES, "object", object, 0),
       SF(16, BOOL, "lan", lan, 0));
#undef T
#define T dp_endpoint
SCHEMA(SF(1, ID, "task", task, 0),
       SF(2, ID, "network", network, 0),
       SF(3, ID, "service", service, 0),
       SF(4, ID, "node", node, 0),
       SF(5, STR, "addr", addr, 0),
       SF_ENUM(6, "state", state, &dp_backend_state_names, 0),
       SF(7, U32, "weight", weight, 0),
       SF(8, STRS, "names", names, 0),
       SF(9, BOOL, "runs", runs, 0),
       SF(10, STR, "silent", silent, 0),
       SF(11, STR, "hostname", hostname, 0),
       SF(12, BOOL, "router", router, 0),
       SF(13, U32, "http_port", http_port, 0),
       SF(14, BOOL, "proxy", proxy, 0),
       SF(15, BOOL, "proxy_only", proxy_only, 0),
       SF(16, BOOL, "encrypted", encrypted, 0),
       SF(30, BOOL, "unready", unready, 0),
       SF(20, BOOL, "suspected", suspected, 0),
       SF(21, STR, "addr6", addr6, 0),
       SF_LIST(22, "ports", ports, dp_port_state, 0),
       SF(31, STR, "listens", listens, 0));
#undef T
static const char *const proto_text[IPPROTO_SCTP + 1] = {
	[0] = "", [IPPROTO_TCP] = "tcp", [IPPROTO_UDP] = "udp", [IPPROTO_SCTP] = "sctp"
};
const struct sch_enum dp_protocol_names = { proto_text, IPPROTO_SCTP + 1 };
#define T dp_port
static SCHEMA(SF(1, U32, "published", published, 0),
              SF(2, U32, "target", target, 0),
              SF_NAMED(3, "protocol", protocol, &dp_protocol_names, 0),
              SF(4, STRS, "addresses", addresses, 0));
#undef T
static const char *const local_text[] = { "off", "prefer", "require" };
const struct sch_enum dp_local_names = { local_text, DP_LOCAL_MAX };
static const char *const wake_text[DP_WAKE_MAX] = { "off", "handshake", "syn", "lookup" };
const struct sch_enum dp_wake_names = { wake_text, DP_WAKE_MAX };
#define T dp_share
static SCHEMA(SF(1, ID, "service", service, 0), SF(2, U32, "weight", weight, 0));
#undef T
#define T dp_split_range
static SCHEMA(SF(1, STR, "range", range, 0), SF(2, ID, "service", service, 0), SF(3, BOOL, "ended", ended, 0));
#undef T
#define T dp_rule
static SCHEMA(SF(1, BOOL, "to", to, 0),
              SF(2, ID, "service", service, 0),
              SF(3, STR, "range", range, 0),
              SF(4, U32, "port", port, 0));
#undef T
#define T dp_name_rule
static SCHEMA(SF(1, STR, "name", name, 0), SF(2, U32, "port", port, 0));
#undef T
#define T dp_service
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, ID, "network", network, 0),
       SF(3, STR, "name", name, 0),
       SF(4, STRS, "aliases", aliases, 0),
       SF(5, STR, "vip", vip, 0),
       SF_LIST(6, "ports", ports, dp_port, 0),
       SF(7, BOOL, "direct_return", direct_return, 0),
       SF(8, U32, "affinity_s", affinity_s, 0),
       SF_ENUM(9, "local", local, &dp_local_names, 0),
       SF(10, STRS, "sources", sources, 0),
       SF(11, STRS, "addresses", addresses, 0),
       SF_LIST(12, "split", split, dp_share, 0),
       SF_ENUM(13, "wake", wake, &dp_wake_names, 0),
       SF(14, U32, "measured", measured, 0),
       SF(15, BOOL, "encrypted", encrypted, 0),
       SF(16, U32, "ruled", policy, 0),
       SF_LIST(17, "rules", rules, dp_rule, 0),
       SF(18, BOOL, "stopped", stopped, 0),
       SF_LIST(19, "split_ranges", split_ranges, dp_split_range, 0),
       SF(20, STRS, "near", near, 0),
       SF(21, STR, "stack", stack, 0),
       SF(24, BOOL, "stateful", stateful, 0),
       SF(25, U32, "direct", direct, 0),
       SF_LIST(26, "names", names, dp_name_rule, 0),
       SF(27, STRS, "inside", inside, 0),
       SF(31, MAP, "srv", srv, 0));
#undef T
#define T dp_member
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, ID, "network", network, 0),
       SF(3, ID, "service", service, 0),
       SF(4, STR, "name", name, 0),
       SF(5, STR, "addr", addr, 0),
       SF(6, STR, "addr6", addr6, 0),
       SF(7, U32, "rank", rank, 0));
#undef T
#define T dp_bandwidth
SCHEMA(SF(1, ID, "service", service, 0),
       SF(2, U64, "in", bits_per_s[DP_IN], 0),
       SF(3, U64, "out", bits_per_s[DP_OUT], 0));
#undef T
#define T dp_bans
SCHEMA(SF(1, ID, "id", id, 0), SF(2, STRS, "addresses", addresses, 0));
#undef T
#define T dp_former
SCHEMA(SF(1, ID, "task", task, 0),
       SF(2, ID, "network", network, 0),
       SF(3, ID, "service", service, 0),
       SF(4, STR, "addr", addr, 0),
       SF(5, I64, "until", until, 0));
#undef T
#define T dp_address
SCHEMA(SF(1, ID, "id", id, 0),
       SF(2, STR, "addr", addr, 0),
       SF(3, STRS, "nodes", nodes, 0),
       SF(4, U64, "turn", turn, 0),
       SF(5, BOOL, "checking", checking, 0),
       SF(6, BOOL, "routed", routed, 0),
       SF(7, STRS, "senders", senders, 0));
#undef T
static const char *const address_text[DP_ADDRESS_STATE_MAX] = { "off-link", "checking", "standby",
	                                                        "held",     "passing",  "conflict" };
const struct sch_enum dp_address_state_names = { address_text, DP_ADDRESS_STATE_MAX };
#define T dp_address_status
SCHEMA(SF(1, ID, "id", id, 0),
       SF_ENUM(2, "state", state, &dp_address_state_names, 0),
       SF(3, U64, "turn", turn, 0),
       SF(4, STR, "link", link, 0),
       SF(5, STR, "detail", detail, 0),
       SF(6, U64, "claims", claims, 0),
       SF(7, STR, "addr", addr, 0),
       SF(8, BOOL, "routed", routed, 0),
       SF(9, U32, "fault", fault, 0));
#undef T
#define T dp_change
SCHEMA(SF_ENUM(1, "kind", kind, &kind_names, 0),
       SF(2, BOOL, "del", del, 0),
       SF_PTR(3, "node", node, dp_node, 0),
       SF_PTR(4, "network", network, dp_network, 0),
       SF_PTR(5, "service", service, dp_service, 0),
       SF_PTR(6, "endpoint", endpoint, dp_endpoint, 0),
       SF_PTR(7, "bans", bans, dp_bans, 0),
       SF_PTR(8, "former", former, dp_former, 0),
       SF_PTR(9, "address", address, dp_address, 0),
       SF_PTR(10, "bandwidth", bandwidth, dp_bandwidth, 0),
       SF_PTR(11, "member", member, dp_member, 0),
       SF_PTR(12, "gateway", gateway, dp_gateway, 0),
       SF_PTR(13, "dns", dns, dp_dns, 0));
#undef T
#define T dp_delta
SCHEMA(SF(1, U64, "version", version, 0),
       SF(2, BOOL, "snapshot", snapshot, 0),
       SF(3, ID, "self", self, 0),
       SF_LIST(4, "changes", changes, dp_change, 0));
#undef T

void dp_mac_of(const struct ip_addr *ip, uint8_t mac[6])
{
	mac[0] = 0x02;
	mac[1] = 0x42;
	if (ip_addr_is_v4(ip)) {
		memcpy(mac + 2, ip->b + 12, 4);
		return;
	}
	uint32_t h = hash32(ip->b, 16);
	mac[1] = 0x46;
	memcpy(mac + 2, &h, 4);
}

static const uint8_t no_mac[6];

void dp_mac_given(const uint8_t given[6], const struct ip_addr *ip, uint8_t mac[6])
{
	if (memcmp(given, no_mac, 6) == 0)
		dp_mac_of(ip, mac);
	else
		memcpy(mac, given, 6);
}

bool dp_mac_parse(const char *text, uint8_t mac[6])
{
	unsigned b[6];
	int end = 0;
	if (strlen(text) != 17 || strspn(text, "0123456789abcdefABCDEF:-") != 17 ||
	    (sscanf(text, "%2x:%2x:%2x:%2x:%2x:%2x%n", &b[0], &b[1], &b[2], &b[3], &b[4], &b[5], &end) != 6 &&
	     sscanf(text, "%2x-%2x-%2x-%2x-%2x-%2x%n", &b[0], &b[1], &b[2], &b[3], &b[4], &b[5], &end) != 6) ||
	    end != 17)
		return false;
	for (unsigned i = 0; i < 6; i++)
		mac[i] = (uint8_t)b[i];
	return !(mac[0] & 1) && memcmp(mac, no_mac, 6) != 0; /* an odd first byte is that of a group */
}

void dp_mac_format(const uint8_t mac[6], char out[18])
{
	snprintf(out, 18, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
}

bool dp_has_ipv6(const struct str_list *addrs)
{
	struct ip_addr ip;
	unsigned prefix;
	for (size_t i = 0; i < addrs->n; i++) /* 2000::/3 or fc00::/7 */
		if (ip_addr_parse(addrs->v[i], &ip, &prefix) == 0 && (ip.b[0] >> 5 == 1 || ip.b[0] >> 1 == 0x7e))
			return true;
	return false;
}

static bool address_meets(const char *a, const char *b)
{
	struct ip_addr x, y;
	if (strchr(a, '/') || strchr(b, '/') || ip_addr_parse(a, &x, NULL) || ip_addr_parse(b, &y, NULL))
		return true;
	if (streq(a, DP_ALL_IPV4) || streq(b, DP_ALL_IPV4))
		return ip_addr_is_v4(&x) && ip_addr_is_v4(&y);
	return memcmp(&x, &y, sizeof(x)) == 0;
}

bool dp_addresses_meet(const struct str_list *a, const struct str_list *b)
{
	for (size_t i = 0; i < a->n; i++)
		for (size_t k = 0; k < b->n; k++)
			if (address_meets(a->v[i], b->v[k]))
				return true;
	return !a->n || !b->n;
}

void dp_endpoint_set_unready(struct dp_endpoint *e)
{
	e->unready = true;
	e->suspected = false;
	if (e->state == DP_SERVING)
		e->state = DP_DRAINING;
}
