/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/kern.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_arp.h>
#include <linux/lwtunnel.h>
#include <linux/netconf.h>
#include <linux/rtnetlink.h>
#include <netlink/addr.h>
#include <netlink/attr.h>
#include <netlink/cache.h>
#include <netlink/errno.h>
#include <netlink/msg.h>
#include <netlink/netlink.h>
#include <netlink/route/addr.h>
#include <netlink/route/link.h>
#include <netlink/route/link/veth.h>
#include <netlink/route/link/vxlan.h>
#include <netlink/route/neighbour.h>
#include <netlink/route/nexthop.h>
#include <netlink/route/route.h>
#include <netlink/socket.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/netlink/kept.h"

/* A link group nothing else uses; links in it live only until the next message. */
#define DOOMED_GROUP 0x6d657368u

struct kern {
	struct nl_sock *sk;
	struct map *kept; /* nullable */
};

static int errno_of(int nle)
{
	switch (nle < 0 ? -nle : nle) {
	case 0:
		return 0;
	case NLE_INTR:
	case NLE_DUMP_INTR:
		return -EINTR;
	case NLE_AGAIN:
		return -EAGAIN;
	case NLE_EXIST:
		return -EEXIST;
	case NLE_NOADDR:
		return -EADDRNOTAVAIL;
	case NLE_OBJ_NOTFOUND:
		return -ENOENT;
	case NLE_NODEV:
		return -ENODEV;
	case NLE_NOMEM:
		return -ENOMEM;
	case NLE_INVAL:
		return -EINVAL;
	case NLE_RANGE:
		return -ERANGE;
	case NLE_MSGSIZE:
		return -EMSGSIZE;
	case NLE_OPNOTSUPP:
		return -EOPNOTSUPP;
	case NLE_AF_NOSUPPORT:
		return -EAFNOSUPPORT;
	case NLE_PERM:
	case NLE_NOACCESS:
		return -EPERM;
	case NLE_BUSY:
		return -EBUSY;
	default:
		return -EIO;
	}
}

int kern_open(struct kern **out, struct mesh_err *err)
{
	struct nl_sock *sk = nl_socket_alloc();
	if (!sk)
		return mesh_fail(err, -ENOMEM, "netlink socket");
	int nle = nl_connect(sk, NETLINK_ROUTE);
	if (nle < 0) {
		nl_socket_free(sk);
		return mesh_fail(err, errno_of(nle), "netlink socket");
	}
	(void)fcntl(nl_socket_get_fd(sk), F_SETFD, FD_CLOEXEC);
	(void)nl_socket_set_buffer_size(sk, 1 << 20, 1 << 18); /* best effort: the default works for small dumps */
	*out = XNEW(struct kern);
	(*out)->sk = sk;
	return 0;
}

void kern_keep_in(struct kern *k, struct map *all)
{
	k->kept = all;
}

void kern_close(struct kern *k)
{
	if (!k)
		return;
	nl_socket_free(k->sk);
	free(k);
}

/* ---- conversions --------------------------------------------------------------------------------- */

static bool ip_of(const struct nl_addr *a, struct ip_addr *out)
{
	memset(out, 0, sizeof(*out));
	if (!a)
		return false;
	unsigned len = nl_addr_get_len(a);
	const void *b = nl_addr_get_binary_addr(a);
	switch (nl_addr_get_family(a)) {
	case AF_INET:
		out->b[10] = out->b[11] = 0xff;
		if (len == 4)
			memcpy(out->b + 12, b, 4);
		return len == 4 || len == 0;
	case AF_INET6:
		if (len == 16)
			memcpy(out->b, b, 16);
		return len == 16 || len == 0;
	default:
		return false;
	}
}

static struct nl_addr *nl_of(const struct ip_addr *ip, int prefix)
{
	bool v4 = ip_addr_is_v4(ip);
	struct nl_addr *a = v4 ? nl_addr_build(AF_INET, ip->b + 12, 4) : nl_addr_build(AF_INET6, ip->b, 16);
	if (!a)
		abort();
	if (prefix >= 0)
		nl_addr_set_prefixlen(a, prefix);
	return a;
}

