/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: this node's front door. It keeps the door's state, has a proxy run while that has a route, and says which
 *       version of the leader's messages is in force (docs/internals/front-door.md).
 * Life: the proxy outlives door_close, and the next door_open adopts it. door_end and door_purge end it.
 * Loop: libuv. The callbacks may come from inside the calls.
 */
#pragma once

#include <uv.h>

#include "control/features/door/node/saved.h"
#include "dataplane/dp.h"
#include "dataplane/state/silence.h"

struct door_config {
	const char *run_dir, *shim;
	const char *haproxy; /* a path, or a name to look for */
};

struct door_ops {
	/* Connects the network namespace of pid to the ingress network. Answered by door_attached. */
	void (*attach)(void *arg, const struct door_place *at, pid_t pid);
	void (*detach)(void *arg, const struct door_place *at);
	/* The kernel has this version, and the proxy is not to be waited for any more. */
	void (*applied)(void *arg, uint64_t version);
	/* door_problem, door_fault or door_has_port has changed. */
	void (*changed)(void *arg);
	/* The name of the machine's process that listens on a TCP port; NULL: not known. */
	const char *(*listener)(void *arg, unsigned port);
	/* Takes a connection on which the proxy sends webhooks of pushes. */
	void (*webhook)(void *arg, int fd);
};

/* The texts of c are borrowed until door_close. No callback comes from inside this call. */
struct door *door_open(uv_loop_t *loop, const struct door_config *c, const struct door_ops *ops, void *arg);
void door_close(struct door *d);
/* Makes clients with kept connections connect again, without a failed request. */
void door_dismiss_clients(struct door *d);
/* The node is in no cluster: ends the proxy and removes its files. */
void door_end(struct door *d);
/* The same without a daemon. Blocks. */
void door_purge(const char *run_dir);

/* A whole message of the leader, before the data plane gets net. */
void door_follow(struct door *d, const struct dp_delta *net, const struct door_delta *changes);
/* The data plane has applied a version. */
void door_kernel_applied(struct door *d, uint64_t version);

/* A new data plane opens. It has to hear of the proxy before it removes the interfaces that nobody has. */
void door_network_opens(struct door *d);
/* False: the task is not the proxy. why: NULL, or what went wrong. */
bool door_attached(struct door *d, const char *task, const char *why);
void door_node_silent(struct door *d, const node_id *node, enum silence how);
void door_node_encrypts(struct door *d, bool encrypts);
/* The name of a link to clients that passes no packets, or NULL. */
void door_link_deaf(struct door *d, const char *link);

/* Is the proxy what listens there, or did when the port was seen? */
bool door_has_port(const struct door *d, const struct dp_host_port *p);
/* Why the proxy does not answer as it should, and what to do; NULL: it does, or no service has a route. */
const char *door_problem(const struct door *d);
/* door_proxy_major of this node's proxy. d may be NULL. */
unsigned door_haproxy_major(const struct door *d);
/* Why clients of names get no answer from this node; NULL: they do. */
const char *door_why_dead(const struct door *d);
/* The same verdict as dp_addresses_proxy_fault takes it. */
enum dp_fault door_fault(const struct door *d, bool *certain);
/* No proxy runs, and no manager has said whether one should, as after a boot. */
bool door_is_unknown(const struct door *d);
/* A process in the proxy's network namespace; 0: that is not on the ingress network. */
pid_t door_namespace(const struct door *d);
/* door_probe_route of this node's proxy. */
int door_ask_route(const struct door *d, const char *route);
/* Valid until the next message. Without a door it is empty. */
const struct door_state *door_state_get(const struct door *d);
