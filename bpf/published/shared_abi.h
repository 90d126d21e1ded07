/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the daemon and the programs both know about uplinks with tc programs of others (bpf/published/shared.h). */
#pragma once

/* The upper half of abi_runtime.firewall has a bit for each such uplink. */
#define ABI_SHARED_BIT(ifindex) (0x10000U << (ifindex) % 16)
#define ABI_SHARED_BITS 0xffff0000U

/* The upper half of skb->priority, while a packet passes the other programs. */
#define ABI_SHARED_PRIORITY 0x6d660000U