static void link_of(struct rtnl_link *l, struct kern_link *out)
{
	*out = (struct kern_link){ .ifindex = rtnl_link_get_ifindex(l),
		                   .peer = rtnl_link_get_link(l),
		                   .mtu = rtnl_link_get_mtu(l),
		                   .up = rtnl_link_get_flags(l) & IFF_UP,
		                   .carrier = rtnl_link_get_flags(l) & IFF_LOWER_UP,
		                   .master = rtnl_link_get_master(l) };
	const char *name = rtnl_link_get_name(l), *kind = rtnl_link_get_type(l);
	snprintf(out->name, sizeof(out->name), "%s", name ? name : "");
	snprintf(out->kind, sizeof(out->kind), "%s", kind ? kind : "");
	struct nl_addr *mac = rtnl_link_get_addr(l);
	if (mac && nl_addr_get_len(mac) == 6)
		memcpy(out->mac, nl_addr_get_binary_addr(mac), 6);
}

/* ---- dumps --------------------------------------------------------------------------------------- */

int kern_links(struct kern *k, struct kern_links *out)
{
	struct nl_cache *c;
	int nle = rtnl_link_alloc_cache(k->sk, AF_UNSPEC, &c);
	if (nle < 0)
		return errno_of(nle);
	for (struct nl_object *o = nl_cache_get_first(c); o; o = nl_cache_get_next(o)) {
		struct kern_link l;
		link_of((struct rtnl_link *)o, &l);
		vec_push(out, l);
	}
	nl_cache_free(c);
	return 0;
}

int kern_addrs(struct kern *k, struct kern_addrs *out)
{
	struct nl_cache *c;
	int nle = rtnl_addr_alloc_cache(k->sk, &c);
	if (nle < 0)
		return errno_of(nle);
	for (struct nl_object *o = nl_cache_get_first(c); o; o = nl_cache_get_next(o)) {
		struct rtnl_addr *ra = (struct rtnl_addr *)o;
		struct kern_addr a = { .ifindex = rtnl_addr_get_ifindex(ra),
			               .prefix = (unsigned)rtnl_addr_get_prefixlen(ra),
			               .host_scope = rtnl_addr_get_scope(ra) == RT_SCOPE_HOST };
		if (ip_of(rtnl_addr_get_local(ra), &a.ip))
			vec_push(out, a);
	}
	nl_cache_free(c);
	return 0;
}

static bool attr_ip(const struct nlattr *a, int family, struct ip_addr *out)
{
	int len = family == AF_INET ? 4 : 16;
	memset(out, 0, sizeof(*out));
	if (family == AF_INET)
		out->b[10] = out->b[11] = 0xff;
	if (!a || nla_len(a) != len)
		return false;
	memcpy(out->b + 16 - len, nla_data(a), (size_t)len);
	return true;
}

/* The first next hop of several. */
static bool multipath_of(struct nlattr *multipath, int *ifindex, const struct nlattr **via)
{
	struct rtnexthop *nh = multipath && nla_len(multipath) >= (int)sizeof(*nh) ? nla_data(multipath) : NULL;
	if (!nh || !RTNH_OK(nh, nla_len(multipath)))
		return false;
	int left = nh->rtnh_len - (int)sizeof(*nh);
	*ifindex = nh->rtnh_ifindex;
	*via = left > 0 ? nla_find((struct nlattr *)RTNH_DATA(nh), left, RTA_GATEWAY) : NULL;
	return true;
}

/* By hand: libnl 3.7 takes a tunnel's route for a failure of the whole dump. */
bool kern_route_decode(const struct nlmsghdr *msg, struct kern_route *out)
{
	struct nlmsghdr *h = (struct nlmsghdr *)(uintptr_t)msg; /* libnl's functions do not change it */
	const struct rtmsg *rt = nlmsg_data(h);
	struct nlattr *tb[RTA_MAX + 1];
	*out = (struct kern_route){ 0 };
	if (h->nlmsg_type != RTM_NEWROUTE || !nlmsg_valid_hdr(h, sizeof(*rt)) ||
	    (rt->rtm_family != AF_INET && rt->rtm_family != AF_INET6) || rt->rtm_flags & RTM_F_CLONED ||
	    nlmsg_parse(h, sizeof(*rt), tb, RTA_MAX, NULL) < 0)
		return false;
	uint32_t table = tb[RTA_TABLE] && nla_len(tb[RTA_TABLE]) == 4 ? nla_get_u32(tb[RTA_TABLE]) : rt->rtm_table;
	/* Local routes of other tables take effect for some packets only, as for a transparent proxy. */
	if (table != RT_TABLE_MAIN && (table != RT_TABLE_LOCAL || rt->rtm_type != RTN_LOCAL))
		return false;
	out->local = rt->rtm_type == RTN_LOCAL;
	const struct nlattr *oif = tb[RTA_OIF], *via = tb[RTA_GATEWAY];
	if (oif && nla_len(oif) == 4)
		out->ifindex = (int)nla_get_u32((struct nlattr *)oif);
	else
		(void)multipath_of(tb[RTA_MULTIPATH], &out->ifindex, &via); /* a blackhole has no link */
	out->plain = rt->rtm_type == RTN_UNICAST && !rt->rtm_tos && !tb[RTA_MULTIPATH] && !tb[RTA_ENCAP] &&
	             !tb[RTA_VIA] && !tb[RTA_METRICS] && !tb[RTA_NH_ID];
	(void)attr_ip(tb[RTA_DST], rt->rtm_family, &out->dst); /* none: the default route */
	out->prefix = rt->rtm_dst_len;
	out->protocol = rt->rtm_protocol;
	out->has_via = attr_ip(via, rt->rtm_family, &out->via);
	if (!out->has_via)
		memset(&out->via, 0, sizeof(out->via));
	return true;
}

