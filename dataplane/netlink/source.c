/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/source.h"

#include <linux/fib_rules.h>
#include <net/if.h>
#include <netlink/attr.h>
#include <netlink/errno.h>
#include <netlink/msg.h>
#include <netlink/netlink.h>
#include <netlink/socket.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/core/map.h"
#include "dataplane/netlink/netns.h"

#define TABLE 1000      /* and the device's index: the table of its routes */
#define PRIORITY 1000   /* of our rules, before the main table's 32766 */
#define FIRST_TABLE 999 /* has the subnets of the devices with precedence */
#define PROTOCOL 77     /* WIRE_PROTOCOL */

void source_names(int ns, bool *used, unsigned n)
{
	char name[IFNAMSIZ];
	int prev = netns_enter(ns, NULL);
	if (prev < 0)
		return;
	for (unsigned i = 0; i < n; i++) {
		snprintf(name, sizeof(name), "eth%u", i);
		used[i] = if_nametoindex(name) != 0;
	}
	netns_leave(prev);
}

static struct nl_msg *message(int type, int flags, const void *head, size_t n)
{
	struct nl_msg *m = nlmsg_alloc_simple(type, flags);
	if (!m || nlmsg_append(m, (void *)head, n, NLMSG_ALIGNTO) < 0)
		abort();
	return m;
}

static int send_it(struct nl_sock *sk, struct nl_msg *m)
{
	int nle = nl_send_sync(sk, m); /* frees m */
	return nle == -NLE_EXIST ? 0 : nle;
}

/* The bytes of an address in its family. */
static const uint8_t *bytes_of(const struct ip_addr *ip, int *n)
{
	*n = ip_addr_is_v4(ip) ? 4 : 16;
	return ip->b + 16 - *n;
}

/* A route to the subnet of ip. via is NULL if that is on the link. metric 0: none. */
static int route_via(struct nl_sock *sk, uint32_t table, uint32_t dev, const struct ip_addr *ip, int prefix,
                     const struct ip_addr *via, uint32_t metric)
{
	int n;
	uint8_t subnet[16];
	const uint8_t *addr = bytes_of(ip, &n);
	struct rtmsg head = { .rtm_family = n == 4 ? AF_INET : AF_INET6,
		              .rtm_dst_len = (unsigned char)prefix,
		              .rtm_protocol = PROTOCOL,
		              .rtm_scope = via ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK,
		              .rtm_type = RTN_UNICAST };
	struct nl_msg *m = message(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, &head, sizeof(head));
	for (int i = 0; i < n; i++) {
		int bits = prefix > 8 * i ? prefix - 8 * i : 0;
		subnet[i] = addr[i] & (uint8_t)(bits >= 8 ? 0xff : 0xff00 >> bits);
	}
	if (nla_put_u32(m, RTA_TABLE, table) < 0 || nla_put_u32(m, RTA_OIF, dev) < 0 ||
	    nla_put(m, RTA_DST, n, subnet) < 0 || (via && nla_put(m, RTA_GATEWAY, n, bytes_of(via, &n)) < 0) ||
	    (metric && nla_put_u32(m, RTA_PRIORITY, metric) < 0))
		abort();
	return send_it(sk, m);
}

#define GATEWAY (-1) /* instead of a prefix: ip is the gateway to everywhere */
static int route(struct nl_sock *sk, uint32_t table, uint32_t dev, const struct ip_addr *ip, int prefix,
                 uint32_t metric)
{
	if (prefix == GATEWAY)
		return route_via(sk, table, dev, ip, 0, ip, metric);
	return route_via(sk, table, dev, ip, prefix, NULL, metric);
}

