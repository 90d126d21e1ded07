/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The static functions return libnl's codes, unless they take an error to fill. */
#include "dataplane/netlink/queues.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/ip6.h>
#include <sys/param.h>
#include <linux/if.h>
#include <linux/if_ether.h>
#include <linux/tc_act/tc_mirred.h>
#include <netlink/netlink.h>
#include <netlink/route/act/mirred.h>
#include <netlink/route/class.h>
#include <netlink/route/cls/u32.h>
#include <netlink/route/link.h>
#include <netlink/route/qdisc.h>
#include <netlink/route/qdisc/fifo.h>
#include <netlink/route/qdisc/htb.h>

#include "dataplane/netlink/netns.h"

#define ROOT TC_HANDLE(1, 0)
#define CLASS TC_HANDLE(1, 1)
#define FIFO TC_HANDLE(2, 0)
#define PRIORITY4 77 /* of the filters */
#define PRIORITY6 78

#define BURST_MS 20 /* makes up for a timer that comes late */
#define QUEUE_MS 25
#define MERGED_BYTES 70000 /* a GSO packet of 64 KiB, with the headers of its segments */
#define QUEUE_MAX_BYTES (32u << 20)

static void *allocated(void *object)
{
	if (!object)
		abort();
	return object;
}

/* -NLE_NODEV also if the task has given the name to a link of another kind. */
static int find_device(struct nl_sock *sk, const char *name)
{
	struct rtnl_link *l;
	int rc = rtnl_link_get_kernel(sk, 0, name, &l);
	if (rc < 0)
		return rc == -NLE_OBJ_NOTFOUND ? -NLE_NODEV : rc;
	rc = streq(rtnl_link_get_type(l), "ifb") ? rtnl_link_get_ifindex(l) : -NLE_NODEV;
	rtnl_link_put(l);
	return rc;
}

/* Returns the new qdisc, class or filter that it gets. */
static void *placed(void *object, const char *kind, int ifindex, uint32_t parent, uint32_t handle)
{
	struct rtnl_tc *tc = allocated(object);
	rtnl_tc_set_ifindex(tc, ifindex);
	rtnl_tc_set_parent(tc, parent);
	rtnl_tc_set_handle(tc, handle);
	if (rtnl_tc_set_kind(tc, kind) < 0)
		abort();
	return object;
}

/* Takes q. */
static int add_qdisc(struct nl_sock *sk, struct rtnl_qdisc *q, int flags)
{
	int rc = rtnl_qdisc_add(sk, q, NLM_F_CREATE | flags);
	rtnl_qdisc_put(q);
	return rc;
}

/* ---- the queue ---- */

/* Makes the device, or sets one that exists up. */
static int set_device(struct nl_sock *sk, const char *name, bool exists)
{
	struct rtnl_link *l = allocated(rtnl_link_alloc());
	rtnl_link_set_name(l, name);
	rtnl_link_set_flags(l, IFF_NOARP | (exists ? IFF_UP : 0));
	int rc = rtnl_link_set_type(l, "ifb");
	if (rc >= 0)
		rc = rtnl_link_add(sk, l, NLM_F_CREATE | (exists ? 0 : NLM_F_EXCL));
	rtnl_link_put(l);
	return rc;
}

/* Returns its ifindex. The device has no address, so programs that look for their interface pass it over. */
static int add_device(struct nl_sock *sk, const char *name)
{
	int rc = find_device(sk, name);
	if (rc == -NLE_NODEV)
		rc = set_device(sk, name, false);
	if (rc < 0)
		return rc;
	CLEAN_FREE char *path = xasprintf("net/ipv6/conf/%s/disable_ipv6", name);
	(void)sysctl_set(path, "1"); /* the kernel may have no IPv6 */
	rc = set_device(sk, name, true);
	return rc < 0 ? rc : find_device(sk, name);
}

static int set_class(struct nl_sock *sk, int ifindex, uint64_t bytes_per_s)
{
	struct rtnl_class *c = placed(rtnl_class_alloc(), "htb", ifindex, ROOT, CLASS);
	uint32_t burst = (uint32_t)MAX(bytes_per_s * BURST_MS / 1000, 2 * ETH_FRAME_LEN);
	rtnl_htb_set_rate64(c, bytes_per_s);
	rtnl_htb_set_ceil64(c, bytes_per_s);
	rtnl_htb_set_rbuffer(c, burst);
	rtnl_htb_set_cbuffer(c, burst);
	rtnl_htb_set_quantum(c, MERGED_BYTES); /* the kernel warns of one that it derives from a high rate */
	int rc = rtnl_class_add(sk, c, NLM_F_CREATE);
	rtnl_class_put(c);
	return rc;
}