static int on_route(struct nl_msg *m, void *arg)
{
	struct kern_routes *out = arg;
	struct kern_route r;
	if (!kern_route_decode(nlmsg_hdr(m), &r))
		return NL_SKIP;
	vec_push(out, r);
	return NL_OK;
}

int kern_routes_with_local(struct kern *k, struct kern_routes *out)
{
	struct rtmsg ask = { .rtm_family = AF_UNSPEC };
	struct nl_cb *of_socket = nl_socket_get_cb(k->sk), *cb = nl_cb_clone(of_socket);
	nl_cb_put(of_socket);
	if (!cb)
		return -ENOMEM;
	(void)nl_cb_set(cb, NL_CB_VALID, NL_CB_CUSTOM, on_route, out); /* fails on an unknown kind only */
	int nle = nl_send_simple(k->sk, RTM_GETROUTE, NLM_F_DUMP, &ask, sizeof(ask));
	if (nle >= 0)
		nle = nl_recvmsgs(k->sk, cb);
	nl_cb_put(cb);
	return nle < 0 ? errno_of(nle) : 0;
}

int kern_routes(struct kern *k, struct kern_routes *out)
{
	size_t kept = 0;
	int rc = kern_routes_with_local(k, out);
	for (size_t i = 0; i < out->len; i++)
		if (!out->data[i].local && out->data[i].ifindex)
			out->data[kept++] = out->data[i];
	out->len = kept;
	return rc;
}

int kern_neighs(struct kern *k, struct kern_neighs *out)
{
	struct nl_cache *c;
	int nle = rtnl_neigh_alloc_cache(k->sk, &c);
	if (nle < 0)
		return errno_of(nle);
	for (struct nl_object *o = nl_cache_get_first(c); o; o = nl_cache_get_next(o)) {
		struct rtnl_neigh *rn = (struct rtnl_neigh *)o;
		struct kern_neigh n = { .ifindex = rtnl_neigh_get_ifindex(rn) };
		struct nl_addr *mac = rtnl_neigh_get_lladdr(rn);
		if (!(rtnl_neigh_get_state(rn) & NUD_PERMANENT) || !mac || nl_addr_get_len(mac) != 6)
			continue;
		memcpy(n.mac, nl_addr_get_binary_addr(mac), 6);
		if (ip_of(rtnl_neigh_get_dst(rn), &n.ip))
			vec_push(out, n);
	}
	nl_cache_free(c);
	return 0;
}

int kern_link_get(struct kern *k, const char *name, struct kern_link *out)
{
	struct rtnl_link *l;
	int nle = rtnl_link_get_kernel(k->sk, 0, name, &l);
	if (nle < 0)
		return nle == -NLE_OBJ_NOTFOUND ? -ENODEV : errno_of(nle);
	link_of(l, out);
	rtnl_link_put(l);
	return 0;
}

/* ---- links --------------------------------------------------------------------------------------- */

static void set_mac(struct rtnl_link *l, const uint8_t mac[6])
{
	struct nl_addr *a = nl_addr_build(AF_LLC, mac, 6);
	if (!a)
		abort();
	rtnl_link_set_addr(l, a);
	nl_addr_put(a);
}

int kern_veth_add(struct kern *k, const struct kern_veth *v)
{
	struct rtnl_link *l = rtnl_link_veth_alloc();
	if (!l)
		return -ENOMEM;
	struct rtnl_link *peer = rtnl_link_veth_get_peer(l); /* takes a reference, returned below */
	rtnl_link_set_name(l, v->name);
	rtnl_link_set_mtu(l, v->mtu);
	set_mac(l, v->mac);
	rtnl_link_set_name(peer, v->peer_name);
	rtnl_link_set_mtu(peer, v->mtu);
	set_mac(peer, v->peer_mac);
	rtnl_link_set_ns_fd(peer, v->peer_ns);
	int nle = rtnl_link_add(k->sk, l, NLM_F_CREATE | NLM_F_EXCL);
	rtnl_link_put(peer);
	rtnl_link_put(l);
	return errno_of(nle);
}

