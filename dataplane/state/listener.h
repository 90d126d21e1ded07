/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    decides whether a listener of a machine and a published port of the same number want the same packets. Pure.
 * Address: that of a listener is one address, DP_ALL_IPV4 or a range. NULL or "" stands for all.
 */
#pragma once

#include "dataplane/state/state.h"

/* Writes the address of a listener whose socket is bound to ip. */
void listener_format(const struct ip_addr *ip, bool v6only, char out[IP_ADDR_TEXT_MAX]);
/*
 * addresses: the addresses and ranges of the published port; none stands for all.
 * own: the addresses and ranges that the listener's machine has besides loopback; NULL: it may have any.
 */
bool listener_meets(const char *listener, const struct str_list *addresses, const struct str_list *own);

/* So many consecutive published ports are a range, whose ports a program may open on demand, as FTP servers do. */
#define LISTENER_RANGE_MIN 5
/* Is element i of n ports in such a range? The elements have the members protocol and target. */
#define LISTENER_IN_RANGE(v, n, i)                                                                                     \
	({                                                                                                             \
		size_t from_ = (i), to_ = (i);                                                                         \
		while (from_ && to_ - from_ < LISTENER_RANGE_MIN && (v)[from_ - 1].protocol == (v)[i].protocol &&      \
		       (v)[from_ - 1].target + 1 == (v)[from_].target)                                                 \
			from_--;                                                                                       \
		while (to_ + 1 < (n) && to_ - from_ < LISTENER_RANGE_MIN &&                                            \
		       (v)[to_ + 1].protocol == (v)[i].protocol && (v)[to_ + 1].target == (v)[to_].target + 1)         \
			to_++;                                                                                         \
		to_ - from_ + 1 >= LISTENER_RANGE_MIN;                                                                 \
	})

#define READY_CHOSEN_PORTS 32768 /* from here on the kernel may have chosen a port */
/* Where mesh-proxy listens. IANA has not assigned this port. */
#define PORT_PROXY_PORT 12
