/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the format of the map that outcomes.bpf.c fills and the daemon empties. The map ends with the daemon, so it is
 *       no part of ABI_LAYOUT.
 */
#pragma once

#include <linux/types.h>

#define ABI_HANDSHAKES_MAX 16384
#define ABI_HANDSHAKES_TASK_MAX 256 /* of one task and direction; further peers share an entry without an address */
#define ABI_PROXY_CLIENTS_NET 253   /* as PROXY_CLIENTS_NET */

enum abi_handshake_end {
	HANDSHAKE_ANSWERED,
	HANDSHAKE_REFUSED,
	HANDSHAKE_TIMED_OUT,
	HANDSHAKE_ABORTED,
	/* These count accepted connections, by what the task has sent on them. Their keys have no peer. */
	HANDSHAKE_SERVED,    /* The connection has ended after the task had sent data. */
	HANDSHAKE_ABANDONED, /* The client has sent data and closed its side, and the task has sent none. */
	HANDSHAKE_RELEASED,  /* Such a connection has ended, and the client has taken no data. */
	HANDSHAKE_CUT,  /* The task has closed it, or either side has reset it, when only the client had sent data. */
	HANDSHAKE_QUOTA /* the entry counts the other entries of its task and direction */
};
struct abi_handshake_key {
	__u64 netns;
	__be32 peer[4]; /* IPv4 is mapped */
	__u16 port;     /* of the called end, in host order */
	__u8 inbound;
	__u8 end; /* enum abi_handshake_end */
	__u32 pad;
};
struct abi_handshakes {
	__u64 count;
	__u64 last_ns; /* CLOCK_MONOTONIC */
};
static_assert(sizeof(struct abi_handshake_key) == 32 && sizeof(struct abi_handshakes) == 16, "the map's format");