int kern_vxlan_add(struct kern *k, const char *name, uint16_t port)
{
	struct ifla_vxlan_port_range sources = { htons(VXLAN_SOURCE_FIRST), htons(VXLAN_SOURCE_FIRST + VXLAN_SOURCES) };
	struct rtnl_link *l = rtnl_link_vxlan_alloc();
	if (!l)
		return -ENOMEM;
	rtnl_link_set_name(l, name);
	int nle = rtnl_link_vxlan_set_port(l, port);
	if (nle >= 0)
		nle = rtnl_link_vxlan_set_collect_metadata(l, 1);
	if (nle >= 0)
		nle = rtnl_link_vxlan_set_learning(l, 0);
	if (nle >= 0)
		nle = rtnl_link_vxlan_set_port_range(l, &sources);
	if (nle >= 0)
		nle = rtnl_link_add(k->sk, l, NLM_F_CREATE | NLM_F_EXCL);
	rtnl_link_put(l);
	return errno_of(nle);
}

int kern_wireguard_add(struct kern *k, const char *name)
{
	struct rtnl_link *l = rtnl_link_alloc();
	if (!l)
		return -ENOMEM;
	rtnl_link_set_name(l, name);
	int nle = rtnl_link_set_type(l, "wireguard");
	if (nle >= 0)
		nle = rtnl_link_add(k->sk, l, NLM_F_CREATE | NLM_F_EXCL);
	rtnl_link_put(l);
	return errno_of(nle);
}

/* RTM_NEWLINK for one ifindex with whatever attributes the caller adds. */
static struct nl_msg *link_msg(int type, int ifindex, unsigned flags, unsigned change)
{
	struct nl_msg *m = nlmsg_alloc_simple(type, 0);
	struct ifinfomsg ifi = {
		.ifi_family = AF_UNSPEC, .ifi_index = ifindex, .ifi_flags = flags, .ifi_change = change
	};
	if (!m || nlmsg_append(m, &ifi, sizeof(ifi), NLMSG_ALIGNTO) < 0)
		abort();
	return m;
}

static void put_settings(struct nl_msg *m, const struct kern_setting *s, size_t n)
{
	struct nlattr *spec = nla_nest_start(m, IFLA_AF_SPEC);
	struct nlattr *inet = spec ? nla_nest_start(m, AF_INET) : NULL;
	struct nlattr *list = inet ? nla_nest_start(m, IFLA_INET_CONF) : NULL;
	for (size_t i = 0; i < n; i++)
		if (!list || nla_put_u32(m, s[i].key, s[i].value) < 0)
			abort();
	nla_nest_end(m, list);
	nla_nest_end(m, inet);
	nla_nest_end(m, spec);
}

int kern_link_up_with(struct kern *k, int ifindex, uint32_t mtu, const struct kern_setting *s, size_t n)
{
	struct nl_msg *m = link_msg(RTM_NEWLINK, ifindex, IFF_UP, IFF_UP);
	if (mtu && nla_put_u32(m, IFLA_MTU, mtu) < 0)
		abort();
	if (n)
		put_settings(m, s, n);
	return errno_of(nl_send_sync(k->sk, m)); /* frees m */
}

int kern_link_up(struct kern *k, int ifindex, uint32_t mtu)
{
	return kern_link_up_with(k, ifindex, mtu, NULL, 0);
}

int kern_links_del(struct kern *k, const int *ifindex, size_t n)
{
	size_t doomed = 0;
	for (size_t i = 0; i < n; i++) {
		struct nl_msg *m = link_msg(RTM_NEWLINK, ifindex[i], 0, 0);
		if (nla_put_u32(m, IFLA_GROUP, DOOMED_GROUP) < 0)
			abort();
		int rc = errno_of(nl_send_sync(k->sk, m));
		if (rc && rc != -ENODEV && rc != -ENOENT)
			return rc;
		doomed += !rc;
	}
	if (!doomed)
		return 0;
	struct nl_msg *m = link_msg(RTM_DELLINK, 0, 0, 0);
	if (nla_put_u32(m, IFLA_GROUP, DOOMED_GROUP) < 0)
		abort();
	int rc = errno_of(nl_send_sync(k->sk, m));
	return rc == -ENODEV || rc == -ENOENT ? 0 : rc;
}

