/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/marked.h"

#include <linux/fib_rules.h>
#include <netlink/attr.h>
#include <netlink/errno.h>
#include <netlink/msg.h>
#include <netlink/netlink.h>
#include <netlink/socket.h>
#include <stdlib.h>

#define TABLE 1077    /* of the main namespace; source.c has 1000 and more inside those of tasks */
#define PRIORITY 1077 /* of the rule, before the main table's 32766 */
#define PROTOCOL 77   /* WIRE_PROTOCOL */

static struct nl_msg *message(int type, int flags, const void *head, size_t n)
{
	struct nl_msg *m = nlmsg_alloc_simple(type, flags);
	if (!m || nlmsg_append(m, (void *)(uintptr_t)head, n, NLMSG_ALIGNTO) < 0)
		abort();
	return m;
}

static struct nl_msg *rule(int type, int flags, uint32_t mark)
{
	struct fib_rule_hdr head = { .family = AF_INET6, .action = FR_ACT_TO_TBL };
	struct nl_msg *m = message(type, flags, &head, sizeof(head));
	if (nla_put_u32(m, FRA_FWMARK, mark) < 0 || nla_put_u32(m, FRA_FWMASK, MARKED_MASK) < 0 ||
	    nla_put_u32(m, FRA_TABLE, TABLE) < 0 || nla_put_u32(m, FRA_PRIORITY, PRIORITY) < 0)
		abort();
	return m;
}

static struct nl_msg *route(int ifindex)
{
	struct rtmsg head = {
		.rtm_family = AF_INET6, .rtm_protocol = PROTOCOL, .rtm_scope = RT_SCOPE_LINK, .rtm_type = RTN_UNICAST
	};
	struct nl_msg *m = message(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, &head, sizeof(head));
	if (nla_put_u32(m, RTA_TABLE, TABLE) < 0 || nla_put_u32(m, RTA_OIF, (uint32_t)ifindex) < 0)
		abort();
	return m;
}

/* Sends m and frees it. known: the answer that says that it was done before. */
static int talk(struct nl_msg *m, int known)
{
	struct nl_sock *sk = nl_socket_alloc();
	if (!sk)
		abort();
	int nle = nl_connect(sk, NETLINK_ROUTE);
	if (nle < 0)
		nlmsg_free(m);
	else
		nle = nl_send_sync(sk, m); /* frees m */
	nl_socket_free(sk);
	return nle < 0 && nle != -known ? MESH_E_RUNTIME : 0;
}

int marked_set(uint32_t mark, int ifindex)
{
	int rc = talk(route(ifindex), NLE_EXIST);
	return rc ? rc : marked_keep(mark);
}

int marked_keep(uint32_t mark)
{
	return talk(rule(RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, mark), NLE_EXIST);
}

int marked_del(uint32_t mark)
{
	return talk(rule(RTM_DELRULE, 0, mark), NLE_OBJ_NOTFOUND);
}
