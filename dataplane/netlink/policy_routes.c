/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/policy_routes.h"

#include <endian.h>
#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/lwtunnel.h>
#include <linux/rtnetlink.h>
#include <stddef.h>
#include <sys/socket.h>

#include "dataplane/netlink/nfnl.h"
#include "dataplane/netlink/rtnl.h"

#define PROTOCOL 77     /* WIRE_PROTOCOL */
#define WITH_CHECKSUM 1 /* TUNNEL_CSUM */

void policy_routes_fini(struct policy_routes *p)
{
	vec_fini(&p->rules);
	vec_fini(&p->routes);
}

/* ---- messages ---- */

/* The header of a rule has the layout of a route's. */
static struct nlmsghdr *request(void *buf, int type, int flags, bool six, struct rtmsg head)
{
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	h->nlmsg_type = (uint16_t)type;
	h->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
	head.rtm_family = six ? AF_INET6 : AF_INET;
	memcpy(mnl_nlmsg_put_extra_header(h, sizeof(head)), &head, sizeof(head));
	return h;
}

static uint8_t bits_of(const struct ip_addr *ip)
{
	if (ip_addr_is_none(ip))
		return 0;
	return ip_addr_is_v4(ip) ? 32 : 128;
}

static void put_address(struct nlmsghdr *h, uint16_t type, const struct ip_addr *ip)
{
	size_t n = bits_of(ip) / 8;
	if (n)
		mnl_attr_put(h, type, n, ip->b + 16 - n);
}

static int change_rule(struct mnl_socket *s, int type, const struct policy_rule *r)
{
	alignas(struct nlmsghdr) char buf[NFNL_REQUEST_MAX] = { 0 };
	struct rtmsg head = { .rtm_src_len = bits_of(&r->from), .rtm_type = FR_ACT_TO_TBL };
	if (bits_of(&r->to))
		head.rtm_dst_len = bits_of(&r->to) - 16;
	struct nlmsghdr *h = request(buf, type, NLM_F_ACK, r->six, head);
	mnl_attr_put_u32(h, FRA_PRIORITY, r->priority);
	mnl_attr_put_u32(h, FRA_TABLE, r->table);
	mnl_attr_put_u8(h, FRA_PROTOCOL, PROTOCOL);
	if (r->mark)
		mnl_attr_put_u32(h, FRA_FWMARK, r->mark);
	put_address(h, FRA_SRC, &r->from);
	put_address(h, FRA_DST, &r->to);
	return rtnl_talk(s, h, NULL, NULL);
}

/* LWTUNNEL_IP6_ID, _DST and _SRC have the numbers of those for IPv4. */
static void put_tunnel(struct nlmsghdr *h, const struct policy_route *r, const struct policy_tunnel *t)
{
	bool four = ip_addr_is_v4(&r->node);
	((struct rtmsg *)mnl_nlmsg_get_payload(h))->rtm_flags = RTNH_F_ONLINK;
	mnl_attr_put_u32(h, RTA_OIF, (uint32_t)t->ifindex);
	put_address(h, RTA_GATEWAY, &t->gateway[r->six]);
	mnl_attr_put_u16(h, RTA_ENCAP_TYPE, four ? LWTUNNEL_ENCAP_IP : LWTUNNEL_ENCAP_IP6);
	struct nlattr *encap = mnl_attr_nest_start(h, RTA_ENCAP);
	mnl_attr_put_u64(h, LWTUNNEL_IP_ID, htobe64(t->vni));
	put_address(h, LWTUNNEL_IP_DST, &r->node);
	put_address(h, LWTUNNEL_IP_SRC, &t->from);
	if (!four)
		mnl_attr_put_u16(h, LWTUNNEL_IP6_FLAGS, htobe16(WITH_CHECKSUM));
	mnl_attr_nest_end(h, encap);
}

/* t NULL: deletes the route. */
static int change_route(struct mnl_socket *s, const struct policy_route *r, const struct policy_tunnel *t)
{
	static const uint8_t types[] = { [POLICY_TUNNEL] = RTN_UNICAST,
		                         [POLICY_THROW] = RTN_THROW,
		                         [POLICY_DROP] = RTN_BLACKHOLE,
		                         [POLICY_KEEP] = RTN_UNSPEC };
	alignas(struct nlmsghdr) char buf[NFNL_REQUEST_MAX] = { 0 };
	struct rtmsg head = { .rtm_dst_len = bits_of(&r->dst), .rtm_protocol = PROTOCOL, .rtm_type = types[r->action] };
	int flags = NLM_F_ACK | (t ? NLM_F_CREATE | NLM_F_REPLACE : 0);
	struct nlmsghdr *h = request(buf, t ? RTM_NEWROUTE : RTM_DELROUTE, flags, r->six, head);
	mnl_attr_put_u32(h, RTA_TABLE, r->table);
	mnl_attr_put_u32(h, RTA_PRIORITY, r->metric);
	put_address(h, RTA_DST, &r->dst);
	if (t && r->action == POLICY_TUNNEL)
		put_tunnel(h, r, t);
	return rtnl_talk(s, h, NULL, NULL);
}

/* ---- what the kernel has ---- */

static bool has_rule(const struct policy_routes *p, const struct policy_rule *r)
{
	for (size_t i = 0; i < p->rules.len; i++)
		if (memcmp(&p->rules.data[i], r, sizeof(*r)) == 0)
			return true;
	return false;
}

static bool has_route(const struct policy_routes *p, const struct policy_route *r)
{
	for (size_t i = 0; i < p->routes.len; i++)
		if (memcmp(&p->routes.data[i], r, offsetof(struct policy_route, action)) == 0)
			return true;
	return false;
}

