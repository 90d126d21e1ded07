/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the interface of the two drivers, and the choice between them.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/dp.h"
#include "dataplane/plan/plan.h"

struct node;
struct dp_task;
struct dp_tnet;
struct sd_sock;

/* Gets packets to tasks and back. Every function runs on the data plane's thread, after the node's devices were made. */
struct driver {
	const char *name;
	int (*open)(struct node *node, struct mesh_err *err);
	void (*close)(struct node *node);   /* memory only; also when open failed */
	void (*destroy)(struct node *node); /* every trace, and close */
	void (*purge)(struct node *node);   /* without open: removes what an earlier run with this driver has left */
	int (*attach_vxlan)(struct node *node, struct mesh_err *err); /* after the device was made again */
	int (*attach_uplink)(struct node *node, int ifindex, struct mesh_err *err); /* nullable */
	void (*detach_uplink)(struct node *node, int ifindex);                      /* nullable */
	void (*rerouted)(struct node *node); /* nullable; routes, addresses or links may have changed */
	void (*poll)(struct node *node);     /* every second, for changes without notice */
	int (*attach_task)(struct node *node, const struct dp_task *t, const struct dp_tnet *n, struct mesh_err *err);
	void (*detach_task)(struct node *node, int ifindex); /* nullable; the device may be gone */
	void (*tunnel_mtu)(struct node *node, uint32_t mtu); /* nullable; the largest IP packet a tunnel takes */
	void (*hold)(struct node *node, int ifindex);        /* nullable; where packets to sleeping services go */
	int (*set)(struct node *node, const struct item *i, struct mesh_err *err);
	int (*flush)(struct node *node, struct mesh_err *err);        /* nullable; writes what set has queued */
	void (*del)(struct node *node, const struct item *i);         /* nullable */
	void (*refuse)(void *arg, const struct ip_addr *ip, bool on); /* nullable; as in gone_sink, with the node */
	/* NULL: set and del take effect at once, and masquerading is left to dataplane/nftables/nft.h. */
	int (*commit)(struct node *node, struct mesh_err *err);
	const char *(*keep)(struct node *node, bool ruleset); /* as in struct part */
	int (*ban)(struct node *node,
	           struct mesh_err *err); /* puts desired.bans into force; at every pass, after commit */
	void (*sweep)(struct node *node); /* removes what an earlier run left and nothing wants */
	/*
	 * Deletes the state of connections whose task is gone (peer_is_nobody): their next packet goes to another. NULL:
	 * del does.
	 */
	void (*forget)(struct node *node);
	/*
	 * Answers of tasks here to clients of an address of the cluster that went through the node from, go through the
	 * node to; NULL: this one. A client that only waits for data sends nothing that would tell the new way.
	 */
	void (*redirect)(struct node *node, const struct ip_addr *address, const struct ip_addr *from,
	                 const struct ip_addr *to);
	bool routes;          /* the host routes what tasks send, also within a network */
	bool policy;          /* it enforces the policies of services (dataplane/state/policy.h) */
	bool pins;            /* its programs and tables are pinned in pin_dir, and work without a daemon */
	bool in_sockets;      /* it chooses a service's task, or refuses, when a socket connects */
	bool segments;        /* it has its own tables for dataplane/parts/segments */
	bool shortcuts;       /* it can send bulk TCP past the tunnel */
	bool encrypts;        /* it can send the packets of a network through WireGuard */
	bool sees_handshakes; /* counts how they end and how long they take */
	/* Drops, events, tables. Called before backend_stats and refused. */
	void (*stats)(struct node *node, struct dp_stats *out);
	/* Appends its own tables and the kernel's conntrack; it is called once a second. */
	void (*fills)(struct node *node, struct dp_fills *out);
	bool (*backend_stats)(struct node *node, uint64_t service, const struct ip_addr *ip, struct dp_counters *out);
	uint64_t (*refused)(struct node *node, uint64_t service);
	/*
	 * Nullable. Is a connection of t to an address without an owner redirected to another task? One that was never
	 * answered (syn) is redirected now, if that is possible.
	 */
	bool (*detour)(struct node *node, const struct dp_task *t, uint32_t vni, const struct sd_sock *s, bool syn);
	/* Has a UDP session that t serves had a datagram in the last seconds? It walks a table. */
	bool (*has_session)(struct node *node, const struct dp_task *t, uint32_t within_s);
	/* NULL: this driver cannot show packets. */
	int (*watch)(struct node *node, unsigned watcher, const struct dp_filter *f, struct mesh_err *err);
	void (*unwatch)(struct node *node, unsigned watcher);
	/* Returns how many packets were lost since the last reading. */
	uint64_t (*watch_read)(struct node *node, void (*fn)(void *arg, const struct dp_packet *s), void *arg);
};
extern const struct driver driver_ebpf, driver_nft;

/* The driver for want ("auto", "ebpf", "nft"; NULL: auto) on a kernel that was probed for ebpf. */
struct driver_probed {
	int code;   /* 0: it has all */
	bool tried; /* the kernel has all, but the driver failed to start: code and why are of that */
	const char *why, *kernel;
	enum cause cause; /* of why, if it has one */
};
struct driver_choice {
	const struct driver *drv;
	char text[DP_DRIVER_TEXT]; /* for the node's status: which driver, why, what it cannot do */
	enum cause cause;          /* why it is not the ebpf driver */
};
[[nodiscard]] int driver_decide(const char *want, const struct driver_probed *probed, struct driver_choice *out,
                                struct mesh_err *err);

/* Probes the kernel for eBPF, unless the nft driver is configured, and sets node->driver. */
[[nodiscard]] int driver_choose(struct node *node, struct mesh_err *err);
/* Takes the nft driver if the other does not start and the configuration allows that. */
[[nodiscard]] int driver_open(struct node *node, struct mesh_err *err);
/* Removes the driver from the kernel, with the file system of the pins. */
void driver_destroy(struct node *node);
