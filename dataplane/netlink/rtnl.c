/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/rtnl.h"

#include <errno.h>
#include <string.h>

struct mnl_socket *rtnl_open(void)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
	int on = 1;
	if (s)
		(void)mnl_socket_setsockopt(s, NETLINK_GET_STRICT_CHK, &on, sizeof(on)); /* Linux has it since 4.20 */
	return s;
}

void rtnl_close(struct mnl_socket *s)
{
	if (s)
		mnl_socket_close(s);
}

struct nlmsghdr *rtnl_request(struct rtnl_request *room, int type, int flags, const void *head, size_t n)
{
	*room = (struct rtnl_request){ 0 };
	struct nlmsghdr *h = mnl_nlmsg_put_header(room->bytes);
	h->nlmsg_type = (uint16_t)type;
	h->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | NLM_F_ACK | flags);
	memcpy(mnl_nlmsg_put_extra_header(h, n), head, n);
	return h;
}

int rtnl_talk(struct mnl_socket *s, const struct nlmsghdr *h, mnl_cb_t fn, void *arg)
{
	alignas(struct nlmsghdr) char in[8192];
	int rc = mnl_socket_sendto(s, h, h->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
	while (rc == MNL_CB_OK) {
		ssize_t n = mnl_socket_recvfrom(s, in, sizeof(in));
		rc = n < 0 ? MNL_CB_ERROR : mnl_cb_run(in, (size_t)n, 0, 0, fn, arg);
	}
	return rc == MNL_CB_ERROR ? -errno : 0;
}

static int on_message(const struct nlmsghdr *, void *count)
{
	++*(int *)count;
	return MNL_CB_OK;
}

int rtnl_count(struct mnl_socket *s, int type, const void *head, size_t n)
{
	struct rtnl_request room;
	int count = 0;
	return rtnl_talk(s, rtnl_request(&room, type, NLM_F_DUMP, head, n), on_message, &count) ?: count;
}
