/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   has nftables trace some packets through the rules of other programs (docs/internals/diagnosis.md).
 * Probes: the tracer's own packets have the source port TRACER_PORT. None of them leaves the machine.
 * Owner:  the tables <mark>_trace<number>. They belong to a socket, so the kernel removes them even after a crash, and
 *         nobody else can.
 * Thread: one at a time. Opening and closing block for some milliseconds.
 */
#pragma once

#include <sys/types.h>

#include "base/core/schema.h"
#include "dataplane/parts/firewall/traced.h"

#define TRACER_PORT 8 /* IANA has not assigned it */

struct tracer;
struct tracer_config {
	const char *mark;             /* borrowed until tracer_close */
	const char *device;           /* of the tunnels; may be NULL */
	struct ip_addr self;          /* its address */
	uint16_t tunnel_port;         /* probes, handshakes and hellos of the tunnels are traced; 0: none */
	struct str_list peers, ports; /* SYNs from and to these addresses, to these ports, are traced */
};

/* *out is NULL if no other program has a table. */
[[nodiscard]] int tracer_open(const struct tracer_config *c, struct tracer **out, struct mesh_err *err);
/* Moves the drops to out, unless that is NULL. */
void tracer_close(struct tracer *t, struct traced_drops *out);
/* Reads the events so far. */
void tracer_read(struct tracer *t);

/* Sends a SYN to port 443 and a datagram to port 53 on their way out, from a task of dp_machine.leaves. */
void tracer_probe_out(const struct tracer *t, pid_t task, bool six);
/* Lets the SYN of an IPv4 client arrive by the device. */
void tracer_probe_in(const struct tracer *t, uint16_t port);
bool tracer_is_probe_in(const struct traced_packet *p);
