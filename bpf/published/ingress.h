/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: published ports: from a client's packet to the task, and from the task's answer to the client. */
#pragma once

#include "bpf/overlay/policy.h"
#include "bpf/tunnel/encap.h"
#include "bpf/published/listeners.h"
#include "bpf/published/overlap.h"
#include "bpf/published/search.h"

/* What differs between the protocols: send_flow_on(), serve() and give_back(). */
#ifdef MESH_IPV6
#include "bpf/published/client6.h"
#else
#include "bpf/published/fragment.h"

static __always_inline int send_on(struct __sk_buff *skb, const struct packet *p, const struct target *t,
                                   const struct origin *o)
{
	int rc = address_to(skb, t, o);

	if (rc != DIALLED)
		return rc;
	if (p->first)
		fragment_note(skb, p, 0, t->node, published_vni(o->secret));
	return to_node(skb, t->node, published_vni(o->secret));
}

/*
 * Sends a packet to the node of t like send_on(), and checks the tunnel's MTU first. The sender of a larger packet gets
 * ICMP "fragmentation needed"; a larger packet of this host is fragmented.
 */
static __always_inline int send_flow_on(struct __sk_buff *skb, const struct packet *p, const struct target *t,
                                        const struct origin *o)
{
	__u32 mtu = (o->hops || o->egress) && must_fit(p) ? tunnel_mtu() : 0;

	if (mtu && o->secret)
		mtu -= ABI_SECRET_OVERHEAD;
	if (!mtu || !too_big(skb, p, mtu))
		return send_on(skb, p, t, o);
	if (!o->egress)
		return say_too_big(skb, p, mtu);
	return p->df && may_be_cut(skb) ? drop(DROP_MALFORMED) : send_on(skb, p, t, o);
}

/* Delivers a packet to task t of this node. k: key of its flow. */
static __always_inline int serve(struct __sk_buff *skb, const struct packet *p, const struct target *t,
                                 const struct origin *o, const struct abi_flow_key *k)
{
	struct rewrite r = { .saddr = k->peer, .daddr = t->ip, .sport = k->pport, .dport = k->tport, .hops = o->hops };

	if (rewrite(skb, p, &r))
		return drop(DROP_NAT);
	if (p->first) {
		(void)set_macs(skb, t->mac, 0);
		fragment_note(skb, p, t->ifindex, 0, 0);
	}
	return to_task(skb, t->ifindex, t->mac, o->egress);
}

/* Sends a translated answer to the client: from here if node is 0, else through that ingress node. */
static __always_inline int send_answer(struct __sk_buff *skb, __be32 saddr, __be32 daddr, __be32 node, const __u8 *smac,
                                       bool secret)
{
	if (!node)
		return to_client(skb, saddr, daddr);
	if (set_macs(skb, reply_mac, smac))
		return drop(DROP_MALFORMED);
	return to_node(skb, node, published_vni(secret));
}

/* Sends a task's answer on flow f to the client, translated back. */
static __always_inline int give_back(struct __sk_buff *skb, const struct packet *p, const struct abi_flow *f)
{
	__be32 node = f->flags & FLOW_DIRECT ? 0 : f->node;
	struct rewrite r = {
		.saddr = f->dst,
		.daddr = f->client,
		.sport = f->dport,
		.dport = f->cport,
		.hops = p->ttl > 1,
	};

	if (rewrite(skb, p, &r))
		return drop(DROP_NAT);
	if (p->first) {
		if (node)
			(void)set_macs(skb, reply_mac, p->smac);
		fragment_note(skb, p, 0, node, node ? published_vni(f->flags & FLOW_ENCRYPTED) : 0);
	}
	if (p->proto == IPPROTO_UDP && !f->node)
		note_listener(skb);
	return send_answer(skb, r.saddr, r.daddr, node, p->smac, f->flags & FLOW_ENCRYPTED);
}
#endif

/* Returns an enum takes. */
GLOBAL_SUBPROG int takes_of(const struct target *t, const struct origin *o)
{
	if (!t || !o)
		return TAKES_NONE;
	const struct abi_backend *b = backend_of(t->backend);

	if (!t->ifindex || !t->serving || !b || b->spare)
		return TAKES_NONE;
	const struct abi_node *sender = o->node ? node_of(o->node) : 0;

	return sender && (sender->flags & NODE_OTHER_TABLES) ? TAKES_ALL : TAKES_CHOSEN;
}

