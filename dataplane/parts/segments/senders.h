/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: UDP that a task sends from the target of a published port leaves the node from the published port. Pure.
 * How:  table "ip <mark>_udp" (and ip6) masquerades such datagrams before the driver's own rules do. If both ports are
 *       the same, every task keeps its port while no other has it for the same peer. Otherwise the kernel must be given
 *       the port, and drops what cannot have it: so only one task of the node is a sender.
 */
#pragma once

#include "dataplane/netlink/conntrack.h"
#include "dataplane/netlink/reserve.h"

struct sender {
	struct ip_addr ip; /* of the interface by which the task leaves */
	struct ip_addr as; /* its address outside; none: masquerading chooses */
	uint16_t port, published;
	enum dp_backend_state state; /* it only ranks the candidates */
};
struct senders VEC(struct sender);

/* Leaves those candidates that are senders, sorted, with state zero. */
void senders_choose(struct senders *s);
/* Sets the published ports whose senders differ. False: there is none. */
bool senders_differ(const struct senders *a, const struct senders *b, struct port_set *out);
/*
 * Does a UDP flow in connection tracking keep a sender from one of these published ports? It is the sender's own with
 * another port, or another's with the sender's port, or it came to that port while nobody served it.
 */
bool senders_hindered_by(const struct senders *s, const struct port_set *ports, const struct ct_flow *f);
/* The content of the table for one protocol; nothing if that has no sender. */
void senders_text(const struct senders *s, const char *mark, bool six, struct buf *out);
