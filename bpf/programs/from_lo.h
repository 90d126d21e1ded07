/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hook: egress of lo: the host's own connections to its addresses and to 127.0.0.0/8. A task cannot answer a loopback
 *       address, so such clients get this node's address as source. The stack's ICMP errors about answers pass here, too.
 */
#pragma once

#include "bpf/programs/inbound.h"

static __always_inline int from_lo_path(struct __sk_buff *skb)
{
	if (is_from_others(skb))
		return from_others(skb);
	return to_inbound(skb, ENTRY_LO, NULL);
}

MESH_PROGRAM(from_lo, ENTRY_LO, from_lo_path)
