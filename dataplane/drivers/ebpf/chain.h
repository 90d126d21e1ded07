/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   our place among the tc programs of an uplink. The kernel runs tcx programs, then filters, until one gives
 *         another verdict than "next". So ours has to be the first (docs/internals/filtering.md).
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/netlink/filters.h"
#include "dataplane/report/chain.h"

struct ebpf;

/* From linux/bpf.h 6.6; our headers may be older than our kernel. */
#define TCX_INGRESS ((enum bpf_attach_type)46)
#define TCX_EGRESS ((enum bpf_attach_type)47)
enum { TCX_BEFORE = 1 << 3 };

enum { FILTER_HANDLE = 0x6d65, FILTER_PRIORITY = 0x6d65 };

bool chain_is_ours(const struct tc_filter *f);

/* Has our packets pass the other programs of these uplinks, a set of ABI_SHARED_BIT. Call ebpf_set_firewall() first. */
void ebpf_set_shared(struct ebpf *e, uint32_t links);

/* Puts our program before all others, or back if it is gone. It stays attached meanwhile, and on failure. -errno. */
[[nodiscard]] int ebpf_go_first(struct ebpf *e, unsigned ifindex);