/* Does f go to another task, now that its own takes no new flows? A connection does if the task has refused it. */
GLOBAL_SUBPROG int is_leaving(const struct abi_flow *f, __u8 proto)
{
	if (!f)
		return false;
	if (proto == IPPROTO_UDP)
		return !abi_is_session(f) || !keeps_sessions(backend_of(f->backend));
	return f->state == FLOW_SYN && (f->flags & FLOW_REFUSED);
}

/*
 * Delivers a packet to t or to another backend: when t is draining or gone and the flow is new, or when t does not have
 * an old flow. DIALLED: t is now that other backend, on another node.
 */
GLOBAL_SUBPROG int serve_here(struct __sk_buff *skb, const struct packet *p, struct abi_service *s, struct target *t,
                              struct origin *o)
{
	if (!p || !t || !o)
		return TC_ACT_SHOT;
	const __be16 port = o->port;
	struct abi_flow_key k = {};
	struct abi_flow *f = 0;
	__u32 other;
	bool begins;

	if (t->ifindex) {
		key_of_target(&k, p, t, o, port);
		f = flow_find_first(&k, p);
		if (!f && hide_client(p, t, o))
			f = flow_find(&k, p, t, o, port);
		if (f && !t->serving && is_leaving(f, p->proto))
			f = 0;
	}
	if (!f && may_be_older_connection(p))
		return NOT_KNOWN;
	if (!f && s && (!t->ifindex || !t->serving || p->proto == IPPROTO_UDP || !is_new(p))) {
		other = other_than(t, s, p, o, port, takes_of(t, o));
		if (other && target_of_backend(t, other)) {
			event(SECOND_CHANCE);
			o->mac_flags |= MAC_HOP;
			if (t->node)
				return DIALLED;
			f = flow_find(&k, p, t, o, port);
		}
	}
	if (!t->ifindex)
		return drop(DROP_NOT_LOCAL);
	begins = !f || (f->state == FLOW_CLOSED && is_new(p));
	if (begins && !takes_client(p, t, o, port)) {
		note_refused_client(p, t->ifindex, port);
		return drop(DROP_ALLOW_FROM);
	}
	if (f) {
		if (f->node != o->node)
			f->node = o->node;
		/* The service has been encrypted since: its ingress nodes take no other answers. */
		if (o->secret && !(f->flags & FLOW_ENCRYPTED))
			(void)flow_mark(f, FLOW_ENCRYPTED);
		flow_state(skb, f, p, &k);
		/* Fragments from another node keep the address that task_of_fragment() finds. */
		if (f->answered_by && !(p->first && o->node))
			follow_answer(t, f);
	} else if (flow_begin(&k, p, t, o, s ? s->flags : 0)) {
		return drop(DROP_FLOW_FULL);
	}
	add_stats(skb, p, t->backend, false, begins);
	return serve(skb, p, t, o, &k);
}

static __always_inline int serve_or_pass_on(struct __sk_buff *skb, const struct packet *p, struct abi_service *s,
                                            __be16 port, struct target *t, struct origin *o)
{
	o->secret = s && (s->flags & SERVICE_ENCRYPTED);
	o->port = port;
	int rc = t->node ? DIALLED : serve_here(skb, p, s, t, o);

	return rc == DIALLED ? send_flow_on(skb, p, t, o) : rc;
}

/* With IPv6, the stack has no room for the variables of dial() beside those of serve_here(). */
SUBPROG int call_dial(struct __sk_buff *skb, struct packet *p, const struct abi_published *port, const struct origin *o,
                      struct dialled *d)
{
	return dial(skb, p, *port, o, d);
}

static __always_inline int take_in(struct __sk_buff *skb, struct packet *p, struct abi_published port, struct origin *o)
{
	struct choice c = {};
	struct dialled d = { .c = &c };
	int rc = IS_IPV6 ? call_dial(skb, p, &port, o, &d) : dial(skb, p, port, o, &d);

	if (rc != DIALLED)
		return rc;
	if (d.s)
		take_choice(d.s, p, &c);
	event(INGRESS);
	return serve_or_pass_on(skb, p, d.s, port.target, &d.t, o);
}

/*
 * Network cards may sort a client's fragments into different queues, so a later one can come before the first. Finds the task that the frame names, and the address that it sees in place of the client, else 0.
 */
