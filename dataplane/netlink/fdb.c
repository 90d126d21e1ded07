/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/fdb.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

int fdb_device_add(struct mnl_socket *s, const struct fdb_device *d)
{
	const struct ifinfomsg head = { .ifi_flags = IFF_NOARP, .ifi_change = IFF_NOARP };
	const struct ifla_vxlan_port_range ports = { htons(d->sources[0]), htons(d->sources[1]) };
	struct rtnl_request room;
	struct nlmsghdr *h = rtnl_request(&room, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, &head, sizeof(head));
	mnl_attr_put_strz(h, IFLA_IFNAME, d->name);
	mnl_attr_put(h, IFLA_ADDRESS, 6, d->mac);
	struct nlattr *info = mnl_attr_nest_start(h, IFLA_LINKINFO);
	mnl_attr_put_strz(h, IFLA_INFO_KIND, "vxlan");
	struct nlattr *data = mnl_attr_nest_start(h, IFLA_INFO_DATA);
	mnl_attr_put_u32(h, IFLA_VXLAN_ID, d->vni);
	mnl_attr_put_u16(h, IFLA_VXLAN_PORT, htons(d->port));
	mnl_attr_put(h, IFLA_VXLAN_PORT_RANGE, sizeof(ports), &ports);
	mnl_attr_put_u8(h, IFLA_VXLAN_UDP_CSUM, 0);
	mnl_attr_put_u8(h, IFLA_VXLAN_LEARNING, 0);
	if (!ip_addr_is_none(&d->source))
		mnl_attr_put(h, IFLA_VXLAN_LOCAL, 4, d->source.b + 12);
	mnl_attr_nest_end(h, data);
	mnl_attr_nest_end(h, info);
	return rtnl_talk(s, h, NULL, NULL);
}

int fdb_set(struct mnl_socket *s, int ifindex, const uint8_t mac[6], const struct fdb_remote *to)
{
	const struct ndmsg head = {
		.ndm_family = AF_BRIDGE, .ndm_ifindex = ifindex, .ndm_state = NUD_PERMANENT, .ndm_flags = NTF_SELF
	};
	struct rtnl_request room;
	struct nlmsghdr *h = rtnl_request(&room, to ? RTM_NEWNEIGH : RTM_DELNEIGH,
	                                  to ? NLM_F_CREATE | NLM_F_REPLACE : 0, &head, sizeof(head));
	mnl_attr_put(h, NDA_LLADDR, 6, mac);
	if (to) {
		mnl_attr_put(h, NDA_DST, 4, to->node.b + 12);
		mnl_attr_put_u16(h, NDA_PORT, htons((uint16_t)to->port));
	}
	if (to && to->vni)
		mnl_attr_put_u32(h, NDA_VNI, to->vni);
	int rc = rtnl_talk(s, h, NULL, NULL);
	return !to && rc == -ENOENT ? 0 : rc;
}

int fdb_count(struct mnl_socket *s, int ifindex)
{
	const struct ndmsg head = { .ndm_family = AF_BRIDGE, .ndm_ifindex = ifindex };
	return rtnl_count(s, RTM_GETNEIGH, &head, sizeof(head));
}
