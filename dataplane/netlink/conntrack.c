/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/conntrack.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <netinet/in.h>

#include "dataplane/netlink/netns.h"

/* The attribute of type four or six, whichever is in ip. */
static bool ip_of(const struct nlattr *ip, uint16_t four, uint16_t six, struct ip_addr *out)
{
	*out = (struct ip_addr){ { [10] = 0xff, 0xff } };
	return nfnl_value(nfnl_in(ip, four), out->b + 12, 4) || nfnl_value(nfnl_in(ip, six), out->b, 16);
}

static bool src_of(const struct nlattr *ip, struct ip_addr *out)
{
	return ip_of(ip, CTA_IP_V4_SRC, CTA_IP_V6_SRC, out);
}

static bool u16_of(const struct nlattr *a, uint16_t *out)
{
	uint16_t v;
	if (!nfnl_value(a, &v, sizeof(v)))
		return false;
	*out = ntohs(v);
	return true;
}

static bool tuple_of(const struct nlattr *orig, struct ct_flow *f)
{
	const struct nlattr *ip = nfnl_in(orig, CTA_TUPLE_IP), *proto = nfnl_in(orig, CTA_TUPLE_PROTO);
	f->zoned = f->zone_of_tuple = u16_of(nfnl_in(orig, CTA_TUPLE_ZONE), &f->zone);
	return src_of(ip, &f->src) && ip_of(ip, CTA_IP_V4_DST, CTA_IP_V6_DST, &f->dst) &&
	       nfnl_value(nfnl_in(proto, CTA_PROTO_NUM), &f->protocol, 1) &&
	       (f->protocol == IPPROTO_TCP || f->protocol == IPPROTO_UDP || f->protocol == IPPROTO_SCTP) &&
	       u16_of(nfnl_in(proto, CTA_PROTO_SRC_PORT), &f->sport) &&
	       u16_of(nfnl_in(proto, CTA_PROTO_DST_PORT), &f->dport);
}

static uint8_t tcp_state_of(const struct nlattr *info)
{
	uint8_t state;
	const struct nlattr *tcp = nfnl_in(info, CTA_PROTOINFO_TCP);
	return nfnl_value(nfnl_in(tcp, CTA_PROTOINFO_TCP_STATE), &state, 1) ? state : TCP_CONNTRACK_NONE;
}

static bool flow_of(int type, const void *p, size_t n, struct ct_flow *out)
{
	struct ct_flow f = { .left_s = CT_UNKNOWN };
	uint32_t status = 0;
	const struct nlattr *reply = nfnl_find(p, n, CTA_TUPLE_REPLY);
	if (type != IPCTNL_MSG_CT_NEW || !tuple_of(nfnl_find(p, n, CTA_TUPLE_ORIG), &f) ||
	    !src_of(nfnl_in(reply, CTA_TUPLE_IP), &f.answers) ||
	    !nfnl_value(nfnl_find(p, n, CTA_ID), &f.id, sizeof(f.id)) ||
	    !nfnl_value(nfnl_find(p, n, CTA_STATUS), &status, sizeof(status)))
		return false;
	if (!f.zoned)
		f.zoned = u16_of(nfnl_find(p, n, CTA_ZONE), &f.zone);
	if (nfnl_value(nfnl_find(p, n, CTA_TIMEOUT), &f.left_s, sizeof(f.left_s)))
		f.left_s = ntohl(f.left_s);
	if (nfnl_value(nfnl_find(p, n, CTA_MARK), &f.mark, sizeof(f.mark)))
		f.mark = ntohl(f.mark);
	const uint8_t state = tcp_state_of(nfnl_find(p, n, CTA_PROTOINFO));
	f.finished = state == TCP_CONNTRACK_TIME_WAIT;
	f.reset = state == TCP_CONNTRACK_CLOSE;
	f.answered = ntohl(status) & IPS_SEEN_REPLY;
	f.stream = ntohl(status) & IPS_ASSURED;
	f.translated = ntohl(status) & IPS_DST_NAT;
	f.masqueraded = ntohl(status) & IPS_SRC_NAT;
	(void)u16_of(nfnl_in(nfnl_in(reply, CTA_TUPLE_PROTO), CTA_PROTO_DST_PORT), &f.outer_port); /* else zero */
	*out = f;
	return true;
}

void ct_take(void *arg, int type, const void *p, size_t n)
{
	struct ct_flow f;
	if (flow_of(type, p, n, &f) && f.translated)
		vec_push((struct ct_flows *)arg, f);
}

struct of_protocol {
	uint8_t protocol;
	struct ct_flows *out;
};

static void take_protocol(void *arg, int type, const void *p, size_t n)
{
	const struct of_protocol *want = arg;
	struct ct_flow f;
	if (flow_of(type, p, n, &f) && f.protocol == want->protocol)
		vec_push(want->out, f);
}

#define FILTER_PROTOCOL (1 << 3) /* CTA_FILTER_FLAG_CTA_PROTO_NUM, which the kernel's public headers lack */

