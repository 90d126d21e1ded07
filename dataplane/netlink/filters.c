/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/filters.h"

#include <errno.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <stdio.h>

#include "dataplane/netlink/rtnl.h"

static int on_filter(const struct nlmsghdr *h, void *arg)
{
	struct tc_filters *all = arg;
	const struct tcmsg *m = mnl_nlmsg_get_payload(h);
	const struct nlattr *a;

	/* A message without a handle only announces the filters of a priority. */
	if (h->nlmsg_type != RTM_NEWTFILTER || mnl_nlmsg_get_payload_len(h) < sizeof(*m) || !m->tcm_handle)
		return MNL_CB_OK;

	struct tc_filter f = { .handle = m->tcm_handle, .priority = (uint16_t)(m->tcm_info >> 16) };
	mnl_attr_for_each(a, h, sizeof(*m))
	{
		if (mnl_attr_get_type(a) == TCA_KIND && !mnl_attr_validate(a, MNL_TYPE_NUL_STRING))
			snprintf(f.kind, sizeof(f.kind), "%s", mnl_attr_get_str(a));
	}
	vec_push(all, f);
	return MNL_CB_OK;
}

int filters_read_ingress(unsigned ifindex, struct tc_filters *out)
{
	const struct tcmsg head = { .tcm_ifindex = (int)ifindex,
		                    .tcm_parent = TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_INGRESS) };
	struct rtnl_request room;
	struct mnl_socket *s = rtnl_open();
	if (!s)
		return -errno;

	struct nlmsghdr *h = rtnl_request(&room, RTM_GETTFILTER, NLM_F_DUMP, &head, sizeof(head));
	mnl_attr_put_u32(h, TCA_CHAIN, 0);
	int rc = rtnl_talk(s, h, on_filter, out);
	rtnl_close(s);
	return rc;
}