/* ---- addresses, routes, neighbours --------------------------------------------------------------- */

/* last: the machine prefers any other address for its own connections. */
static int addr_set(struct kern *k, int ifindex, const struct ip_addr *ip, unsigned prefix, unsigned flags, bool last)
{
	struct rtnl_addr *a = rtnl_addr_alloc();
	if (!a)
		return -ENOMEM;
	struct nl_addr *local = nl_of(ip, (int)prefix);
	rtnl_addr_set_ifindex(a, ifindex);
	if (flags)
		rtnl_addr_set_flags(a, flags);
	if (last) {
		rtnl_addr_set_valid_lifetime(a, UINT32_MAX);
		rtnl_addr_set_preferred_lifetime(a, 0);
	}
	int nle = rtnl_addr_set_local(a, local);
	if (nle >= 0)
		nle = rtnl_addr_add(k->sk, a, NLM_F_REPLACE);
	nl_addr_put(local);
	rtnl_addr_put(a);
	return nle == -NLE_EXIST ? 0 : errno_of(nle);
}

int kern_addr_set(struct kern *k, int ifindex, const struct ip_addr *ip, unsigned prefix)
{
	kept_note(k->kept, &(struct kept){ KEPT_ADDR, { ifindex, *ip, prefix } }, true);
	/* Nobody else has an IPv6 address of ours: no second of waiting until it can be used. */
	return addr_set(k, ifindex, ip, prefix, ip_addr_is_v4(ip) ? 0 : IFA_F_NODAD, false);
}

int kern_addr_set_alone(struct kern *k, int ifindex, const struct ip_addr *ip, unsigned prefix)
{
	return addr_set(k, ifindex, ip, prefix, IFA_F_NODAD | IFA_F_NOPREFIXROUTE, false);
}

int kern_host_addr(struct kern *k, int ifindex, const struct ip_addr *ip, bool add)
{
	kept_note(k->kept, &(struct kept){ KEPT_HOST_ADDR, { ifindex, *ip, 32 } }, add);
	struct rtnl_addr *a = rtnl_addr_alloc();
	if (!a)
		return -ENOMEM;
	struct nl_addr *local = nl_of(ip, ip_addr_is_v4(ip) ? 32 : 128);
	rtnl_addr_set_ifindex(a, ifindex);
	rtnl_addr_set_scope(a, RT_SCOPE_HOST);
	if (!ip_addr_is_v4(ip))
		rtnl_addr_set_flags(a, IFA_F_NODAD);
	int nle = rtnl_addr_set_local(a, local);
	if (nle >= 0)
		nle = add ? rtnl_addr_add(k->sk, a, 0) : rtnl_addr_delete(k->sk, a, 0);
	nl_addr_put(local);
	rtnl_addr_put(a);
	return nle == (add ? -NLE_EXIST : -NLE_NOADDR) ? 0 : errno_of(nle);
}

int kern_addr_set_last(struct kern *k, int ifindex, const struct ip_addr *ip)
{
	kept_note(k->kept, &(struct kept){ KEPT_LAST_ADDR, { ifindex, *ip, 128 } }, true);
	return addr_set(k, ifindex, ip, 128, IFA_F_NODAD, true);
}

static struct rtnl_route *route_of(const struct kern_route *r)
{
	struct rtnl_route *rr = rtnl_route_alloc();
	struct rtnl_nexthop *nh = rtnl_route_nh_alloc();
	if (!rr || !nh)
		abort();
	struct nl_addr *dst = nl_of(&r->dst, (int)r->prefix);
	rtnl_route_set_family(rr, ip_addr_is_v4(&r->dst) ? AF_INET : AF_INET6);
	rtnl_route_set_table(rr, r->fallback ? RT_TABLE_DEFAULT : RT_TABLE_MAIN);
	rtnl_route_set_protocol(rr, r->protocol);
	if (r->metric)
		rtnl_route_set_priority(rr, r->metric);
	rtnl_route_set_scope(rr, r->has_via ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK);
	if (r->local) {
		rtnl_route_set_table(rr, RT_TABLE_LOCAL);
		rtnl_route_set_scope(rr, RT_SCOPE_HOST);
		(void)rtnl_route_set_type(rr, RTN_LOCAL); /* fails on an unknown type only */
	}
	(void)rtnl_route_set_dst(rr, dst); /* fails only on a family mismatch, and we set the family */
	nl_addr_put(dst);
	rtnl_route_nh_set_ifindex(nh, r->ifindex);
	if (r->has_via) {
		struct nl_addr *via = nl_of(&r->via, -1);
		rtnl_route_nh_set_gateway(nh, via);
		if (memcmp(&r->via, &r->dst, sizeof(r->via)) == 0) /* nothing else says that it is on the link */
			rtnl_route_nh_set_flags(nh, RTNH_F_ONLINK);
		nl_addr_put(via);
	}
	rtnl_route_add_nexthop(rr, nh);
	return rr;
}

