/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/nat_link.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/fib_rules.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include "base/core/mem.h"
#include "dataplane/netlink/fdb.h"

#define TABLE 1078    /* marked.c has 1077 */
#define PRIORITY 1078 /* of the rules, before the main table's 32766 */
#define PROTOCOL 77   /* WIRE_PROTOCOL */
#define SET (NLM_F_CREATE | NLM_F_REPLACE)

struct nat_link {
	struct mnl_socket *s;
	struct rtnl_request room;
};

int nat_link_open(struct nat_link **out)
{
	struct mnl_socket *s = rtnl_open();
	if (!s)
		return -errno;
	*out = XNEW(struct nat_link);
	(*out)->s = s;
	return 0;
}

void nat_link_close(struct nat_link *l)
{
	if (l)
		mnl_socket_close(l->s);
	free(l);
}

static struct nlmsghdr *request(struct nat_link *l, int type, int flags, const void *head, size_t n)
{
	return rtnl_request(&l->room, type, flags, head, n);
}

/* done: the error that says that nothing was left to do. */
static int talk(struct nat_link *l, const struct nlmsghdr *h, int done)
{
	int rc = rtnl_talk(l->s, h, NULL, NULL);
	return rc == -done ? 0 : rc;
}

static void put_addr(struct nlmsghdr *h, uint16_t type, const struct ip_addr *ip)
{
	mnl_attr_put(h, type, 4, ip->b + 12);
}

int nat_link_add(struct nat_link *l, const struct nat_device *d)
{
	struct fdb_device device = { d->name, .vni = d->vni, d->port, { (uint16_t)(d->port - 1), d->port }, d->source };
	memcpy(device.mac, d->mac, 6);
	return fdb_device_add(l->s, &device);
}

int nat_link_inherit_dscp(struct nat_link *l, int ifindex)
{
	const struct ifinfomsg head = { .ifi_index = ifindex };
	struct nlmsghdr *h = request(l, RTM_NEWLINK, 0, &head, sizeof(head));
	struct nlattr *info = mnl_attr_nest_start(h, IFLA_LINKINFO);
	mnl_attr_put_strz(h, IFLA_INFO_KIND, "vxlan");
	struct nlattr *data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
	mnl_attr_put_u8(h, IFLA_VXLAN_TOS, 1); /* "tos inherit" of ip-link(8) */
	mnl_attr_nest_end(h, data);
	mnl_attr_nest_end(h, info);
	return talk(l, h, 0);
}

int nat_link_place(struct nat_link *l, int ifindex, const uint8_t mac[6], const struct ip_addr *to, uint16_t port)
{
	return fdb_set(l->s, ifindex, mac, to ? &(struct fdb_remote){ *to, .port = port } : NULL);
}

int nat_link_neighbour(struct nat_link *l, int ifindex, const struct ip_addr *node, const uint8_t *mac)
{
	const struct ndmsg head = { .ndm_family = AF_INET, .ndm_ifindex = ifindex, .ndm_state = NUD_PERMANENT };
	struct nlmsghdr *h = request(l, mac ? RTM_NEWNEIGH : RTM_DELNEIGH, mac ? SET : 0, &head, sizeof(head));
	put_addr(h, NDA_DST, node);
	if (mac)
		mnl_attr_put(h, NDA_LLADDR, 6, mac);
	return talk(l, h, mac ? 0 : ENOENT);
}

int nat_link_route(struct nat_link *l, int ifindex, const struct ip_addr *to, unsigned prefix,
                   const struct ip_addr *source)
{
	const struct rtmsg head = { .rtm_family = AF_INET,
		                    .rtm_dst_len = (unsigned char)prefix,
		                    .rtm_protocol = PROTOCOL,
		                    .rtm_scope = RT_SCOPE_LINK,
		                    .rtm_type = RTN_UNICAST };
	struct nlmsghdr *h = request(l, source ? RTM_NEWROUTE : RTM_DELROUTE, source ? SET : 0, &head, sizeof(head));
	mnl_attr_put_u32(h, RTA_TABLE, TABLE);
	mnl_attr_put_u32(h, RTA_OIF, (uint32_t)ifindex);
	put_addr(h, RTA_DST, to);
	if (source)
		put_addr(h, RTA_PREFSRC, source);
	return talk(l, h, source ? 0 : ESRCH);
}

static struct nlmsghdr *rule(struct nat_link *l, int type, int flags, const struct nat_rule *r)
{
	const struct fib_rule_hdr head = {
		.family = AF_INET, .src_len = r->from_prefix, .dst_len = r->to_prefix, .action = FR_ACT_TO_TBL
	};
	struct nlmsghdr *h = request(l, type, flags, &head, sizeof(head));
	mnl_attr_put_u32(h, FRA_TABLE, TABLE);
	mnl_attr_put_u32(h, FRA_PRIORITY, PRIORITY);
	return h;
}

int nat_link_rule(struct nat_link *l, const struct nat_rule *r)
{
	const struct fib_rule_port_range ports = { r->first_port, r->last_port };
	struct nlmsghdr *h = rule(l, RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, r);
	if (r->protocol) {
		mnl_attr_put_strz(h, FRA_IIFNAME, "lo");
		mnl_attr_put_u8(h, FRA_IP_PROTO, r->protocol);
		mnl_attr_put(h, FRA_DPORT_RANGE, sizeof(ports), &ports);
	} else {
		put_addr(h, r->from_prefix ? FRA_SRC : FRA_DST, &r->range);
	}
	return talk(l, h, EEXIST);
}

/* A request without selectors deletes the first rule that has the table and the priority. */
void nat_link_no_rules(struct nat_link *l)
{
	const struct nat_rule any = { 0 };
	while (talk(l, rule(l, RTM_DELRULE, 0, &any), 0) == 0)
		;
}
