/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: packets to a service that sleeps go to the daemon. It holds them until a task serves, and then sends them again
 *       from where they came (dataplane/plan/hold.h).
 */
#pragma once

#include "bpf/balance/lb.h"

/* Sleeps the service, and can this packet wake it, or prove that its client is there? */
static __always_inline bool may_hold(const struct abi_service *s, const struct packet *p)
{
	return s && (s->flags & SERVICE_SLEEPS) && !s->cur && !p->fragment && !p->first &&
	       (is_new(p) || (p->tcp & TCP_RST));
}

/* An XDP program leaves the packet to the tc program behind it. */
TC_GLOBAL_SUBPROG int hold(ctx_t *ctx, const struct packet *p)
{
	if (!p)
		return CTX_DROP;
#ifdef MESH_XDP
	(void)ctx, (void)p;
	return CTX_PASS;
#else
	struct abi_runtime *rt = runtime_of();
	half_mac to[3] = { bpf_htons(ABI_HOLD_MAC) };
	__u32 in = bpf_htonl(p->in);

	if (!rt->hold_ifindex)
		return drop(DROP_NO_BACKEND);
	__builtin_memcpy(to + 1, &in, sizeof(in));
	if (set_macs(ctx, to, 0))
		return drop(DROP_MALFORMED);
	event(HELD);
	trace_out(ctx, VERDICT_HELD, rt->hold_ifindex);
	return (int)bpf_redirect(rt->hold_ifindex, 0);
#endif
}
