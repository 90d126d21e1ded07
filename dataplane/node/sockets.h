/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lists and closes the sockets of tasks.
 * Thread: the data plane's; blocks.
 */
#pragma once

#include <netinet/tcp.h>

#include "dataplane/netlink/conntrack.h"
#include "dataplane/node/node.h"

/* States in which a socket waits for its peer. Not CLOSE_WAIT: there the peer has closed. */
#define WAITING_STATES (1u << TCP_ESTABLISHED | 1u << TCP_SYN_SENT | 1u << TCP_FIN_WAIT1 | 1u << TCP_FIN_WAIT2)

/*
 * To list the connections of one namespace the kernel walks those of the whole machine, for milliseconds. Such dumps
 * get a third of this thread's time. May one begin now? After it, pass its start time to sockets_walked().
 */
bool sockets_may_walk(const struct node *node);
void sockets_walked(struct node *node, int64_t began);

/* why is for the log. Sets node->no_destroy on a kernel that cannot close sockets. */
void sockets_close(struct node *node, const struct dp_task *t, const struct sd_sock *s, const char *why);

/*
 * Finds the TCP socket of a task here that a conntrack entry belongs to. The sockets at an address are read once, when
 * first needed. On a kernel that cannot close sockets none is found.
 */
struct flow_sockets {
	struct map from; /* address -> sockets */
};
void sockets_close_flow(struct node *node, struct flow_sockets *s, const struct ct_flow *f);
void flow_sockets_fini(struct flow_sockets *s);
/* An ebpf_sockets_fn; arg is the node. */
bool sockets_of_address(void *arg, const struct ip_addr *task, struct sd_socks *out);
