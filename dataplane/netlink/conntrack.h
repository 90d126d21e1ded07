/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  translated TCP and UDP connections as connection tracking knows them. A dump walks all connections.
 * Owner, thread, errors: dataplane/netlink/nfnl.h.
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/netlink/nfnl.h"
#include "dataplane/state/state.h"

#define CT_UNKNOWN UINT32_MAX
struct ct_flow {
	uint8_t protocol; /* IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP */
	struct ip_addr src, dst;
	uint16_t sport, dport;        /* as it began */
	struct ip_addr answers;       /* who answers: the task behind dst */
	uint32_t id;                  /* as the kernel wrote it */
	uint32_t left_s;              /* until it expires; CT_UNKNOWN: offloaded, its packets are not seen */
	bool answered, stream;        /* packets came both ways; and still did after two seconds */
	bool translated, masqueraded; /* its destination was changed; its source */
	bool finished, reset;         /* of TCP: both ends have closed it; one has reset it */
	uint16_t outer_port;          /* the source port that dst sees */
	uint32_t mark;
	uint16_t zone;
	bool zoned, zone_of_tuple;
};
struct ct_flows VEC(struct ct_flow);

/* Appends those whose destination was translated: of IPv4, or of IPv6. */
[[nodiscard]] int ct_translated(struct nfnl *l, bool six, struct ct_flows *out);
/* The one that a packet with like's protocol, addresses and ports belongs to, in either direction. -ENOENT: none. */
[[nodiscard]] int ct_find(struct nfnl *l, const struct ct_flow *like, struct ct_flow *out);
/* Appends a random sample, of IPv4 and IPv6. */
[[nodiscard]] int ct_sample(struct nfnl *l, struct ct_flows *out);
/* Appends all of UDP. */
[[nodiscard]] int ct_datagrams(struct nfnl *l, bool six, struct ct_flows *out);
/* Appends all of TCP over IPv4. */
[[nodiscard]] int ct_connections(struct nfnl *l, struct ct_flows *out);
/* Makes a TCP connection count as established, also if conntrack has seen none of its packets. */
[[nodiscard]] int ct_establish(struct nfnl *l, const struct ct_flow *f);
/* Its next packet begins a new connection. One that is gone is fine. */
[[nodiscard]] int ct_forget(struct nfnl *l, const struct ct_flow *f);
/* Once this TCP connection has ended, a SYN replaces it, whoever has reset it. One that is gone is fine. */
[[nodiscard]] int ct_allow_reopen(struct nfnl *l, const struct ct_flow *f);
/*
 * After ct_forget() of a flow whose destination address alone was translated: its answers are still translated. Its
 * client's packets do not find the entry, which has their direction in this zone.
 */
#define CT_ZONE_ANSWERS 0x6d61
[[nodiscard]] int ct_await_answers(struct nfnl *l, const struct ct_flow *f, uint32_t seconds);
/* One that is gone is fine. */
[[nodiscard]] int ct_set_mark(struct nfnl *l, const struct ct_flow *f, uint32_t mark);

/* The nfnl_fn of a dump; arg: struct ct_flows. */
void ct_take(void *arg, int type, const void *p, size_t n);

/* The entries of this network namespace, and how many the kernel takes. Both are 0 without conntrack. Any thread. */
uint64_t ct_count(void);
uint64_t ct_count_max(void);
/* The entries that the kernel has evicted to make room. */
uint64_t ct_evicted(struct nfnl *l);
