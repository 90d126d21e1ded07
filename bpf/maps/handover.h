/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: lets the programs of two map layouts run together while userspace copies the old maps into the new ones. Every
 *       hook then runs NAME_handover, which can tail-call the old program. runtime.phase switches all hooks at once,
 *       and no packet meets maps that do not know its flow:
 *       PHASE_BEFORE   the old programs handle everything, in their maps
 *       PHASE_COPYING  new flows begin in the new maps; a packet of a flow that is not there goes to the old program
 *       PHASE_OWN      the new programs handle everything
 * Cost: none at other times: NAME runs then, for which config.handover is constant zero.
 */
#pragma once

#include "bpf/packet/packet.h"

static __always_inline __u32 phase(void)
{
	return config.handover ? *(volatile __u32 *)&runtime_of()->phase : PHASE_OWN;
}

/* May the old program know a flow that the new maps do not have? Not that of a SYN. */
static __always_inline bool may_be_older(const struct packet *p)
{
	return !(is_connection(p) && is_new(p)) && phase() == PHASE_COPYING;
}

/*
 * The same for packets to published ports and service addresses. False for UDP: the new program can begin such a flow again
 * from any of its datagrams, and one that began in the old maps now might have its answer before it is copied.
 */
static __always_inline bool may_be_older_connection(const struct packet *p)
{
	return is_connection(p) && may_be_older(p);
}

/* Returns the verdict rc, or leaves the packet to the program that was at this entry before. */
static __always_inline int or_before(ctx_t *ctx, int rc, enum abi_entry entry)
{
	if (rc != NOT_KNOWN)
		return rc;
	bpf_tail_call(ctx, &before, entry);
	return CTX_PASS;
}

#define MESH_PROGRAM(name, entry, path)                                                                                \
	SEC("tc")                                                                                                      \
	int name(struct __sk_buff *skb)                                                                                \
	{                                                                                                              \
		return path(skb);                                                                                      \
	}                                                                                                              \
	SEC("tc")                                                                                                      \
	int name##_handover(struct __sk_buff *skb)                                                                     \
	{                                                                                                              \
		__u32 now = phase();                                                                                   \
		if (now == PHASE_BEFORE || (now == PHASE_COPYING && keeps_to_before(skb)))                             \
			bpf_tail_call(skb, &before, entry);                                                            \
		return or_before(skb, path(skb), entry);                                                               \
	}