static __always_inline bool task_of_fragment(const struct packet *p, const struct arrival *a, struct target *t,
                                             __be32 *mask)
{
	struct origin o = { .mac_flags = p->smac[1] & MAC_MASQ };
	struct abi_endpoint *ep;
	struct abi_backend *b;
	struct abi_service *s;

	__builtin_memcpy(&t->ip, p->dmac + 2, 4);
	ep = endpoint_of(a->vni, t->ip);
	b = ep && ep->ifindex ? backend_of(ep->backend) : 0;
	s = b ? service_of(b->service) : 0;
	if (!s || ((s->flags & SERVICE_ENCRYPTED) && !a->secret))
		return false;
	t->ifindex = ep->ifindex;
	copy_mac(t->mac, ep->mac);
	(void)hide_client(p, t, &o);
	*mask = 0;
	if (is_hidden_outsider(p, &o))
		*mask = bpf_htonl(ABI_HIDDEN_CLIENT);
	else if (is_masked(&o))
		__builtin_memcpy(mask, p->smac + 2, 4);
	return true;
}

/* A client's packet to a published port, from its ingress node. The destination MAC names the task. */
static __always_inline int from_ingress(struct __sk_buff *skb, struct packet *p, const struct arrival *a)
{
	struct origin o = { .mac_flags = p->smac[1] & (MAC_HOP | MAC_MASQ) };
	struct abi_published port = {};
	struct abi_service *s;
	struct abi_endpoint *ep;
	struct target t = {};

	__builtin_memcpy(&o.node, p->smac + 2, 4);
	__builtin_memcpy(&t.ip, p->dmac + 2, 4);
	/* The caller has checked a->node. */
	if (o.node != a->node && !is_node(o.node))
		return drop(DROP_UNKNOWN_NODE);
	if (o.node == config.self.w[3])
		o.node = 0;
	ep = endpoint_of(a->vni, t.ip);
	if (ep && ep->ifindex)
		target_of_endpoint(&t, ep, t.ip);
	if (has_ports(p))
		port = port_tunnelled(p, t.backend);
	if (!is_published(port) || port.kind != PORT_MESH)
		return drop(DROP_NO_PORT);
	s = service_of(port.service);
	if (is_secret(port, s) && !a->secret)
		return drop(DROP_CLEAR);
	return serve_or_pass_on(skb, p, s, port.target, &t, &o);
}

/*
 * Lowers the acknowledgement number of a refusal by one, so that the client ignores it (RFC 9293, 3.10.7.3) and repeats
 * its SYN: Linux after two ticks, others after a second.
 */
static __noinline int ask_again(struct __sk_buff *skb, const struct packet *p)
{
	struct tcphdr *tcp = data_of(skb) + L4_OFF(p);
	__be32 old, low;

	if ((void *)(tcp + 1) > end_of(skb))
		return -1;
	old = tcp->ack_seq;
	low = bpf_htonl(bpf_ntohl(old) - 1);
	tcp->ack_seq = low;
	event(ASK_AGAIN);
	return bpf_l4_csum_replace(skb, L4_OFF(p) + offsetof(struct tcphdr, check), old, low, sizeof(low));
}

enum refusal { REFUSAL_TELL, REFUSAL_ASK_AGAIN, REFUSAL_HOLD };

/*
 * A task that served this port before and now refuses a SYN has probably just died. Its client is made to retry: by
 * then another backend has the slot. A port that never answered refuses at once.
 */
static __always_inline enum refusal refusal_of(struct abi_flow *f, const struct packet *p)
{
	struct abi_backend *b;

	if (p->proto != IPPROTO_TCP || f->state != FLOW_SYN)
		return REFUSAL_TELL;
	if (!(p->tcp & TCP_RST)) /* it is alive */
		f->flags &= ~FLOW_REFUSED;
	if (!(p->tcp & TCP_RST) || (f->flags & FLOW_HELD))
		return REFUSAL_TELL;
	b = backend_of(f->backend);
	if (!b || !(b->heard & heard_bit(p->sport)))
		return REFUSAL_TELL;
	if ((f->flags & FLOW_ASKED) || !(p->tcp & TCP_ACK)) {
		f->flags |= FLOW_HELD;
		return REFUSAL_HOLD;
	}
	f->flags |= FLOW_ASKED;
	return REFUSAL_ASK_AGAIN;
}

/* Handles a task's answer on flow f. */
static __always_inline int answer(struct __sk_buff *skb, const struct packet *p, struct abi_flow *f)
{
	switch (refusal_of(f, p)) {
	case REFUSAL_HOLD:
		return drop(DROP_REFUSAL);
	case REFUSAL_ASK_AGAIN:
		if (ask_again(skb, p))
			return drop(DROP_NAT);
		break;
	case REFUSAL_TELL:
		flow_state(skb, f, p, NULL);
	}
	add_stats(skb, p, f->backend, true, false);
	return give_back(skb, p, f);
}