int kern_route_set(struct kern *k, const struct kern_route *r)
{
	kept_note(k->kept, &(struct kept){ KEPT_ROUTE, *r }, !r->local);
	struct rtnl_route *rr = route_of(r);
	int nle = rtnl_route_add(k->sk, rr, NLM_F_CREATE | NLM_F_REPLACE);
	rtnl_route_put(rr);
	return errno_of(nle);
}

int kern_route_del(struct kern *k, const struct kern_route *r)
{
	kept_note(k->kept, &(struct kept){ KEPT_ROUTE, *r }, false);
	struct rtnl_route *rr = route_of(r);
	int nle = rtnl_route_delete(k->sk, rr, 0);
	rtnl_route_put(rr);
	int rc = errno_of(nle);
	return rc == -ENOENT || rc == -ENODEV || rc == -ESRCH ? 0 : rc;
}

static bool is_route_by(struct rtnl_route *r, int ifindex)
{
	return rtnl_route_get_type(r) == RTN_UNICAST && rtnl_route_get_nnexthops(r) == 1 &&
	       rtnl_route_nh_get_ifindex(rtnl_route_nexthop_n(r, 0)) == ifindex;
}

static int limit_route(struct kern *k, struct rtnl_route *r, uint32_t was, uint32_t mtu)
{
	uint32_t now = 0;
	(void)rtnl_route_get_metric(r, RTAX_MTU, &now); /* It fails if there is none. */
	if (now == mtu || (now && now != was))
		return 0;

	int nle = mtu ? rtnl_route_set_metric(r, RTAX_MTU, mtu) : rtnl_route_unset_metric(r, RTAX_MTU);
	return errno_of(nle ?: rtnl_route_add(k->sk, r, NLM_F_REPLACE));
}

/* Of several routes to one destination the cache has the first, which is the one in use and the one that is replaced. */
int kern_routes_limit(struct kern *k, int ifindex, uint32_t was, uint32_t mtu)
{
	struct nl_cache *all;
	int rc = errno_of(rtnl_route_alloc_cache(k->sk, AF_INET, 0, &all));
	if (rc)
		return rc;

	for (struct nl_object *o = nl_cache_get_first(all); o && !rc; o = nl_cache_get_next(o))
		if (is_route_by((struct rtnl_route *)o, ifindex))
			rc = limit_route(k, (struct rtnl_route *)o, was, mtu);
	nl_cache_free(all);
	return rc;
}

int kern_loopback6_by(struct kern *k, int ifindex)
{
	const struct kern_route to = { .ifindex = ifindex, .dst.b = { [15] = 1 }, .prefix = 128, .local = true };
	struct rtnl_route *rr = route_of(&to);
	int nle = rtnl_route_add(k->sk, rr, NLM_F_CREATE); /* one for each device */
	rtnl_route_put(rr);
	return nle == -NLE_EXIST ? 0 : errno_of(nle);
}

#define WITH_CHECKSUM 1 /* TUNNEL_CSUM of linux/if_tunnel.h, which conflicts with net/if.h */

/* Over IPv6 the outer UDP header has a checksum, as receivers ask for one. */
static void put_tunnel(struct nl_msg *m, uint32_t vni, const struct ip_addr *from, const struct ip_addr *to)
{
	const bool six = !ip_addr_is_v4(to);
	const int at = six ? 0 : 12;
	uint64_t id = __builtin_bswap64(vni);
	if (nla_put_u16(m, RTA_ENCAP_TYPE, six ? LWTUNNEL_ENCAP_IP6 : LWTUNNEL_ENCAP_IP) < 0)
		abort();
	/* LWTUNNEL_IP6_ID, _DST and _SRC have the same numbers. */
	struct nlattr *encap = nla_nest_start(m, RTA_ENCAP);
	if (!encap || nla_put(m, LWTUNNEL_IP_ID, 8, &id) < 0 || nla_put(m, LWTUNNEL_IP_DST, 16 - at, to->b + at) < 0 ||
	    nla_put(m, LWTUNNEL_IP_SRC, 16 - at, from->b + at) < 0 ||
	    (six && nla_put_u16(m, LWTUNNEL_IP6_FLAGS, htons(WITH_CHECKSUM)) < 0))
		abort();
	nla_nest_end(m, encap);
}

