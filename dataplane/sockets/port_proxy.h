/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   IPv6 clients of a program that listens on IPv4 only. Rules in the task's network namespace give them to a
 *         process mesh-proxy there (docs/internals/ipv6.md).
 * Life:   the rules stay with the namespace, and the process with the task. A daemon that starts finds the process by
 *         its listening socket.
 * Thread: the data plane's. A change blocks for some milliseconds.
 */
#pragma once

#include "dataplane/state/listener.h"
#include "dataplane/netlink/sockdiag.h"

struct dp_ports VEC(struct dp_port);

struct port_proxy_task {
	const char *program;    /* path of mesh-shim */
	const char *table;      /* name of its nftables table */
	pid_t pid;              /* of its shim */
	struct ip_addr ip, ip6; /* of the interface that published ports lead to */
	struct ip_addrs all6;   /* of all its interfaces */
};

/* What is in force for one task. All zero: unknown, as after a start. */
struct port_proxy {
	bool known;
	struct dp_ports ports; /* only protocol and target are set */
};

/* Makes mesh-proxy serve the ports that need it, and no others. */
[[nodiscard]] int port_proxy_apply(struct port_proxy *have, const struct port_proxy_task *t,
                                   const struct dp_ports *published, const struct sd_socks *listening,
                                   struct mesh_err *err);
