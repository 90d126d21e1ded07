/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/stale.h"

#include <netlink/msg.h>

#include "base/os/log.h"

/* A checked entry cannot be evicted for half a minute, and the kernel's table has room for 1024. */
#define OTHERS_MAX 4

struct search {
	const int *ifindex;
	size_t n;
	struct kern_neighs found;
};

static int on_neighbour(struct nl_msg *m, void *arg)
{
	struct search *s = arg;
	struct nlattr *a[NDA_MAX + 1];
	if (nlmsg_parse(nlmsg_hdr(m), sizeof(struct ndmsg), a, NDA_MAX, NULL) < 0 || !a[NDA_DST])
		return NL_SKIP;
	const struct ndmsg *head = nlmsg_data(nlmsg_hdr(m));
	size_t len = head->ndm_family == AF_INET ? 4 : head->ndm_family == AF_INET6 ? 16 : 0;
	if (head->ndm_state != NUD_STALE || (head->ndm_flags & NTF_EXT_LEARNED) || !len ||
	    (size_t)nla_len(a[NDA_DST]) != len)
		return NL_SKIP;
	struct kern_neigh n = { .ifindex = head->ndm_ifindex, .ip.b = { [10] = 0xff, 0xff } };
	memcpy(n.ip.b + 16 - len, nla_data(a[NDA_DST]), len);
	for (size_t i = 0; i < s->n; i++)
		if (s->ifindex[i] == n.ifindex)
			vec_push(&s->found, n);
	return NL_OK;
}

/* NTF_USE treats the entry as if the stack had sent a packet to it. */
static void use(struct nl_sock *sk, const struct kern_neigh *n)
{
	int len = ip_addr_is_v4(&n->ip) ? 4 : 16;
	struct ndmsg head = { .ndm_family = len == 4 ? AF_INET : AF_INET6,
		              .ndm_ifindex = n->ifindex,
		              .ndm_state = NUD_STALE,
		              .ndm_flags = NTF_USE };
	struct nl_msg *m = nlmsg_alloc_simple(RTM_NEWNEIGH, 0);
	if (!m || nlmsg_append(m, &head, sizeof(head), NLMSG_ALIGNTO) < 0 ||
	    nla_put(m, NDA_DST, len, n->ip.b + 16 - len) < 0)
		abort();
	(void)nl_send_sync(sk, m); /* frees m; fails if the entry has gone meanwhile */
}

void stale_confirm(struct stale_watch *w, const int *ifindex, size_t n)
{
	struct ndmsg all = { .ndm_family = AF_UNSPEC };
	struct search s = { ifindex, n };
	struct nl_sock *sk = nl_socket_alloc();
	if (!sk)
		abort();
	int nle = nl_connect(sk, NETLINK_ROUTE);
	nle = nle < 0 ? nle : nl_socket_modify_cb(sk, NL_CB_VALID, NL_CB_CUSTOM, on_neighbour, &s);
	nle = nle < 0 ? nle : nl_send_simple(sk, RTM_GETNEIGH, NLM_F_DUMP, &all, sizeof(all));
	nle = nle < 0 ? nle : nl_recvmsgs_default(sk);
	if (nle < 0)
		log_debug("neighbours not read error=%s", nl_geterror(nle));
	for (size_t i = 0; i < s.found.len && nle >= 0; i++) {
		const struct kern_neigh *next = &s.found.data[(w->turn + i) % s.found.len];
		if (i < OTHERS_MAX || ip_addrs_have(&w->gateways, &next->ip))
			use(sk, next);
	}
	w->turn += OTHERS_MAX;
	vec_fini(&s.found);
	nl_socket_free(sk);
}

void stale_find_gateways(struct stale_watch *w, struct kern *k)
{
	struct kern_routes routes = { 0 };
	if (kern_routes(k, &routes) == 0) {
		w->gateways.len = 0;
		for (size_t i = 0; i < routes.len; i++)
			if (routes.data[i].has_via && !ip_addrs_have(&w->gateways, &routes.data[i].via))
				vec_push(&w->gateways, routes.data[i].via);
	}
	vec_fini(&routes);
}
