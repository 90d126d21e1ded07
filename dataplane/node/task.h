/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a task that is attached to the data plane.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/dp.h"
#include "dataplane/sockets/port_proxy.h"
#include "dataplane/state/substitutes.h"
#include "dataplane/wire/wire.h"

#define NETS_MAX 64
#define PEER_RESOLVER "169.254.0.53" /* in the namespace of the VPN's gateway */

struct dp_tnet {
	network_id network; /* empty: local */
	uint32_t vni;
	bool internal, ingress, routed;
	struct wire_iface wire;
};

struct dp_task_lan {
	struct dp_attach_lan want;
	int parent; /* index of the link that it was made on; 0: it is missing */
};
struct dp_task_lans {
	struct dp_task_lan *v;
	size_t n;
	uint64_t detours; /* hash of the addresses that it reaches by its veth; 0: they are not set */
	int ns;           /* open while n is not 0: the interfaces are deleted after the task's last process */
};

/* The part "listeners" writes this. */
struct task_watch {
	struct VEC(struct dp_port) ports; /* as given to dp_watch_listen() */
	bool listen, flows;               /* what is watched */
	bool all_heard;                   /* it has listened on all its published ports */
	bool eager;                       /* clients or a warning depend on when it listens */
	int64_t poll_at, poll_every;
	int64_t watched_at, heard_at, flows_at; /* first watch, answer of a port, watch of flows */
	int64_t tell_at;                        /* of the next DP_FLOWS_OPEN */
	bool serves, late;                      /* as last reported, with listens and said */
	struct dp_listeners listens;
	char said[SILENT_MAX];
	uint64_t ingress_said; /* hash of the last DP_INGRESS_PORTS; 0: there was none */

	struct port_proxy proxy;
	int64_t proxy_since, proxy_at; /* first and next look at its listeners; 0: there is no next */
	int proxy_code;                /* of the last look */

	struct {
		int64_t began, look_at; /* look_at is 0 while nothing is awaited */
		bool reset;
	} delivery;
};

struct dp_task {
	enum dp_attach_kind kind;
	task_id id;
	service_id service; /* as in dp_attach */
	uint32_t number;    /* identifies it to the driver */
	pid_t pid;
	uint64_t netns; /* cookie of its namespace; 0: the kernel does not tell */
	int sd;         /* sock_diag of its namespace */
	bool router;    /* as in dp_endpoint */
	SCH_LIST(struct dp_tnet) nets;
	struct dp_task_lans lans;
	size_t way_out; /* index in nets of the one with the default route; nets.n = none */
	SCH_LIST(struct dp_host_publish) host_ports;
	bool publishes, shared, member; /* as in dp_attach */
	struct dp_egress egress;        /* as in dp_attach */

	uint16_t dns_udp_port, dns_tcp_port; /* of a peer: the resolver's sockets for it, at PEER_RESOLVER */

	struct task_watch watch;
	bool maybe_stuck;  /* the part "stuck" has to look at its sockets */
	bool check_policy; /* also whether its policy forbids them */
	bool shaped;       /* the queues of its interfaces are known to match bits_per_s */
	uint64_t bits_per_s[DP_DIRECTION_MAX];
};
/* These leave the kernel as it is. */
void task_free(struct dp_task *t);
void task_lans_fini(struct dp_task_lans *l);

static inline bool task_net_leads_out(const struct dp_tnet *n)
{
	return !n->internal && !n->ingress;
}

/* The interface that the node's own ports lead to; NULL: the task has none. */
static inline struct dp_tnet *task_port_net(const struct dp_task *t)
{
	return t->way_out < t->nets.n ? &t->nets.v[t->way_out] : t->nets.n ? t->nets.v : NULL;
}

/* Has one of them the default route? */
bool task_lans_lead_out(const struct dp_task_lans *l);
bool task_accepts(const struct dp_task *t, const struct sd_sock *s, uint16_t port);
/* Do packets to one of the task's addresses reach the socket? */
bool task_is_reached(const struct dp_task *t, const struct sd_sock *s);
