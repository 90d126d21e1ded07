/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the parts and drivers of the data plane know together: the desired state, the tasks, and this machine.
 * Thread: the data plane's. Others read only what is atomic, and what is set before DP_OPENED.
 */
#pragma once

#include <stdatomic.h>

#include "dataplane/drivers/driver.h"
#include "dataplane/netlink/nfnl.h"
#include "dataplane/netlink/reserve.h"
#include "dataplane/nftables/nft.h"
#include "dataplane/node/task.h"
#include "dataplane/plan/gone.h"

#define VNI_MAX 0xffffffu /* networks above are the node's own */

/* An attach that waits for its network to come with a delta. */
struct dp_waiting {
	struct dp_attach *attach;
	int64_t deadline; /* 0: none, because no network state has come yet */
};

struct node {
	struct dp_config config; /* owns what it points to */
	const char *mark;        /* config.name */
	int epfd, wakefd;        /* of the thread's loop */
	struct wire wire;
	struct nfnl *nfnl; /* reads and writes nftables */

	const struct driver *driver;
	void *driver_state;
	struct ebpf *ebpf; /* the tables of the ebpf driver; NULL with the other */
	char *pin_dir;
	char driver_text[DP_DRIVER_TEXT];
	enum cause driver_cause;
	char driver_failure[161];   /* This says why the ebpf driver did not start, if it was tried. */
	const char *driver_problem; /* static; NULL: there is none */

	struct desired desired;
	struct plan_table have;                   /* what the driver's tables hold */
	struct port_set published, published_tcp; /* open on this node */
	struct gone gone;
	struct map tasks; /* id -> struct dp_task */
	struct map down;  /* ids of tasks that ended here and that the manager still names */
	struct VEC(struct dp_waiting) waiting;

	uint64_t passes;
	bool dirty;         /* a pass is due */
	bool observe_again; /* another look at the machine is due */
	bool heard;         /* a manager has sent a state since the start */
	bool leaderless;    /* see dp_set_leaderless() */
	bool attach_done;   /* see dp_attach_done() */
	bool swept;         /* what an earlier run left in the driver's tables is gone */
	bool nft_stands;    /* the tables that masquerade are as they were written */

	int64_t walk_at; /* these three belong to sockets.h */
	bool no_destroy;
	uint64_t sockets_closed;

	/* One part writes each of these, and all may read them. */
	struct ip_addr underlay;    /* underlay: the address on a link at which tunnels end */
	struct ip_addr public_addr; /* underlay: what a router translates to that; else none */
	struct ip_addr self;       /* underlay: one of the two or a name (underlay.h), by which others know this node */
	int underlay_ifindex;      /* underlay */
	struct ebpf_network local; /* subnets: the network of tasks on no other */
	atomic_bool subnet_taken;  /* subnets: as in dp_machine */
	atomic_uint forwarding_lost;  /* forwarding: as in dp_machine */
	atomic_uint underlay_mtu;     /* tunnel: that of the narrowest route to a node */
	int vxlan_ifindex;            /* tunnel */
	bool encrypts;                /* wireguard: this node can */
	struct map pairs;             /* pairs: node id -> enum pair_step, of those that are not PAIR_CLEAR */
	struct map silent;            /* liveness: ids of nodes that do not answer probes */
	struct map proxied;           /* proxied: virtual IP -> struct dp_proxied */
	bool proxies6;                /* proxied: one of those has IPv6 */
	struct VEC(int) uplinks;      /* uplinks */
	struct nft_tasks leaving;     /* outside: as of the last pass */
	atomic_int leaves[2];         /* outside: as in dp_machine */
	struct own_ranges host_addrs; /* host */
	bool holds;                   /* sleep: the device for packets that wait exists */
	unsigned ruled;               /* firewall: enum fw_protocols, about whose clients the machine's rules decide */
	char foreign_rules[128];      /* firewall: where others have rules, with the nft driver; "": nowhere */
	bool fast;                    /* fastpath: the nft driver may skip hooks of netfilter */
	struct map unready; /* sleep: key of a service, in hex -> uint64_t, its packets that found no ready task */
	struct map ended;   /* listeners: ids of attached tasks whose program has ended */

	struct dp_host host; /* several parts write their members of it */
	struct dp_host *host_reported;
};

void node_init(struct node *node, const struct dp_config *c);
void node_fini(struct node *node);

void node_report(const struct node *node, struct dp_report *r);
void node_report_task(const struct node *node, enum dp_report_kind kind, const task_id *task, int code,
                      const char *text);
/* Reports DP_HOST if node->host has changed. */
void node_report_host(struct node *node);

/* Wakes the loop when fd is readable. */
[[nodiscard]] int node_watch_fd(const struct node *node, int fd);
/* Wakes the loop now. Any thread. */
void node_wake(const struct node *node);

/* Do nodes reach each other by IPv6? */
static inline bool node_is_underlay6(const struct node *node)
{
	return underlay_is_name(&node->self);
}

/* Does the cluster know this node by another address than it has? Other nodes refuse its packets then. */
bool node_has_moved(const struct node *node);
/* Is there an encrypted network, or a service on one that clients reach by any node? */
bool node_has_encrypted_network(const struct desired *s);
/* Does a network or a pair of nodes need WireGuard? */
bool node_needs_encryption(const struct node *node);
/* Does a task of the cluster reach the outside from one of the cluster's addresses? */
bool node_has_senders(const struct node *node);
/* Returns the interface of a task that has this host end, or NULL. */
const struct wire_iface *node_iface(const struct node *node, int ifindex);
/* After a restart: are there interfaces of tasks that have not been attached again? */
bool node_tasks_missing(struct node *node);
/* Makes the next pass look at the task's endpoints, which depend on node->down and node->ended. */
void node_touch_named(struct node *node, const task_id *task);
/* Deletes the table "<mark><suffix>", which a saved ruleset may have brought back. Returns whether it was there. */
bool node_discard_table(struct node *node, const char *family, const char *suffix);
/* Returns the service's entry of node.unready. Without create, that is NULL if it has none. */
uint64_t *node_unready_count(struct node *node, uint64_t service, bool create);
