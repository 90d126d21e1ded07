/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: notes the last datagram of a UDP flow. The daemon deletes the entries of flows that have become idle. */
#pragma once

#include "bpf/maps/maps.h"

#define CLOCK_TICKS 64 /* 64 to 640 ms; reading the clock takes a fifth of a datagram's time */

static __always_inline void begin_datagrams(struct abi_flow *f)
{
	f->flags |= FLOW_SINGLE;
	f->tick = (__u16)bpf_jiffies64();
}

/* A single exchange keeps the time of its first datagram. */
static __always_inline void note_datagram(struct abi_flow *f)
{
	__u16 tick = (__u16)bpf_jiffies64();

	if ((__u16)(tick - f->tick) < CLOCK_TICKS)
		return;
	__u64 now = bpf_ktime_get_coarse_ns();

	f->tick = tick;
	if ((f->flags & FLOW_SINGLE) && now - f->seen_ns < ABI_UDP_EXCHANGE_NS)
		return;
	f->seen_ns = now;
	f->flags &= ~FLOW_SINGLE;
}

static __always_inline void note_datagram_of_task(struct abi_flow *f)
{
	if (!(f->flags & FLOW_ANSWERED))
		f->flags |= FLOW_ANSWERED;
	note_datagram(f);
}
