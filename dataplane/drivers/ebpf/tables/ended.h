/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: deletes entries of "flows" whose connection has ended unseen, as after a timeout in the task. Nothing evicts
 *       them. Thread and errors: dataplane/drivers/ebpf/ebpf.h.
 */
#pragma once

#include "dataplane/drivers/ebpf/ebpf.h"
#include "dataplane/netlink/sockdiag.h"

/* Appends the TCP sockets of the task at an IPv4 address. False: its connections cannot be told from its sockets. */
typedef bool (*ebpf_sockets_fn)(void *arg, const struct ip_addr *task, struct sd_socks *out);

/* Call it every second. It asks for sockets only while half of the table is in use. now: of clock_mono_ns(). */
void ebpf_delete_ended(struct ebpf *e, int64_t now, ebpf_sockets_fn sockets, void *arg);
/* Are new connections refused to services that have used their reserve? */
bool ebpf_flows_full(const struct ebpf *e);