static int rule(struct nl_sock *sk, int type, int flags, const struct ip_addr *ip, uint32_t table)
{
	int n;
	const uint8_t *from = bytes_of(ip, &n);
	struct fib_rule_hdr head = { .family = n == 4 ? AF_INET : AF_INET6,
		                     .src_len = (uint8_t)(8 * n),
		                     .action = FR_ACT_TO_TBL };
	struct nl_msg *m = message(type, flags, &head, sizeof(head));
	if (nla_put(m, FRA_SRC, n, from) < 0 || nla_put_u32(m, FRA_TABLE, table) < 0 ||
	    nla_put_u32(m, FRA_PRIORITY, PRIORITY) < 0)
		abort();
	return send_it(sk, m);
}

struct old_rule {
	uint32_t table;
	struct ip_addr from;
};
struct old_rules VEC(struct old_rule);

static int on_rule(struct nl_msg *m, void *arg)
{
	struct nlattr *a[FRA_MAX + 1];
	struct old_rules *out = arg;
	struct old_rule r = { .from.b = { [10] = 0xff, 0xff } };
	char name[IFNAMSIZ];
	if (nlmsg_parse(nlmsg_hdr(m), sizeof(struct fib_rule_hdr), a, FRA_MAX, NULL) < 0 || !a[FRA_PRIORITY] ||
	    !a[FRA_TABLE] || !a[FRA_SRC] || (nla_len(a[FRA_SRC]) != 4 && nla_len(a[FRA_SRC]) != 16) ||
	    nla_get_u32(a[FRA_PRIORITY]) != PRIORITY)
		return NL_OK;
	r.table = nla_get_u32(a[FRA_TABLE]);
	int n = nla_len(a[FRA_SRC]);
	memcpy(r.from.b + 16 - n, nla_data(a[FRA_SRC]), (size_t)n);
	if (r.table > TABLE && !if_indextoname(r.table - TABLE, name))
		vec_push(out, r);
	return NL_OK;
}

static void remove_old(struct nl_sock *sk, int family)
{
	struct fib_rule_hdr ask = { .family = (uint8_t)family };
	struct old_rules old = { 0 };
	struct nl_cb *cb = nl_cb_alloc(NL_CB_DEFAULT);
	if (!cb)
		abort();
	(void)nl_cb_set(cb, NL_CB_VALID, NL_CB_CUSTOM, on_rule, &old);
	if (nl_send_simple(sk, RTM_GETRULE, NLM_F_DUMP, &ask, sizeof(ask)) >= 0)
		(void)nl_recvmsgs(sk, cb); /* a rule that stays leads to an empty table */
	nl_cb_put(cb);
	for (size_t i = 0; i < old.len; i++)
		(void)rule(sk, RTM_DELRULE, 0, &old.data[i].from, old.data[i].table);
	vec_fini(&old);
}

static int set_routes6(struct nl_sock *sk, uint32_t dev, const struct source *s)
{
	uint32_t table = TABLE + dev;
	int nle;
	remove_old(sk, AF_INET6);
	if (ip_addr_is_none(&s->gateway6)) {
		nle = route(sk, table, dev, &s->ip6, (int)s->prefix6, 0);
	} else {
		nle = s->on_link6 ? route(sk, table, dev, &s->ip6, (int)s->prefix6, 0)
		                  : route(sk, table, dev, &s->gateway6, 128, 0);
		nle = nle < 0 ? nle : route(sk, table, dev, &s->gateway6, GATEWAY, 0);
	}
	return nle < 0 ? nle : rule(sk, RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, &s->ip6, table);
}

static int set_routes(struct nl_sock *sk, uint32_t dev, const struct source *s)
{
	uint32_t table = TABLE + dev;
	if (ip_addr_is_none(&s->ip))
		return set_routes6(sk, dev, s);
	remove_old(sk, AF_INET);
	int nle = route(sk, table, dev, &s->ip, (int)s->prefix, 0);
	if (nle >= 0)
		nle = route(sk, table, dev, &s->gateway, GATEWAY, 0);
	if (nle >= 0)
		nle = rule(sk, RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, &s->ip, table);
	if (nle >= 0 && s->way_out)
		nle = route(sk, RT_TABLE_MAIN, dev, &s->gateway, GATEWAY, dev);
	return nle < 0 || ip_addr_is_none(&s->ip6) ? nle : set_routes6(sk, dev, s);
}