/* tbf would segment large packets, which fails for those that still have the marks of the tunnel (bpf/tunnel/encap.h). */
static int set_rate(struct nl_sock *sk, int ifindex, uint64_t bytes_per_s)
{
	struct rtnl_qdisc *q = placed(rtnl_qdisc_alloc(), "htb", ifindex, TC_H_ROOT, ROOT);
	rtnl_htb_set_defcls(q, TC_H_MIN(CLASS));
	int rc = add_qdisc(sk, q, NLM_F_EXCL);
	if (rc < 0 && rc != -NLE_EXIST)
		return rc;
	rc = set_class(sk, ifindex, bytes_per_s);
	if (rc < 0)
		return rc;
	q = placed(rtnl_qdisc_alloc(), "bfifo", ifindex, CLASS, FIFO);
	rtnl_qdisc_fifo_set_limit(q, (int)MIN(bytes_per_s * QUEUE_MS / 1000 + 2 * MERGED_BYTES, QUEUE_MAX_BYTES));
	return add_qdisc(sk, q, NLM_F_REPLACE);
}

/* ---- the filters ---- */

struct hook {
	struct nl_sock *sk;
	int ifindex;
	enum dp_direction direction;
};

static struct rtnl_cls *filter_new(const struct hook *h, bool six)
{
	uint32_t parent = TC_H_MAKE(TC_H_CLSACT, h->direction == DP_IN ? TC_H_MIN_INGRESS : TC_H_MIN_EGRESS);
	struct rtnl_cls *f = placed(rtnl_cls_alloc(), "u32", h->ifindex, parent, 0);
	rtnl_cls_set_prio(f, six ? PRIORITY6 : PRIORITY4);
	rtnl_cls_set_protocol(f, six ? ETH_P_IPV6 : ETH_P_IP);
	return f;
}

/* Takes f. The first filter that matches decides. */
static int add_filter(const struct hook *h, struct rtnl_cls *f)
{
	rtnl_u32_set_cls_terminal(f);
	int rc = rtnl_cls_add(h->sk, f, NLM_F_CREATE);
	rtnl_cls_put(f);
	return rc;
}

static int redirect(const struct hook *h, bool six, int queue)
{
	struct rtnl_cls *f = filter_new(h, six);
	struct rtnl_act *a = placed(rtnl_act_alloc(), "mirred", 0, 0, 0);
	rtnl_mirred_set_action(a, TCA_EGRESS_REDIR);
	rtnl_mirred_set_policy(a, TC_ACT_STOLEN);
	rtnl_mirred_set_ifindex(a, (uint32_t)queue);
	rtnl_u32_add_key_uint32(f, 0, 0, 0, 0);
	rtnl_u32_add_action(f, a);
	int rc = add_filter(h, f);
	rtnl_act_put(a);
	return rc;
}

static int exempt_icmp6(const struct hook *h, uint8_t type)
{
	struct rtnl_cls *f = filter_new(h, true);
	rtnl_u32_add_key_uint8(f, IPPROTO_ICMPV6, 0xff, offsetof(struct ip6_hdr, ip6_nxt), 0);
	rtnl_u32_add_key_uint8(f, type, 0xff, sizeof(struct ip6_hdr), 0);
	return add_filter(h, f);
}

/* ARP and neighbour discovery bypass the queue, or a full one would make neighbours unreachable. */
static int add_filters(const struct hook *h, int queue)
{
	int rc = redirect(h, false, queue);
	if (rc >= 0)
		rc = exempt_icmp6(h, ND_NEIGHBOR_SOLICIT);
	if (rc >= 0)
		rc = exempt_icmp6(h, ND_NEIGHBOR_ADVERT);
	return rc < 0 ? rc : redirect(h, true, queue);
}

/* queue: the ifindex of its device; 0: none. */
static int set_filters(struct nl_sock *sk, int ifindex, enum dp_direction direction, int queue)
{
	const struct hook h = { sk, ifindex, direction };
	int rc = add_qdisc(sk, placed(rtnl_qdisc_alloc(), "clsact", h.ifindex, TC_H_CLSACT, TC_H_MAJ(TC_H_CLSACT)), 0);
	for (int six = 0; six < 2 && rc >= 0; six++) {
		struct rtnl_cls *f = filter_new(&h, six);
		rc = rtnl_cls_delete(sk, f, 0);
		rtnl_cls_put(f);
		if (rc == -NLE_OBJ_NOTFOUND)
			rc = 0;
	}
	return rc < 0 || !queue ? rc : add_filters(&h, queue);
}

/* ---- a namespace ---- */

static int fail(struct mesh_err *err, int nle, const char *what, const char *device)
{
	bool lacks = nle == -NLE_OPNOTSUPP || nle == -NLE_OBJ_NOTFOUND;
	return mesh_fail(err, MESH_E_UNSUPPORTED, "%s %s: %s", what, device,
	                 lacks ? "the kernel needs the modules ifb, sch_htb, sch_ingress, cls_u32 and act_mirred"
	                       : nl_geterror(nle));
}

/* Ours are named ethN and have their other end or parent on the host. A task's own links would count packets twice. */
static bool leads_out(struct rtnl_link *l)
{
	int32_t other;
	return rtnl_link_get_link_netnsid(l, &other) == 0 && starts_with(rtnl_link_get_name(l), "eth");
}

