/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/announced.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include "dataplane/netlink/nfnl.h"
#include "dataplane/netlink/rtnl.h"

#define PROTOCOL 77 /* WIRE_PROTOCOL */

static struct nlmsghdr *request(void *buf, int type, int flags, int family)
{
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	h->nlmsg_type = (uint16_t)type;
	h->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
	struct rtmsg *r = mnl_nlmsg_put_extra_header(h, sizeof(*r));
	*r = (struct rtmsg){ .rtm_family = (uint8_t)family, .rtm_protocol = PROTOCOL, .rtm_type = RTN_BLACKHOLE };
	mnl_attr_put_u32(h, RTA_TABLE, ANNOUNCED_TABLE);
	return h;
}

static int on_route(const struct nlmsghdr *h, void *arg)
{
	const struct rtmsg *r = mnl_nlmsg_get_payload(h);
	struct ip_addr ip = { .b = { [10] = 0xff, [11] = 0xff } };
	size_t len = mnl_nlmsg_get_payload_len(h);
	if (len < sizeof(*r))
		return MNL_CB_OK;
	size_t bytes = r->rtm_family == AF_INET ? 4 : 16;
	uint32_t table;
	if (r->rtm_protocol == PROTOCOL && r->rtm_dst_len == 8 * bytes &&
	    nfnl_value(nfnl_find(r + 1, len - sizeof(*r), RTA_TABLE), &table, sizeof(table)) &&
	    table == ANNOUNCED_TABLE &&
	    nfnl_value(nfnl_find(r + 1, len - sizeof(*r), RTA_DST), ip.b + 16 - bytes, bytes))
		vec_push((struct ip_addrs *)arg, ip);
	return MNL_CB_OK;
}

static int list(struct mnl_socket *s, int family, struct ip_addrs *out)
{
	alignas(struct nlmsghdr) char buf[NFNL_REQUEST_MAX] = { 0 };
	int rc = rtnl_talk(s, request(buf, RTM_GETROUTE, NLM_F_DUMP, family), on_route, out);
	return rc == -ENOENT || rc == -EOPNOTSUPP ? 0 : rc; /* there is no such table, or no IPv6 */
}

static int change(struct mnl_socket *s, const struct ip_addr *ip, bool add)
{
	alignas(struct nlmsghdr) char buf[NFNL_REQUEST_MAX] = { 0 };
	size_t bytes = ip_addr_is_v4(ip) ? 4 : 16;
	struct nlmsghdr *h =
		request(buf, add ? RTM_NEWROUTE : RTM_DELROUTE, NLM_F_ACK | (add ? NLM_F_CREATE | NLM_F_REPLACE : 0),
	                bytes == 4 ? AF_INET : AF_INET6);
	((struct rtmsg *)mnl_nlmsg_get_payload(h))->rtm_dst_len = (uint8_t)(8 * bytes);
	mnl_attr_put(h, RTA_DST, bytes, ip->b + 16 - bytes);
	int rc = rtnl_talk(s, h, NULL, NULL);
	return !add && rc == -ESRCH ? 0 : rc;
}

/* Adds or deletes the routes for those of these addresses that but does not have. Returns the last error. */
static int change_all(struct mnl_socket *s, const struct ip_addrs *these, const struct ip_addrs *but, bool add)
{
	int last = 0;
	for (size_t i = 0; i < these->len; i++) {
		int rc = ip_addrs_have(but, &these->data[i]) ? 0 : change(s, &these->data[i], add);
		last = rc ? rc : last;
	}
	return last;
}

int announced_set(const struct ip_addrs *want)
{
	struct mnl_socket *s = rtnl_open();
	struct ip_addrs have = { 0 };
	if (!s)
		return -errno;
	int rc = list(s, AF_INET, &have);
	rc = rc ? rc : list(s, AF_INET6, &have);
	if (!rc) {
		int removed = change_all(s, &have, want, false), added = change_all(s, want, &have, true);
		rc = removed ? removed : added;
	}
	vec_fini(&have);
	mnl_socket_close(s);
	return rc;
}