static int dump_protocol(struct nfnl *l, bool six, uint8_t protocol, struct ct_flows *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET, NLM_F_DUMP);
	if (six)
		nfnl_six(h);
	struct nlattr *tuple = mnl_attr_nest_start(h, CTA_TUPLE_ORIG), *proto = mnl_attr_nest_start(h, CTA_TUPLE_PROTO);
	mnl_attr_put_u8(h, CTA_PROTO_NUM, protocol);
	mnl_attr_nest_end(h, proto);
	mnl_attr_nest_end(h, tuple);
	struct nlattr *filter = mnl_attr_nest_start(h, CTA_FILTER);
	mnl_attr_put_u32(h, CTA_FILTER_ORIG_FLAGS, FILTER_PROTOCOL);
	mnl_attr_nest_end(h, filter);
	return nfnl_talk(l, h, take_protocol, &(struct of_protocol){ protocol, out });
}

int ct_datagrams(struct nfnl *l, bool six, struct ct_flows *out)
{
	return dump_protocol(l, six, IPPROTO_UDP, out);
}

int ct_connections(struct nfnl *l, struct ct_flows *out)
{
	return dump_protocol(l, false, IPPROTO_TCP, out);
}

int ct_translated(struct nfnl *l, bool six, struct ct_flows *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET, NLM_F_DUMP);
	if (six)
		nfnl_six(h);
	/* Kernels without this filter send all entries. */
	mnl_attr_put_u32(h, CTA_STATUS, htonl(IPS_DST_NAT));
	mnl_attr_put_u32(h, CTA_STATUS_MASK, htonl(IPS_DST_NAT));
	return nfnl_talk(l, h, ct_take, out);
}

static void take_any(void *arg, int type, const void *p, size_t n)
{
	struct ct_flow f;
	if (flow_of(type, p, n, &f))
		vec_push((struct ct_flows *)arg, f);
}

int ct_sample(struct nfnl *l, struct ct_flows *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET, NLM_F_DUMP);
	nfnl_family(h, AF_UNSPEC);
	return nfnl_sample(h, take_any, out);
}

static void nothing(void *, int, const void *, size_t)
{
}

static void put_tuple(struct nlmsghdr *h, uint16_t type, const struct ct_flow *f)
{
	const bool six = !ip_addr_is_v4(&f->src);
	const size_t at = six ? 0 : 12;
	struct nlattr *tuple = mnl_attr_nest_start(h, type);
	struct nlattr *ip = mnl_attr_nest_start(h, CTA_TUPLE_IP);
	mnl_attr_put(h, six ? CTA_IP_V6_SRC : CTA_IP_V4_SRC, 16 - at, f->src.b + at);
	mnl_attr_put(h, six ? CTA_IP_V6_DST : CTA_IP_V4_DST, 16 - at, f->dst.b + at);
	mnl_attr_nest_end(h, ip);
	struct nlattr *proto = mnl_attr_nest_start(h, CTA_TUPLE_PROTO);
	mnl_attr_put_u8(h, CTA_PROTO_NUM, f->protocol);
	mnl_attr_put_u16(h, CTA_PROTO_SRC_PORT, htons(f->sport));
	mnl_attr_put_u16(h, CTA_PROTO_DST_PORT, htons(f->dport));
	mnl_attr_nest_end(h, proto);
	if (f->zone_of_tuple)
		mnl_attr_put_u16(h, CTA_TUPLE_ZONE, htons(f->zone));
	mnl_attr_nest_end(h, tuple);
}

/* Begins a request about one connection. */
static struct nlmsghdr *request_for(struct nfnl *l, void *buf, int type, const struct ct_flow *f)
{
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_CTNETLINK, type, NLM_F_ACK);
	if (!ip_addr_is_v4(&f->src))
		nfnl_six(h);
	put_tuple(h, CTA_TUPLE_ORIG, f);
	if (f->zoned && !f->zone_of_tuple)
		mnl_attr_put_u16(h, CTA_ZONE, htons(f->zone));
	return h;
}

static void take_one(void *arg, int type, const void *p, size_t n)
{
	(void)flow_of(type, p, n, arg); /* else it stays zero */
}

int ct_find(struct nfnl *l, const struct ct_flow *like, struct ct_flow *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	*out = (struct ct_flow){ 0 };
	int rc = nfnl_talk(l, request_for(l, buf, IPCTNL_MSG_CT_GET, like), take_one, out);
	return !rc && !out->protocol ? MESH_E_PROTOCOL : rc;
}

int ct_forget(struct nfnl *l, const struct ct_flow *f)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = request_for(l, buf, IPCTNL_MSG_CT_DELETE, f);
	mnl_attr_put_u32(h, CTA_ID, f->id);
	int rc = nfnl_talk(l, h, nothing, NULL);
	return rc == -ENOENT ? 0 : rc;
}

