/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the real connections of doctor and why on the manager: which ones the nodes open (planner.h), and at which step
 *        a failed one ends (steps.c). Connections of different kinds share parts of their way, so those that succeed
 *        tell where the others end (docs/internals/diagnosis.md). Pure.
 * Owner: struct doctor_plan owns everything in it (doctor_plan_fini).
 */
#pragma once

#include "control/doctor/findings.h"
#include "control/doctor/orders.h"
#include "control/manager/store/store.h"

/* Of larger clusters, each run takes another part. */
#define DOCTOR_NODES_MAX 32
#define DOCTOR_PORTS_MAX 32
#define DOCTOR_CONTAINER_PORTS_MAX 8 /* of a node */
#define DOCTOR_ADDRESSES_MAX 8       /* of a node */
#define DOCTOR_NETWORKS_MAX 16
#define DOCTOR_CALLED_MAX                                                                                              \
	4 /* tasks that one task connects to, on one network; tasks whose program is tried, of one port */

enum doctor_kind : int {
	DOCTOR_PROGRAM,  /* inside a task, to its own address at the target of a published port */
	DOCTOR_OWN,      /* from a node to a published port at its own address */
	DOCTOR_OTHER,    /* from another node to that port, as a client */
	DOCTOR_TASKS,    /* from a task to a listener in another one */
	DOCTOR_VIP,      /* from a task to a virtual IP, with a listener in each task of its service */
	DOCTOR_LISTENER, /* such a listener */
	DOCTOR_INNER,    /* inside a task, to its own address at another port on which it has listened */
	DOCTOR_NAME,     /* a request to a node's proxy, which answers whether it has the route */
	DOCTOR_BACKEND,  /* from a node's proxy to the port of a route in a task */
	DOCTOR_EGRESS,   /* from a task with mesh.egress to the holder of its address, which returns the datagram */
	DOCTOR_KIND_MAX
};
/* A port, name or network, which some attempts try together. */
struct doctor_check {
	struct str_list services; /* ids of those that it is about */
	char *what;               /* "published port 8080/tcp" */
	const char *skipped;      /* why it has no attempts, or NULL */
	char *route;              /* of its orders, or NULL */
};
struct doctor_attempt {
	size_t check; /* index in the plan's checks */
	enum doctor_kind kind;
	struct doctor_order order;
	node_id from, to;
	size_t port; /* index in the plan's ports; of the first three kinds, and of listeners in its tasks */
	size_t listener, listeners; /* DOCTOR_TASKS, DOCTOR_VIP: index of the first that it needs, and how many */
	struct ip_addr source;      /* DOCTOR_OTHER: the client's address as the called node sees it; none: not known */
	char *what;                 /* "port 8080 of service web at 192.0.2.11" */
	bool closed;                /* within a task: its node has found that the program has closed this port */
	enum doctor_end end;        /* This field and the next ones are those of struct doctor_result. */
	char *error, *local;
};
struct doctor_port {
	bool standalone; /* of a container; nothing else is known then */
	bool door;       /* of the front door */
	uint32_t target;
	struct str_list nodes; /* ids of those with a task that serves it; some, if there are many */
};
struct doctor_dropped {
	node_id node;
	char *from, *to, *why;
};
struct doctor_plan {
	struct VEC(struct doctor_attempt) attempts; /* an order's number is its index */
	struct VEC(struct doctor_check) checks;
	struct VEC(struct doctor_port) ports;
	struct VEC(struct doctor_dropped) drops;
	struct str_list sleepers, guarded; /* names of services whose ports are left out, and why */
	bool ipv4_only;                    /* nodes have IPv6 addresses, and the ingress network has none */
	bool partial;                      /* one of the limits above has left something out */
};

/* turn chooses the part of a large cluster. out must be zeroed. */
void doctor_plan_make(const struct store *s, uint64_t turn, struct doctor_plan *out);
/* The same for the ports, names and networks of the services with these ids. */
void doctor_plan_services(const struct store *s, const struct str_list *ids, uint64_t turn, struct doctor_plan *out);
void doctor_plan_fini(struct doctor_plan *p);
/* Appends the arguments of the questions "connect" and "check", each for one node (control/rpc/ask.h). */
void doctor_plan_args(const struct doctor_plan *p, struct str_list *connect, struct str_list *check);
/* Takes in a node's record. Results of other nodes' orders are ignored. */
void doctor_plan_note(struct doctor_plan *p, const char *node, const struct doctor_news *news);
/* Adds to the findings of doctor_find, and removes the "ok" of nodes that get one. Arguments as there. */
void doctor_plan_find(const struct doctor_plan *p, const struct doctor_node *nodes, size_t n, uint32_t port,
                      struct findings *out);
/* The same without the counts. service: an id, or NULL for all connections. */
void doctor_plan_steps(const struct doctor_plan *p, const char *service, const struct doctor_node *nodes, size_t n,
                       uint32_t port, struct findings *out);
bool doctor_has_failed(const struct doctor_attempt *a);