int kern_route_tunnel_set(struct kern *k, const struct kern_route *r, uint32_t vni, const struct ip_addr *from,
                          const struct ip_addr *to)
{
	kept_note(k->kept, &(struct kept){ KEPT_TUNNEL, *r, .vni = vni, .from = *from, .to = *to }, true);
	struct nl_msg *m = nlmsg_alloc_simple(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE);
	const size_t at = ip_addr_is_v4(&r->dst) ? 12 : 0;
	struct rtmsg rt = { .rtm_family = at ? AF_INET : AF_INET6,
		            .rtm_dst_len = (unsigned char)r->prefix,
		            .rtm_table = RT_TABLE_MAIN,
		            .rtm_protocol = r->protocol,
		            .rtm_scope = RT_SCOPE_UNIVERSE,
		            .rtm_type = RTN_UNICAST,
		            .rtm_flags = RTNH_F_ONLINK };
	if (!m || nlmsg_append(m, &rt, sizeof(rt), NLMSG_ALIGNTO) < 0 ||
	    nla_put(m, RTA_DST, (int)(16 - at), r->dst.b + at) < 0 ||
	    nla_put_u32(m, RTA_OIF, (uint32_t)r->ifindex) < 0 ||
	    nla_put(m, RTA_GATEWAY, (int)(16 - at), r->via.b + at) < 0)
		abort();
	put_tunnel(m, vni, from, to);
	return errno_of(nl_send_sync(k->sk, m)); /* frees m */
}

int kern_link_mac(struct kern *k, int ifindex, const uint8_t mac[6])
{
	struct nl_msg *m = link_msg(RTM_NEWLINK, ifindex, 0, 0);
	if (nla_put(m, IFLA_ADDRESS, 6, mac) < 0)
		abort();
	return errno_of(nl_send_sync(k->sk, m));
}

int kern_note_set(struct kern *k, int ifindex, const char *text)
{
	struct nl_msg *m = link_msg(RTM_NEWLINK, ifindex, 0, 0);
	if (nla_put_string(m, IFLA_IFALIAS, text) < 0)
		abort();
	return errno_of(nl_send_sync(k->sk, m));
}

int kern_note_get(struct kern *k, int ifindex, char out[KERN_NOTE_MAX])
{
	struct rtnl_link *l;
	int nle = rtnl_link_get_kernel(k->sk, ifindex, NULL, &l);
	if (nle < 0)
		return errno_of(nle);
	const char *text = rtnl_link_get_ifalias(l);
	snprintf(out, KERN_NOTE_MAX, "%s", text ? text : "");
	rtnl_link_put(l);
	return 0;
}

static struct rtnl_neigh *neigh_of(const struct kern_neigh *n)
{
	struct rtnl_neigh *rn = rtnl_neigh_alloc();
	struct nl_addr *dst = nl_of(&n->ip, -1), *mac = nl_addr_build(AF_LLC, n->mac, 6);
	if (!rn || !mac)
		abort();
	rtnl_neigh_set_ifindex(rn, n->ifindex);
	(void)rtnl_neigh_set_dst(rn, dst); /* fails only on a family mismatch, and none is set yet */
	rtnl_neigh_set_lladdr(rn, mac);
	rtnl_neigh_set_state(rn, NUD_PERMANENT);
	nl_addr_put(dst);
	nl_addr_put(mac);
	return rn;
}

int kern_neigh_set(struct kern *k, const struct kern_neigh *n)
{
	struct kept kept = { KEPT_NEIGH, { n->ifindex, n->ip } };
	memcpy(kept.mac, n->mac, sizeof(kept.mac));
	kept_note(k->kept, &kept, true);
	struct rtnl_neigh *rn = neigh_of(n);
	int nle = rtnl_neigh_add(k->sk, rn, NLM_F_CREATE | NLM_F_REPLACE);
	rtnl_neigh_put(rn);
	return errno_of(nle);
}

int kern_neigh_del(struct kern *k, const struct kern_neigh *n)
{
	kept_note(k->kept, &(struct kept){ KEPT_NEIGH, { n->ifindex, n->ip } }, false);
	struct rtnl_neigh *rn = neigh_of(n);
	int rc = errno_of(rtnl_neigh_delete(k->sk, rn, 0));
	rtnl_neigh_put(rn);
	return rc == -ENOENT || rc == -ENODEV ? 0 : rc;
}

