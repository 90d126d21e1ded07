/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/peer_routes.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include "dataplane/netlink/policy_routes.h"
#include "dataplane/netlink/rtnl.h"

constexpr uint8_t PROTOCOL = 77; /* WIRE_PROTOCOL */

static uint8_t size_of(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) ? 4 : 16;
}

static uint8_t family_of(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) ? AF_INET : AF_INET6;
}

static void put_address(struct nlmsghdr *h, uint16_t type, const struct ip_addr *ip)
{
	mnl_attr_put(h, type, size_of(ip), ip->b + 16 - size_of(ip));
}

/* An IPv6 address ends with the IPv4 one, which no other peer has. */
static uint32_t table_of(const struct ip_addr *ip)
{
	uint32_t last;
	memcpy(&last, ip->b + 12, sizeof(last));
	return ntohl(last);
}

static struct ip_addr subnet_of(const struct peer_route *r)
{
	struct ip_addr subnet = r->addr;
	for (unsigned bit = 128 - 8u * size_of(&subnet) + r->prefix; bit < 128; bit++)
		subnet.b[bit / 8] &= (uint8_t)~(0x80 >> bit % 8);
	return subnet;
}

static int change_rule(struct mnl_socket *s, int type, const struct ip_addr *from)
{
	struct rtnl_request room;
	const struct fib_rule_hdr head = { .family = family_of(from),
		                           .src_len = 8 * size_of(from),
		                           .action = FR_ACT_TO_TBL };
	struct nlmsghdr *h = rtnl_request(&room, type, type == RTM_NEWRULE ? NLM_F_CREATE : 0, &head, sizeof(head));

	put_address(h, FRA_SRC, from);
	mnl_attr_put_u32(h, FRA_TABLE, table_of(from));
	mnl_attr_put_u32(h, FRA_PRIORITY, POLICY_BEFORE_MAIN);
	mnl_attr_put_u8(h, FRA_PROTOCOL, PROTOCOL);
	return rtnl_talk(s, h, NULL, NULL);
}

static int change_route_to(struct mnl_socket *s, int type, const struct ip_addr *to, int tunnel)
{
	struct rtnl_request room;
	const struct rtmsg head = { .rtm_family = family_of(to),
		                    .rtm_dst_len = 8 * size_of(to),
		                    .rtm_table = RT_TABLE_MAIN,
		                    .rtm_protocol = PROTOCOL,
		                    .rtm_scope = RT_SCOPE_LINK,
		                    .rtm_type = RTN_UNICAST };
	int flags = type == RTM_NEWROUTE ? NLM_F_CREATE | NLM_F_REPLACE : 0;
	struct nlmsghdr *h = rtnl_request(&room, type, flags, &head, sizeof(head));

	put_address(h, RTA_DST, to);
	mnl_attr_put_u32(h, RTA_OIF, (uint32_t)tunnel);
	return rtnl_talk(s, h, NULL, NULL);
}

static int set_route_from(struct mnl_socket *s, const struct peer_route *r)
{
	struct rtnl_request room;
	const struct ip_addr subnet = subnet_of(r);
	const struct rtmsg head = { .rtm_family = family_of(&r->addr),
		                    .rtm_dst_len = (uint8_t)r->prefix,
		                    .rtm_protocol = PROTOCOL,
		                    .rtm_type = RTN_UNICAST,
		                    .rtm_flags = RTNH_F_ONLINK };
	struct nlmsghdr *h = rtnl_request(&room, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, &head, sizeof(head));

	put_address(h, RTA_DST, &subnet);
	put_address(h, RTA_GATEWAY, &r->gateway);
	mnl_attr_put_u32(h, RTA_OIF, if_nametoindex(r->device));
	mnl_attr_put_u32(h, RTA_TABLE, table_of(&r->addr));
	return rtnl_talk(s, h, NULL, NULL);
}

static int read_sources(struct mnl_socket *s, uint8_t family, struct ip_addrs *out)
{
	struct rtnl_request room;
	struct policy_routes found = { 0 };
	const struct fib_rule_hdr head = { .family = family };

	int rc = rtnl_talk(s, rtnl_request(&room, RTM_GETRULE, NLM_F_DUMP, &head, sizeof(head)), policy_take_rule,
	                   &found);
	VEC_EACH(&found.rules, const struct policy_rule, r)
		if (r->six == (family == AF_INET6))
			vec_push(out, r->from);
	policy_routes_fini(&found);
	return rc == -EAFNOSUPPORT ? 0 : rc;
}

static bool is_wanted(const struct peer_route *routes, size_t n, const struct ip_addr *ip)
{
	for (size_t i = 0; i < n; i++)
		if (memcmp(&routes[i].addr, ip, sizeof(*ip)) == 0)
			return true;
	return false;
}

/* The route in the address's own table has gone with its interface. */
static int remove_address(struct mnl_socket *s, const struct ip_addr *ip, int tunnel)
{
	int rc = change_route_to(s, RTM_DELROUTE, ip, tunnel);
	return rc && rc != -ESRCH ? rc : change_rule(s, RTM_DELRULE, ip);
}

static int set_address(struct mnl_socket *s, const struct peer_route *r, bool has_rule, int tunnel)
{
	int rc = r->device ? set_route_from(s, r) : 0;
	if (!rc && !has_rule)
		rc = change_rule(s, RTM_NEWRULE, &r->addr);
	return rc ? rc : change_route_to(s, RTM_NEWROUTE, &r->addr, tunnel);
}

int peer_routes_set(const struct peer_route *routes, size_t n, int tunnel)
{
	CLEAN_VEC struct ip_addrs have = { 0 };
	struct mnl_socket *s = rtnl_open();
	if (!s)
		return -errno;

	int rc = read_sources(s, AF_INET, &have);
	if (!rc)
		rc = read_sources(s, AF_INET6, &have);
	for (size_t i = 0; i < have.len && !rc; i++)
		if (!is_wanted(routes, n, &have.data[i]))
			rc = remove_address(s, &have.data[i], tunnel);
	for (size_t i = 0; i < n && !rc; i++)
		rc = set_address(s, &routes[i], ip_addrs_have(&have, &routes[i].addr), tunnel);
	rtnl_close(s);
	return rc;
}

int peer_routes_add_source(const struct peer_route *route)
{
	CLEAN_VEC struct ip_addrs have = { 0 };
	struct mnl_socket *s = rtnl_open();
	if (!s)
		return -errno;

	int rc = read_sources(s, family_of(&route->addr), &have);
	if (!rc)
		rc = set_route_from(s, route);
	if (!rc && !ip_addrs_have(&have, &route->addr))
		rc = change_rule(s, RTM_NEWRULE, &route->addr);
	rtnl_close(s);
	return rc;
}