static int set_all_filters(struct nl_sock *sk, enum dp_direction direction, int queue, struct mesh_err *err)
{
	struct nl_cache *links;
	int rc = rtnl_link_alloc_cache(sk, AF_UNSPEC, &links);
	if (rc < 0)
		return fail(err, rc, "list of", "interfaces");
	for (struct nl_object *o = nl_cache_get_first(links); o && rc >= 0; o = nl_cache_get_next(o)) {
		struct rtnl_link *l = (struct rtnl_link *)o;
		rc = leads_out(l) ? set_filters(sk, rtnl_link_get_ifindex(l), direction, queue) : 0;
		if (rc < 0)
			rc = fail(err, rc, "filters of", rtnl_link_get_name(l));
	}
	nl_cache_free(links);
	return MIN(rc, 0);
}

static int set_queue(struct nl_sock *sk, enum dp_direction direction, uint64_t bits_per_s, struct mesh_err *err)
{
	const char *name = dp_queue_device(direction);
	int queue = add_device(sk, name);
	int rc = queue < 0 ? queue : set_rate(sk, queue, bits_per_s / 8);
	return rc < 0 ? fail(err, rc, "queue", name) : set_all_filters(sk, direction, queue, err);
}

/* The idle device stays, because deleting it would block the data plane for 30 ms with each task. */
static int remove_queue(struct nl_sock *sk, enum dp_direction direction, struct mesh_err *err)
{
	const char *name = dp_queue_device(direction);
	int queue = find_device(sk, name);
	if (queue < 0)
		return queue == -NLE_NODEV ? 0 : fail(err, queue, "queue", name);
	int rc = set_all_filters(sk, direction, 0, err);
	if (rc)
		return rc;
	struct rtnl_class *c = placed(rtnl_class_alloc(), "htb", queue, ROOT, CLASS);
	rc = rtnl_class_delete(sk, c);
	rtnl_class_put(c);
	return rc < 0 && rc != -NLE_OBJ_NOTFOUND ? fail(err, rc, "removal of", name) : 0;
}

/* Moves the thread into ns and opens a socket there. Returns what netns_leave takes. */
static int enter(int ns, struct nl_sock **sk, struct mesh_err *err)
{
	int prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;
	*sk = allocated(nl_socket_alloc());
	int rc = nl_connect(*sk, NETLINK_ROUTE);
	if (rc >= 0)
		return prev;
	nl_socket_free(TAKE(*sk));
	netns_leave(prev);
	return fail(err, rc, "socket for", "rtnetlink");
}

int queues_set(int ns, const uint64_t bits_per_s[DP_DIRECTION_MAX], struct mesh_err *err)
{
	struct nl_sock *sk = NULL;
	int rc = 0, prev = enter(ns, &sk, err);
	if (prev < 0)
		return prev;
	for (enum dp_direction d = 0; d < DP_DIRECTION_MAX && !rc; d++)
		rc = bits_per_s[d] ? set_queue(sk, d, bits_per_s[d], err) : remove_queue(sk, d, err);
	nl_socket_free(sk);
	netns_leave(prev);
	return rc;
}

static int read_queue(struct nl_sock *sk, enum dp_direction direction, struct dp_queue *out)
{
	struct nl_cache *classes = NULL;
	uint64_t bytes_per_s = 0;
	int ifindex = find_device(sk, dp_queue_device(direction));
	int rc = ifindex < 0 ? ifindex : rtnl_class_alloc_cache(sk, ifindex, &classes);
	*out = (struct dp_queue){ 0 };
	if (rc < 0)
		return rc == -NLE_NODEV ? 0 : rc;
	struct rtnl_class *c = rtnl_class_get(classes, ifindex, CLASS);
	if (c && streq(rtnl_tc_get_kind(TC_CAST(c)), "htb") && rtnl_htb_get_rate64(c, &bytes_per_s) == 0)
		*out = (struct dp_queue){ 8 * bytes_per_s, rtnl_tc_get_stat(TC_CAST(c), RTNL_TC_BYTES),
			                  rtnl_tc_get_stat(TC_CAST(c), RTNL_TC_DROPS) };
	rtnl_class_put(c);
	nl_cache_free(classes);
	return 0;
}

int dp_queues(pid_t pid, struct dp_queue out[DP_DIRECTION_MAX])
{
	struct nl_sock *sk = NULL;
	CLEAN_CLOSE int ns = netns_open(pid, NULL);
	int rc = 0, prev = ns < 0 ? ns : enter(ns, &sk, NULL);
	if (prev < 0)
		return prev;
	netns_leave(prev);
	for (enum dp_direction d = 0; d < DP_DIRECTION_MAX && rc >= 0; d++)
		rc = read_queue(sk, d, &out[d]);
	nl_socket_free(sk);
	return rc < 0 ? -EIO : 0;
}