static bool read_value(const struct nlmsghdr *h, uint16_t type, void *out, size_t n)
{
	const struct rtmsg *head = mnl_nlmsg_get_payload(h);
	size_t len = mnl_nlmsg_get_payload_len(h);
	return len >= sizeof(*head) && nfnl_value(nfnl_find(head + 1, len - sizeof(*head), type), out, n);
}

static struct ip_addr read_address(const struct nlmsghdr *h, uint16_t type)
{
	struct ip_addr ip = { .b = { [10] = 0xff, 0xff } };
	return read_value(h, type, ip.b + 12, 4) || read_value(h, type, ip.b, 16) ? ip : (struct ip_addr){ 0 };
}

static uint32_t read_number(const struct nlmsghdr *h, uint16_t type)
{
	uint32_t n;
	return read_value(h, type, &n, sizeof(n)) ? n : 0;
}

int policy_take_rule(const struct nlmsghdr *h, void *arg)
{
	const struct rtmsg *head = mnl_nlmsg_get_payload(h);
	struct policy_routes *out = arg;
	uint8_t protocol;
	if (!read_value(h, FRA_PROTOCOL, &protocol, 1) || protocol != PROTOCOL)
		return MNL_CB_OK;
	struct policy_rule r = { head->rtm_family == AF_INET6, read_number(h, FRA_PRIORITY), read_number(h, FRA_TABLE),
		                 read_number(h, FRA_FWMARK),   read_address(h, FRA_SRC),     read_address(h, FRA_DST) };
	if (r.priority == POLICY_BEFORE_MAIN || r.priority == POLICY_AFTER_MAIN)
		vec_push(&out->rules, r);
	return MNL_CB_OK;
}

int policy_take_route(const struct nlmsghdr *h, void *arg)
{
	const struct rtmsg *head = mnl_nlmsg_get_payload(h);
	struct policy_routes *out = arg;
	uint32_t table = read_number(h, RTA_TABLE);
	if (!table || table == RT_TABLE_MAIN || table == RT_TABLE_LOCAL)
		return MNL_CB_OK;
	struct policy_route r = { head->rtm_family == AF_INET6, table, read_number(h, RTA_PRIORITY),
		                  read_address(h, RTA_DST), POLICY_KEEP };
	if (!has_route(out, &r))
		vec_push(&out->routes, r);
	return MNL_CB_OK;
}

static int read_table(struct mnl_socket *s, const struct policy_rule *r, struct policy_routes *out)
{
	alignas(struct nlmsghdr) char buf[NFNL_REQUEST_MAX] = { 0 };
	struct nlmsghdr *h = request(buf, RTM_GETROUTE, NLM_F_DUMP, r->six, (struct rtmsg){ .rtm_protocol = PROTOCOL });
	mnl_attr_put_u32(h, RTA_TABLE, r->table);
	int rc = rtnl_talk(s, h, policy_take_route, out);
	return rc == -ENOENT ? 0 : rc;
}

static int read_all(struct mnl_socket *s, struct policy_routes *out)
{
	alignas(struct nlmsghdr) char buf[NFNL_REQUEST_MAX] = { 0 };
	struct nlmsghdr *h = request(buf, RTM_GETRULE, NLM_F_DUMP, false, (struct rtmsg){ 0 });
	((struct rtmsg *)mnl_nlmsg_get_payload(h))->rtm_family = AF_UNSPEC;
	int rc = rtnl_talk(s, h, policy_take_rule, out);
	if (rc == -EOPNOTSUPP) /* the kernel has no rules */
		return 0;
	for (size_t i = 0; i < out->rules.len && !rc; i++)
		if (out->rules.data[i].priority == POLICY_BEFORE_MAIN)
			rc = read_table(s, &out->rules.data[i], out);
	return rc;
}

int policy_routes_set(const struct policy_routes *want, const struct policy_tunnel *t)
{
	struct policy_routes have = { 0 };
	struct mnl_socket *s = rtnl_open();
	if (!s)
		return -errno;
	int rc = read_all(s, &have);
	for (size_t i = 0; i < want->routes.len && !rc; i++)
		if (want->routes.data[i].action != POLICY_KEEP)
			rc = change_route(s, &want->routes.data[i], t);
	for (size_t i = 0; i < want->rules.len && !rc; i++)
		if (!has_rule(&have, &want->rules.data[i]))
			rc = change_rule(s, RTM_NEWRULE, &want->rules.data[i]);
	for (size_t i = 0; i < have.routes.len && !rc; i++)
		if (!has_route(want, &have.routes.data[i]))
			rc = change_route(s, &have.routes.data[i], NULL);
	for (size_t i = 0; i < have.rules.len && !rc; i++)
		if (!has_rule(want, &have.rules.data[i]))
			rc = change_rule(s, RTM_DELRULE, &have.rules.data[i]);
	policy_routes_fini(&have);
	mnl_socket_close(s);
	return rc;
}

bool policy_routes_stand(const struct policy_routes *want)
{
	struct policy_routes have = { 0 };
	struct mnl_socket *s = rtnl_open();
	if (!s)
		return false;
	bool stand = read_all(s, &have) == 0;
	for (size_t i = 0; i < want->rules.len; i++)
		stand &= has_rule(&have, &want->rules.data[i]);
	for (size_t i = 0; i < want->routes.len; i++)
		stand &= want->routes.data[i].action == POLICY_KEEP || has_route(&have, &want->routes.data[i]);
	policy_routes_fini(&have);
	mnl_socket_close(s);
	return stand;
}