int ct_allow_reopen(struct nfnl *l, const struct ct_flow *f)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	const struct nf_ct_tcp_flags closed = { IP_CT_TCP_FLAG_CLOSE_INIT, IP_CT_TCP_FLAG_CLOSE_INIT };
	struct nlmsghdr *h = request_for(l, buf, IPCTNL_MSG_CT_NEW, f);
	struct nlattr *info = mnl_attr_nest_start(h, CTA_PROTOINFO), *tcp = mnl_attr_nest_start(h, CTA_PROTOINFO_TCP);
	mnl_attr_put(h, CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, sizeof(closed), &closed);
	mnl_attr_nest_end(h, tcp);
	mnl_attr_nest_end(h, info);
	int rc = nfnl_talk(l, h, nothing, NULL);
	return rc == -ENOENT ? 0 : rc;
}

int ct_await_answers(struct nfnl *l, const struct ct_flow *f, uint32_t seconds)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	const struct ct_flow back = { f->protocol, f->dst, f->src, f->dport, f->sport };
	const size_t at = ip_addr_is_v4(&f->src) ? 12 : 0;
	struct ct_flow apart = *f;
	apart.zoned = apart.zone_of_tuple = true;
	apart.zone = CT_ZONE_ANSWERS;
	struct nlmsghdr *h = request_for(l, buf, IPCTNL_MSG_CT_NEW, &apart);
	h->nlmsg_flags |= NLM_F_CREATE | NLM_F_EXCL;
	put_tuple(h, CTA_TUPLE_REPLY, &back);
	mnl_attr_put_u32(h, CTA_TIMEOUT, htonl(seconds));
	struct nlattr *nat = mnl_attr_nest_start(h, CTA_NAT_DST);
	mnl_attr_put(h, at ? CTA_NAT_V4_MINIP : CTA_NAT_V6_MINIP, 16 - at, f->answers.b + at);
	mnl_attr_nest_end(h, nat);
	return nfnl_talk(l, h, nothing, NULL);
}

#define ESTABLISHED_S (5 * 24 * 3600) /* the kernel's default; the next packet sets the machine's own */

/* Versions of Linux take different bits of the status for a new entry, so a second request sets them. */
int ct_establish(struct nfnl *l, const struct ct_flow *f)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	const struct nf_ct_tcp_flags liberal = { IP_CT_TCP_FLAG_BE_LIBERAL, IP_CT_TCP_FLAG_BE_LIBERAL };
	struct nlmsghdr *h = request_for(l, buf, IPCTNL_MSG_CT_NEW, f);
	h->nlmsg_flags |= NLM_F_CREATE;
	put_tuple(h, CTA_TUPLE_REPLY, &(struct ct_flow){ f->protocol, f->dst, f->src, f->dport, f->sport });
	mnl_attr_put_u32(h, CTA_TIMEOUT, htonl(ESTABLISHED_S));
	struct nlattr *info = mnl_attr_nest_start(h, CTA_PROTOINFO), *tcp = mnl_attr_nest_start(h, CTA_PROTOINFO_TCP);
	mnl_attr_put_u8(h, CTA_PROTOINFO_TCP_STATE, TCP_CONNTRACK_ESTABLISHED);
	mnl_attr_put(h, CTA_PROTOINFO_TCP_FLAGS_ORIGINAL, sizeof(liberal), &liberal);
	mnl_attr_put(h, CTA_PROTOINFO_TCP_FLAGS_REPLY, sizeof(liberal), &liberal);
	mnl_attr_nest_end(h, tcp);
	mnl_attr_nest_end(h, info);
	int rc = nfnl_talk(l, h, nothing, NULL);
	if (rc && rc != -EEXIST)
		return rc;

	h = request_for(l, buf, IPCTNL_MSG_CT_NEW, f);
	mnl_attr_put_u32(h, CTA_STATUS, htonl(IPS_CONFIRMED | IPS_SEEN_REPLY | IPS_ASSURED));
	rc = nfnl_talk(l, h, nothing, NULL);
	return rc == -ENOENT ? 0 : rc;
}

int ct_set_mark(struct nfnl *l, const struct ct_flow *f, uint32_t mark)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = request_for(l, buf, IPCTNL_MSG_CT_NEW, f);
	mnl_attr_put_u32(h, CTA_MARK, htonl(mark));
	int rc = nfnl_talk(l, h, nothing, NULL);
	return rc == -ENOENT ? 0 : rc;
}

static uint64_t number_at(const char *path)
{
	char text[32];
	return sysctl_get(path, text, sizeof(text)) ? 0 : strtoull(text, NULL, 10);
}

uint64_t ct_count(void)
{
	return number_at("net/netfilter/nf_conntrack_count");
}

uint64_t ct_count_max(void)
{
	return number_at("net/netfilter/nf_conntrack_max");
}

static void take_evicted(void *arg, int, const void *p, size_t n)
{
	*(uint64_t *)arg += nfnl_number(nfnl_find(p, n, CTA_STATS_EARLY_DROP));
}

uint64_t ct_evicted(struct nfnl *l)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_CTNETLINK, IPCTNL_MSG_CT_GET_STATS_CPU, NLM_F_DUMP);
	uint64_t sum = 0;
	return nfnl_talk(l, h, take_evicted, &sum) ? 0 : sum;
}
