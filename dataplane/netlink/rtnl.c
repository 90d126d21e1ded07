/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/rtnl.h"

#include <errno.h>

struct mnl_socket *rtnl_open(void)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
	int on = 1;
	if (s)
		(void)mnl_socket_setsockopt(s, NETLINK_GET_STRICT_CHK, &on, sizeof(on)); /* Linux has it since 4.20 */
	return s;
}

int rtnl_talk(struct mnl_socket *s, const struct nlmsghdr *h, mnl_cb_t fn, void *arg)
{
	_Alignas(struct nlmsghdr) char in[8192];
	int rc = mnl_socket_sendto(s, h, h->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
	while (rc == MNL_CB_OK) {
		ssize_t n = mnl_socket_recvfrom(s, in, sizeof(in));
		rc = n < 0 ? MNL_CB_ERROR : mnl_cb_run(in, (size_t)n, 0, 0, fn, arg);
	}
	return rc == MNL_CB_ERROR ? -errno : 0;
}
