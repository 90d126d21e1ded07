/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the network policy: who may begin a connection with a task of this node, and with whom the task may. So both
 *       nodes of a connection ask: that of the called task about mesh.allow.from, that of the calling one about
 *       mesh.allow.to.
 * Cost: a task without a policy has .ruled zero, and nothing else is read. Else a TCP connection is looked up once, at
 *       its SYN, and twice if only a rule for its port may let it in.
 */
#pragma once

#include "bpf/observe/refusals.h"
#include "bpf/outside/grants.h"
#include "bpf/published/dial.h"

enum { ECHO6_REQUEST = 128 };

/* Does a rule of own name net, for this port of the called task or for all? */
static __always_inline bool has_rule(const struct abi_who *own, enum abi_rule_kind kind, __be16 port,
                                     struct abi_addr net)
{
	struct abi_rule_key k = { .prefix = 224, .own = *own, .kind = kind, .net = net };

	if (bpf_map_lookup_elem(&rules, &k))
		return true;
	k.port = port;
	return port && bpf_map_lookup_elem(&rules, &k);
}

static __attribute__((noinline, unused)) bool is_named(const struct abi_who *own, enum abi_rule_kind kind, __be16 port,
                                                       const struct abi_addr *net)
{
	return has_rule(own, kind, port, *net);
}

/* Beside enum abi_policy: what the functions below have to know of a packet that passes the task of own. */
enum policy_check {
	CHECK_OUT = 0x100, /* it leaves the task */
	CHECK_IPV6 = 0x200,
	CHECK_ANSWER = 0x400 /* the receiver began */
};

/* May the packet's sender begin to talk to this port of the receiver? */
static __attribute__((noinline, unused)) bool may_begin(const struct abi_who *own, const struct abi_who *peer,
                                                        __u32 how, __be16 port)
{
	bool out = how & CHECK_OUT;

	if (!(how & (out ? POLICY_TO : POLICY_FROM | POLICY_CLOSED)))
		return true;
	return has_rule(own, out ? RULE_TO_WHO : RULE_FROM_WHO, port,
	                (struct abi_addr){ .w = { peer->w[0], peer->w[1] } });
}

static __always_inline bool is_same(const struct abi_who *a, const struct abi_who *b)
{
	return a->w[0] == b->w[0] && a->w[1] == b->w[1];
}

static __always_inline struct abi_flow_key talk_key(const struct packet *p, __u32 how)
{
	bool out = how & CHECK_OUT;

	return (struct abi_flow_key){
		.task = out ? p->saddr : p->daddr,
		.peer = out ? p->daddr : p->saddr,
		.tport = out ? p->sport : p->dport,
		.pport = out ? p->dport : p->sport,
		.proto = p->proto,
		.v6 = (how & CHECK_IPV6) != 0,
	};
}

/*
 * Protocols other than TCP have no first packet, so "talks" has who began. TALK_ALLOWED: by the rules of now.
 * TALK_ANSWER: the packet's receiver began, when there were other rules.
 */
enum talk { TALK_NEW, TALK_ALLOWED, TALK_ANSWER };
static __attribute__((noinline, unused)) int talk_of(const struct packet *p, const struct abi_who *own,
                                                     const struct abi_who *peer, __u32 how)
{
	struct abi_flow_key k = talk_key(p, how);
	struct abi_talk *t = lru_get(talks, &k);
	struct abi_runtime *rt = runtime_of();
	__u32 now = seen_now();

	if (!t || !is_same(&t->own, own) || !is_same(&t->peer, peer) || now - t->seen > ABI_TALK_SEEN)
		return TALK_NEW;
	if (t->rules != rt->rules)
		return t->out == !(how & CHECK_OUT) ? TALK_ANSWER : TALK_NEW;
	if (t->seen != now)
		t->seen = now;
	return TALK_ALLOWED;
}

static __attribute__((noinline, unused)) bool remember_talk(const struct packet *p, const struct abi_who *own,
                                                            const struct abi_who *peer, __u32 how)
{
	struct abi_flow_key k = talk_key(p, how);
	struct abi_runtime *rt = runtime_of();
	struct abi_talk v = { .own = *own, .peer = *peer, .seen = seen_now() };

	v.rules = rt->rules;
	v.out = !(how & CHECK_OUT) == !!(how & CHECK_ANSWER);
	return share_put(talks, TABLE_TALKS, &k, &v, use_of_task(k.task)) == 0;
}