/* ---- monitor ------------------------------------------------------------------------------------- */

int kern_monitor_open(struct mesh_err *err)
{
	CLEAN_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
	if (fd < 0)
		return mesh_fail(err, -errno, "netlink monitor");
	struct sockaddr_nl sa = { .nl_family = AF_NETLINK,
		                  .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR |
		                               RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE };
	int conf = RTNLGRP_IPV4_NETCONF;
	if (bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 ||
	    setsockopt(fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, &conf, sizeof(conf)) < 0)
		return mesh_fail(err, -errno, "netlink monitor");
	return TAKE_FD(fd);
}

static bool link_matters(const struct nlmsghdr *h, const char *mark, const char *const *keep)
{
	const struct ifinfomsg *ifi = NLMSG_DATA(h);
	int left = (int)h->nlmsg_len - (int)NLMSG_LENGTH(sizeof(*ifi));
	for (const struct rtattr *a = IFLA_RTA(ifi); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
		if (a->rta_type != IFLA_IFNAME)
			continue;
		const char *name = RTA_DATA(a);
		size_t n = strnlen(name, RTA_PAYLOAD(a));
		for (const char *const *k = keep; *k && h->nlmsg_type == RTM_DELLINK; k++)
			if (n == strlen(*k) && memcmp(name, *k, n) == 0)
				return true;
		return n < strlen(mark) || memcmp(name, mark, strlen(mark)) != 0;
	}
	return true;
}

/* Did one device, or all, stop forwarding? */
static bool conf_matters(const struct nlmsghdr *h)
{
	const struct netconfmsg *m = NLMSG_DATA(h);
	const size_t head = NLMSG_ALIGN(sizeof(*m));
	if (h->nlmsg_len < NLMSG_LENGTH(head))
		return false;
	int left = (int)h->nlmsg_len - (int)NLMSG_LENGTH(head);
	for (const struct rtattr *a = (const void *)((const uint8_t *)m + head); RTA_OK(a, left); a = RTA_NEXT(a, left))
		if (a->rta_type == NETCONFA_FORWARDING && RTA_PAYLOAD(a) == sizeof(int32_t))
			return *(const int32_t *)RTA_DATA(a) == 0;
	return false;
}

/* The holder of an address of the cluster renews it every few seconds (held.h). */
static bool is_own_addr(const struct nlmsghdr *h, uint8_t own_protocol)
{
	const struct ifaddrmsg *m = NLMSG_DATA(h);
	int left = (int)h->nlmsg_len - (int)NLMSG_LENGTH(sizeof(*m));
	for (const struct rtattr *a = IFA_RTA(m); RTA_OK(a, left); a = RTA_NEXT(a, left))
		if (a->rta_type == IFA_PROTO && RTA_PAYLOAD(a) == 1)
			return *(const uint8_t *)RTA_DATA(a) == own_protocol;
	return false;
}

static bool msg_matters(const struct nlmsghdr *h, const char *mark, const char *const *keep, uint8_t own_protocol)
{
	switch (h->nlmsg_type) {
	case RTM_NEWNETCONF:
		return conf_matters(h);
	case RTM_NEWLINK:
	case RTM_DELLINK:
		return h->nlmsg_len >= NLMSG_LENGTH(sizeof(struct ifinfomsg)) && link_matters(h, mark, keep);
	case RTM_NEWADDR:
		return !is_own_addr(h, own_protocol);
	case RTM_DELADDR:
		return true;
	case RTM_NEWROUTE:
	case RTM_DELROUTE: {
		const struct rtmsg *r = NLMSG_DATA(h);
		return h->nlmsg_len >= NLMSG_LENGTH(sizeof(*r)) && r->rtm_protocol != own_protocol &&
		       !(r->rtm_flags & RTM_F_CLONED) && (r->rtm_family == AF_INET || r->rtm_type == RTN_LOCAL);
	}
	default:
		return false;
	}
}

bool kern_monitor_drain(int fd, const char *mark, const char *const *keep, uint8_t own_protocol)
{
	bool changed = false;
	char buf[16384] __attribute__((aligned(NLMSG_ALIGNTO)));
	for (;;) {
		ssize_t n = recv(fd, buf, sizeof(buf), 0);
		if (n < 0 && errno == ENOBUFS) {
			changed = true;
			continue;
		}
		if (n <= 0)
			return changed;
		int left = (int)n;
		for (struct nlmsghdr *h = (struct nlmsghdr *)buf; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left))
			changed |= msg_matters(h, mark, keep, own_protocol);
	}
}