/* The rule comes after those by source, and the route ends with its device. */
static int give_precedence(struct nl_sock *sk, uint32_t dev, const struct ip_addr *ip, unsigned prefix,
                           const struct ip_addr *via, uint32_t metric)
{
	struct fib_rule_hdr head = { .family = ip_addr_is_v4(ip) ? AF_INET : AF_INET6, .action = FR_ACT_TO_TBL };
	int nle = route_via(sk, FIRST_TABLE, dev, ip, (int)prefix, via, metric);
	if (nle < 0)
		return nle;

	struct nl_msg *m = message(RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, &head, sizeof(head));
	if (nla_put_u32(m, FRA_TABLE, FIRST_TABLE) < 0 || nla_put_u32(m, FRA_PRIORITY, PRIORITY + 1) < 0)
		abort();
	return send_it(sk, m);
}

static int set_task_routes(struct nl_sock *sk, uint32_t dev, const struct source *s)
{
	int nle = set_routes(sk, dev, s);
	if (nle >= 0 && s->precedence && !ip_addr_is_none(&s->ip))
		nle = give_precedence(sk, dev, &s->ip, s->prefix, NULL, s->precedence);
	if (nle >= 0 && s->precedence && !ip_addr_is_none(&s->ip6))
		nle = give_precedence(sk, dev, &s->ip6, s->prefix6, s->on_link6 ? NULL : &s->gateway6, s->precedence);
	return nle;
}

static int default_route(struct nl_sock *sk, uint32_t table, uint32_t dev, const struct ip_addr *ip,
                         const struct ip_addr *gateway)
{
	return ip_addr_is_none(gateway) ? route(sk, table, dev, ip, 0, dev)
	                                : route(sk, table, dev, gateway, GATEWAY, dev);
}

static int set_lan_family(struct nl_sock *sk, uint32_t dev, const struct ip_addr *ip, unsigned prefix,
                          const struct ip_addr *gateway)
{
	remove_old(sk, ip_addr_is_v4(ip) ? AF_INET : AF_INET6);
	int nle = route(sk, TABLE + dev, dev, ip, (int)prefix, 0);
	if (nle >= 0)
		nle = default_route(sk, TABLE + dev, dev, ip, gateway);
	if (nle >= 0)
		nle = default_route(sk, RT_TABLE_MAIN, dev, ip, gateway);
	return nle < 0 ? nle : rule(sk, RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, ip, TABLE + dev);
}

static int set_lan_routes(struct nl_sock *sk, uint32_t dev, const struct source *s)
{
	int nle = set_lan_family(sk, dev, &s->ip, s->prefix, &s->gateway);
	return nle < 0 || ip_addr_is_none(&s->ip6) ? nle : set_lan_family(sk, dev, &s->ip6, s->prefix6, &s->gateway6);
}

static int set_in(int ns, int (*set)(struct nl_sock *sk, uint32_t dev, const struct source *s), const struct source *s,
                  struct mesh_err *err)
{
	int prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;
	struct nl_sock *sk = nl_socket_alloc();
	if (!sk)
		abort();
	int nle = nl_connect(sk, NETLINK_ROUTE);
	if (nle >= 0)
		nle = set(sk, if_nametoindex(s->device), s);
	nl_socket_free(sk);
	netns_leave(prev);
	return nle < 0 ? mesh_fail(err, MESH_E_RUNTIME, "%s: routes of its address: %s", s->device, nl_geterror(nle))
	               : 0;
}

int source_routes(int ns, const struct source *s, struct mesh_err *err)
{
	return set_in(ns, set_task_routes, s, err);
}

int source_routes_lan(int ns, const struct source *s, struct mesh_err *err)
{
	return set_in(ns, set_lan_routes, s, err);
}
