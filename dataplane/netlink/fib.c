/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/fib.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/rtnetlink.h>
#include <linux/xfrm.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/netlink/rtnl.h"
#include "dataplane/netlink/nfnl.h"

struct fib {
	struct mnl_socket *route, *xfrm; /* xfrm: NULL when the kernel has none */
	unsigned seq;
};

int fib_open(struct fib **out, struct mesh_err *err)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
	if (!s || mnl_socket_bind(s, 0, MNL_SOCKET_AUTOPID) < 0) {
		int rc = -errno;
		if (s)
			mnl_socket_close(s);
		return mesh_fail(err, rc, "netlink socket for routes");
	}
	struct fib *f = XNEW(struct fib);
	f->route = s;
	f->xfrm = mnl_socket_open2(NETLINK_XFRM, SOCK_CLOEXEC);
	if (f->xfrm && mnl_socket_bind(f->xfrm, 0, MNL_SOCKET_AUTOPID) < 0) {
		mnl_socket_close(f->xfrm);
		f->xfrm = NULL;
	}
	*out = f;
	return 0;
}

void fib_close(struct fib *f)
{
	if (!f)
		return;
	mnl_socket_close(f->route);
	if (f->xfrm)
		mnl_socket_close(f->xfrm);
	free(f);
}

static bool all_whole(const void *in, ssize_t n)
{
	int left = (int)n;
	const struct nlmsghdr *h = in;
	while (nfnl_ok(h, left))
		h = mnl_nlmsg_next(h, &left);
	return left <= 0;
}

/* Sends one request and passes the answer to on_answer; 0 also when that was empty. */
static int ask(struct fib *f, struct mnl_socket *s, struct nlmsghdr *h, mnl_cb_t on_answer, void *arg)
{
	char in[4096] __attribute__((aligned(NLMSG_ALIGNTO)));
	h->nlmsg_flags = NLM_F_REQUEST;
	h->nlmsg_seq = ++f->seq;
	if (mnl_socket_sendto(s, h, h->nlmsg_len) < 0)
		return -errno;
	ssize_t n = mnl_socket_recvfrom(s, in, sizeof(in));
	if (n < 0)
		return -errno;
	if (!all_whole(in, n))
		return MESH_E_PROTOCOL;
	return mnl_cb_run(in, (size_t)n, f->seq, mnl_socket_get_portid(s), on_answer, arg) < 0 ? -errno : 0;
}

static int on_attr(const struct nlattr *a, void *arg)
{
	const struct nlattr **tb = arg;
	if (mnl_attr_get_type(a) <= RTA_MAX)
		tb[mnl_attr_get_type(a)] = a;
	return MNL_CB_OK;
}

static bool has_u32(const struct nlattr *a)
{
	return a && mnl_attr_get_payload_len(a) == 4;
}

static uint32_t mtu_of(const struct nlattr *metrics)
{
	const struct nlattr *a;
	if (!metrics)
		return 0;
	mnl_attr_for_each_nested(a, metrics)
	{
		if (mnl_attr_get_type(a) == RTAX_MTU && has_u32(a))
			return mnl_attr_get_u32(a);
	}
	return 0;
}

int fib_on_route(const struct nlmsghdr *h, void *arg)
{
	struct fib_route *r = arg;
	const struct rtmsg *rt = mnl_nlmsg_get_payload(h);
	const struct nlattr *tb[RTA_MAX + 1] = { 0 };
	if (h->nlmsg_type != RTM_NEWROUTE || mnl_nlmsg_get_payload_len(h) < sizeof(*rt) || rt->rtm_family != AF_INET ||
	    mnl_attr_parse(h, sizeof(*rt), on_attr, tb) < 0)
		return MNL_CB_OK;
	if (rt->rtm_type != RTN_UNICAST || !has_u32(tb[RTA_OIF]) || tb[RTA_MULTIPATH] || tb[RTA_VIA] || tb[RTA_ENCAP])
		return MNL_CB_OK;
	r->ifindex = (int)mnl_attr_get_u32(tb[RTA_OIF]);
	if (has_u32(tb[RTA_GATEWAY]))
		memcpy(r->next_hop.b + 12, mnl_attr_get_payload(tb[RTA_GATEWAY]), 4);
	r->mtu = mtu_of(tb[RTA_METRICS]);
	return MNL_CB_OK;
}

/* Is the route's device an Ethernet device that is up? Lowers the route's MTU to the device's. */
static bool link_takes(int fd, struct fib_route *r)
{
	struct ifreq l = { .ifr_ifindex = r->ifindex };
	if (ioctl(fd, SIOCGIFNAME, &l) < 0 || ioctl(fd, SIOCGIFFLAGS, &l) < 0 || !(l.ifr_flags & IFF_UP) ||
	    ioctl(fd, SIOCGIFHWADDR, &l) < 0 || l.ifr_hwaddr.sa_family != ARPHRD_ETHER || ioctl(fd, SIOCGIFMTU, &l) < 0)
		return false;
	if (!r->mtu || r->mtu > (uint32_t)l.ifr_mtu)
		r->mtu = (uint32_t)l.ifr_mtu;
	return true;
}