static __always_inline bool may_talk(const struct packet *p, const struct abi_who *own, const struct abi_who *peer,
                                     __u32 how)
{
	int t = talk_of(p, own, peer, how);

	if (t == TALK_ALLOWED)
		return true;
	if (t == TALK_ANSWER && may_begin(own, peer, how ^ CHECK_OUT, p->sport))
		how |= CHECK_ANSWER;
	else if (!may_begin(own, peer, how, p->dport))
		return false;
	return remember_talk(p, own, peer, how);
}

/* May it open a TCP connection? The next fragment may have the flags that a first one seems to have. */
static __always_inline bool may_be_syn(const struct packet *p)
{
	return is_new(p) || p->first;
}

/* IPv6: behind this header may be anything. */
static __always_inline bool is_extension(__u8 proto)
{
	return proto == IPPROTO_HOPOPTS || proto == IPPROTO_ROUTING || proto == IPPROTO_FRAGMENT ||
	       proto == IPPROTO_DSTOPTS || proto == IPPROTO_AH;
}

/* Does an ICMP packet ask for something? */
static __always_inline bool is_question(struct __sk_buff *skb, const struct packet *p)
{
	__u8 type = 0;

	(void)bpf_skb_load_bytes(skb, L4_OFF(p), &type, sizeof(type));
	return type == (p->proto == IPPROTO_ICMP ? ICMP_ECHO_REQUEST : ECHO6_REQUEST);
}

/*
 * May this packet pass the task of own, whose peer is a task of its network? 0, or the reason to drop it. Later
 * fragments may: they are worth nothing without the first.
 */
GLOBAL_SUBPROG int policy_check(struct __sk_buff *skb, const struct packet *p, const struct abi_who *own,
                                const struct abi_who *peer, __u32 how)
{
	if (!p || !own || !peer)
		return DROP_MALFORMED;
	bool ok;

	if (p->fragment)
		return 0;
	if (p->proto == IPPROTO_TCP)
		ok = !may_be_syn(p) || may_begin(own, peer, how, p->dport);
	else if ((how & CHECK_IPV6) && is_extension(p->proto))
		ok = may_begin(own, peer, how, 0);
	else if (p->proto == (how & CHECK_IPV6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP))
		ok = !is_question(skb, p) || may_begin(own, peer, how, 0);
	else
		ok = may_talk(p, own, peer, how);
	if (ok)
		return 0;

	if (how & CHECK_OUT) {
		note_refusal(skb, service_of_who(own), service_of_who(peer), DROP_ALLOW_TO);
		return DROP_ALLOW_TO;
	}
	int reason = how & POLICY_FROM ? DROP_ALLOW_FROM : DROP_DEFAULT_DENY;

	note_refusal(skb, service_of_who(peer), service_of_who(own), reason);
	return reason;
}

/* May the task send this packet, which answers no client, to an address outside its networks? */
GLOBAL_SUBPROG int may_leave(struct __sk_buff *skb, const struct packet *p, const struct abi_iface *i)
{
	if (!p || !i)
		return false;
	struct abi_addr to = addr4(p->daddr);

	if (p->fragment || (p->proto == IPPROTO_TCP && !may_be_syn(p)) ||
	    (p->proto == IPPROTO_ICMP && !is_question(skb, p)))
		return true;
	return is_named(&i->who, RULE_TO_ADDR, p->dport, &to) ||
	       (!is_special4(p->daddr) && is_granted(&i->grantee, p->dport, &to));
}

/*
 * May the client of a new flow connect to task t of this node, at its own port? Clients without an address that the task
 * could answer count as their node.
 */
GLOBAL_SUBPROG int takes_client(const struct packet *p, const struct target *t, const struct origin *o, __be16 port)
{
	if (!p || !t || !o)
		return false;
	struct abi_runtime *rt = runtime_of();
	__u32 ifindex = t->ifindex;
	struct abi_addr client;
	struct abi_iface *i;

	if (!rt->rules)
		return true;
	i = bpf_map_lookup_elem(&ifaces, &ifindex);
	if (!i || !(i->ruled & POLICY_FROM))
		return true;
	if (o->mac_flags & MAC_MASQ)
		client = addr4(o->node ? o->node : config.self.w[3]);
	else
		source_of(p, &client);
	return is_named(&i->who, RULE_FROM_ADDR, port, &client);
}
