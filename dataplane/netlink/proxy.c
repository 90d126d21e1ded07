/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/proxy.h"

#include <errno.h>
#include <net/if.h>
#include <netlink/msg.h>
#include <stdio.h>

#include "dataplane/netlink/netns.h"

struct entry {
	int ifindex;
	struct ip_addr ip;
};
struct entries {
	uint8_t protocol;
	struct VEC(struct entry) all;
};

static int on_entry(struct nl_msg *m, void *arg)
{
	struct nla_policy policy[NDA_MAX + 1] = { [NDA_DST].minlen = 16, [NDA_PROTOCOL].type = NLA_U8 };
	struct nlattr *a[NDA_MAX + 1];
	struct entries *ours = arg;
	if (nlmsg_parse(nlmsg_hdr(m), sizeof(struct ndmsg), a, NDA_MAX, policy) < 0 || !a[NDA_DST] ||
	    !a[NDA_PROTOCOL] || nla_get_u8(a[NDA_PROTOCOL]) != ours->protocol)
		return NL_SKIP;
	struct entry e = { .ifindex = ((const struct ndmsg *)nlmsg_data(nlmsg_hdr(m)))->ndm_ifindex };
	memcpy(e.ip.b, nla_data(a[NDA_DST]), sizeof(e.ip.b));
	vec_push(&ours->all, e);
	return NL_OK;
}

static int change(struct nl_sock *sk, int type, uint8_t protocol, const struct entry *e)
{
	struct ndmsg head = { .ndm_family = AF_INET6, .ndm_ifindex = e->ifindex, .ndm_flags = NTF_PROXY };
	struct nl_msg *m = nlmsg_alloc_simple(type, type == RTM_NEWNEIGH ? NLM_F_CREATE : 0);
	if (!m || nlmsg_append(m, &head, sizeof(head), NLMSG_ALIGNTO) < 0 ||
	    nla_put(m, NDA_DST, sizeof(e->ip.b), e->ip.b) < 0 || nla_put_u8(m, NDA_PROTOCOL, protocol) < 0)
		abort();
	return nl_send_sync(sk, m); /* frees m */
}

/* 0 or more, or an error of libnl. */
static int reconcile(struct nl_sock *sk, int ifindex, uint8_t protocol, const struct ip_addrs *want)
{
	struct ndmsg ask = { .ndm_family = AF_INET6, .ndm_flags = NTF_PROXY };
	struct entries ours = { .protocol = protocol };
	struct ip_addrs kept = { 0 };
	int nle = nl_socket_modify_cb(sk, NL_CB_VALID, NL_CB_CUSTOM, on_entry, &ours);
	nle = nle < 0 ? nle : nl_send_simple(sk, RTM_GETNEIGH, NLM_F_DUMP, &ask, sizeof(ask));
	nle = nle < 0 ? nle : nl_recvmsgs_default(sk);
	for (size_t i = 0; i < ours.all.len && nle >= 0; i++) {
		const struct entry *e = &ours.all.data[i];
		if (e->ifindex == ifindex && ip_addrs_have(want, &e->ip))
			vec_push(&kept, e->ip);
		else
			nle = change(sk, RTM_DELNEIGH, protocol, e);
	}
	for (size_t i = 0; i < want->len && nle >= 0; i++)
		if (!ip_addrs_have(&kept, &want->data[i]))
			nle = change(sk, RTM_NEWNEIGH, protocol, &(struct entry){ ifindex, want->data[i] });
	vec_fini(&ours.all);
	vec_fini(&kept);
	return nle;
}

/* By default the kernel ignores the entries, and would wait up to 0.8 s with each answer. */
static int answer_at_once(int ifindex)
{
	char name[IF_NAMESIZE], path[64];
	if (!if_indextoname((unsigned)ifindex, name))
		return -errno;
	snprintf(path, sizeof(path), "net/ipv6/neigh/%s/proxy_delay", name);
	int rc = sysctl_set(path, "0");
	return rc ? rc : sysctl_set("net/ipv6/conf/all/proxy_ndp", "1");
}

int proxy_set(int ifindex, uint8_t protocol, const struct ip_addrs *want, struct mesh_err *err)
{
	int rc = want->len ? answer_at_once(ifindex) : 0;
	if (rc)
		return mesh_fail(err, rc, "sysctls proxy_ndp and proxy_delay");
	struct nl_sock *sk = nl_socket_alloc();
	if (!sk)
		abort();
	int nle = nl_connect(sk, NETLINK_ROUTE);
	nle = nle < 0 ? nle : reconcile(sk, ifindex, protocol, want);
	nl_socket_free(sk);
	return nle < 0 ? mesh_fail(err, MESH_E_RUNTIME, "IPv6 neighbour proxies: %s", nl_geterror(nle)) : 0;
}
