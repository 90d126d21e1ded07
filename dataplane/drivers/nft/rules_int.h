/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what the parts of rules.h share. Private to dataplane/drivers/nft.
 * Order: rules.c, which makes struct rules, calls the others; all call rules_put.c, and none calls rules.c.
 */
#pragma once

#include "dataplane/drivers/nft/rules.h"

/* An address of this host that stands for the node in the table. */
static inline const struct ip_addr *rules_own(const struct rules_in *in)
{
	return in->six || ip_addr_is_none(&in->source) ? &in->self : &in->source;
}

#define MARK_SELF 0x6dffffffu
/* The chains of rules_build with a hook. Every packet pays for a hook, so the first exists only while a port is searched. */
#define RULES_SEARCH "search"
#define RULES_UNTRACK "untrack"
#define RULES_FROM_HOST "from_host"
#define RULES_TO_PROXY "to_proxy"
#define RULES_FROM_PROXY "from_proxy"
#define RULES_ANSWER_MAC "02:50:00:00:00:01" /* of frames for a client of the receiving node */
/* On a SYN, and then its connection, whose source port a connection of the fast path may have. No node has this mark. */
#define RULES_MARK_NEW_PORT "0x7f000001"
#define SERVICE "%016llx"
/*
 * Stands for ::1 of another node: the kernel takes that from no other device than lo. Its 16-bit words sum to 1 as
 * well, so all checksums stay right.
 */
#define RULES_LOOPBACK6 "100::ff00"
/*
 * Key of a flow: client address and port, destination address and port; of a packet without IP options, and of the one
 * that an ICMP error quotes. Raw offsets, because nft 1.0.6 has nothing else for the quoted one, and both keys must
 * have the same type.
 */
#define RULES_FLOW "@nh,96,32 . @nh,160,16 . @nh,128,32 . @nh,176,16"
#define RULES_FLOW_ANSWERED "@nh,128,32 . @nh,176,16 . @nh,96,32 . @nh,160,16" /* the same key, of an answer */
#define RULES_FLOW_QUOTED "@nh,352,32 . @nh,400,16 . @nh,320,32 . @nh,384,16"
/* Only an INIT has the verification tag 0 (RFC 9260, 8.5.1). */
#define RULES_SCTP_INIT "@nh,192,32 0"

/* ---- rules_put.c ---- */

/* An address as text, for one call. */
struct rules_ip_text {
	char s[IP_ADDR_TEXT_MAX];
};
struct rules_ip_text rules_ip_text(const struct ip_addr *ip);
#define IP(x) (rules_ip_text(x).s)
struct rules_ip_text rules_mac_text(const uint8_t mac[6]);
#define MAC(x) (rules_mac_text(x).s)

/* Its last four bytes: they identify a task or a node in both protocols. */
uint32_t rules_v4(const struct ip_addr *ip);
/* The IPv4 address of the task or node that has ip. */
struct ip_addr rules_as_v4(const struct ip_addr *ip);
/* Is it an address for this table? */
static inline bool rules_has(const struct rules_in *in, const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) != in->six;
}
/* The mark of packets for this task. */
uint32_t rules_task_mark(const struct ip_addr *ip);

/* key: "set\nkey" as nft prints it. */
void rules_elem(struct rules *r, const char *data, const char *fmt, ...) MESH_PRINTF(3, 4);
/* Adds ip to r->takes if b serves, or to r->stopping. ip: what connections to b are translated to. */
void rules_takes(struct rules *r, const struct ebpf_backend *b, const struct ip_addr *ip);
/* Takes what body holds. */
void rules_chain(struct rules *r, const char *name, struct buf *body);
/* The same for a chain that changes under traffic: rules.h, "Change". */
void rules_switch(struct rules *r, const char *name, struct buf *body);
/* Adds the counter of packets that found no serving task of the service; returns its name. */
const char *rules_refused(struct rules *r, uint64_t service, char out[32]);

const struct item *rules_service(const struct rules_in *in, uint64_t key);

/*
 * rules_base.c: the part of the table that never changes; is all of it there (others may have removed rules); the
 * number of rules in a chain.
 */
void rules_base_text(const struct rules_in *in, struct buf *out);
bool rules_base_has_chain(const char *name);
bool rules_base_is_whole(bool six, const struct nft_found *found);
size_t rules_found_in(const struct nft_found *found, const char *chain);
/*
 * rules_six.c. rules_six_items: the items that have IPv6, with their IPv6 addresses. rules_six_text: appends text, which
 * is for table ip, as table ip6 has it.
 */
void rules_six_items(const struct rules_in *in, struct plan_table *out);
void rules_six_text(const char *text, struct buf *out);
/* rules_text.c: the elements of "standing". */
void rules_standing(struct rules *r, const struct rules_in *in);
/* rules_services.c: the chains of a virtual address, and of a service behind a published port. */
void rules_vip(struct rules *r, const struct rules_in *in, const struct item *vip);
void rules_asleep(struct rules *r, const struct rules_in *in); /* what leads packets to in->hold */
void rules_former(struct rules *r, const struct rules_in *in, const struct item *former);
void rules_published(struct rules *r, const struct rules_in *in, const struct item *svc);
/* Do tasks here get the new flows of this host, and none elsewhere? */
bool rules_serves_only_here(const struct rules_in *in, const struct item *svc);
/*
 * After rules_published(): the chain that passes packets of unknown connections to an address of the cluster on to
 * another node. Returns name; NULL: there is no other node to try.
 */
const char *rules_search(struct rules *r, const struct item *svc, char name[32]);

/* rules_proxied.c: appends the rules of a virtual address that lead to this node's proxy, and adds their chains. */
void rules_proxied(struct rules *r, const struct rules_in *in, const struct dp_proxied *p, struct buf *body);
/* Keeps those chains for the proxy's open connections, when no virtual address leads to it any more. */
void rules_keep_proxied(struct rules *r, const struct rules_in *in);

/* ---- rules_bans.c ---- */
void rules_bans_chain_text(const char *table, bool six, struct buf *out);