/* Asks for the table's entry and not for one packet's route: it shows when there are several next hops. */
static int ask_route(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src, mnl_cb_t on_answer, void *arg)
{
	char out[256] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = mnl_nlmsg_put_header(out);
	struct rtmsg *rt = mnl_nlmsg_put_extra_header(h, sizeof(*rt));
	uint8_t len = ip_addr_is_v4(dst) ? 4 : 16;
	h->nlmsg_type = RTM_GETROUTE;
	*rt = (struct rtmsg){ .rtm_family = len == 4 ? AF_INET : AF_INET6,
		              .rtm_dst_len = 8 * len,
		              .rtm_src_len = 8 * len,
		              .rtm_flags = RTM_F_FIB_MATCH };
	mnl_attr_put(h, RTA_DST, len, dst->b + 16 - len);
	mnl_attr_put(h, RTA_SRC, len, src->b + 16 - len);
	return ask(f, f->route, h, on_answer, arg);
}

struct fib_route fib_route_to(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src)
{
	struct fib_route route = { .next_hop = *dst };
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (ask_route(f, dst, src, fib_on_route, &route) || !route.ifindex || fd < 0 || !link_takes(fd, &route))
		route.ifindex = 0;
	return route;
}

int fib_on_links(const struct nlmsghdr *h, void *arg)
{
	struct fib_links *out = arg;
	const struct rtmsg *rt = mnl_nlmsg_get_payload(h);
	const struct nlattr *tb[RTA_MAX + 1] = { 0 };
	if (h->nlmsg_type != RTM_NEWROUTE || mnl_nlmsg_get_payload_len(h) < sizeof(*rt) ||
	    rt->rtm_type != RTN_UNICAST || mnl_attr_parse(h, sizeof(*rt), on_attr, tb) < 0)
		return MNL_CB_OK;
	*out = (struct fib_links){ .mtu = mtu_of(tb[RTA_METRICS]) };
	if (has_u32(tb[RTA_OIF]))
		out->ifindex[out->n++] = (int)mnl_attr_get_u32(tb[RTA_OIF]);
	size_t len = tb[RTA_MULTIPATH] ? mnl_attr_get_payload_len(tb[RTA_MULTIPATH]) : 0;
	struct rtnexthop hop;
	for (size_t at = 0; at + sizeof(hop) <= len && out->n < ARRAY_SIZE(out->ifindex); at += hop.rtnh_len) {
		memcpy(&hop, (const char *)mnl_attr_get_payload(tb[RTA_MULTIPATH]) + at, sizeof(hop));
		if (hop.rtnh_len < sizeof(hop))
			break;
		out->ifindex[out->n++] = hop.rtnh_ifindex;
	}
	return MNL_CB_OK;
}

uint32_t fib_mtu_to(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src)
{
	struct fib_links route = { 0 };
	int fd = mnl_socket_get_fd(f->route);
	if (ask_route(f, dst, src, fib_on_links, &route))
		return 0;
	for (size_t i = 0; i < route.n; i++) {
		struct ifreq l = { .ifr_ifindex = route.ifindex[i] };
		if (ioctl(fd, SIOCGIFNAME, &l) == 0 && ioctl(fd, SIOCGIFMTU, &l) == 0 &&
		    (!route.mtu || (uint32_t)l.ifr_mtu < route.mtu))
			route.mtu = (uint32_t)l.ifr_mtu;
	}
	return route.mtu;
}

int fib_link_to(struct fib *f, const struct ip_addr *dst, const struct ip_addr *src)
{
	struct fib_links route = { 0 };
	return ask_route(f, dst, src, fib_on_links, &route) ? 0 : route.ifindex[0];
}

int fib_on_policies(const struct nlmsghdr *h, void *arg)
{
	const struct nlattr *a;
	if (h->nlmsg_type != XFRM_MSG_NEWSPDINFO)
		return MNL_CB_OK;
	mnl_attr_for_each(a, h, sizeof(uint32_t))
	{
		const struct xfrmu_spdinfo *n = mnl_attr_get_payload(a);
		if (mnl_attr_get_type(a) == XFRMA_SPD_INFO && mnl_attr_get_payload_len(a) >= sizeof(*n))
			*(bool *)arg = n->incnt || n->outcnt;
	}
	return MNL_CB_OK;
}

bool fib_has_ipsec(struct fib *f)
{
	char out[64] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = mnl_nlmsg_put_header(out);
	bool has = false;
	h->nlmsg_type = XFRM_MSG_GETSPDINFO;
	*(uint32_t *)mnl_nlmsg_put_extra_header(h, sizeof(uint32_t)) = ~0u;
	return f->xfrm && ask(f, f->xfrm, h, fib_on_policies, &has) == 0 && has;
}

bool fib_has_rules(struct fib *f)
{
	const struct rtmsg head = { .rtm_family = AF_INET };
	return rtnl_count(f->route, RTM_GETRULE, &head, sizeof(head)) != 3;
}
