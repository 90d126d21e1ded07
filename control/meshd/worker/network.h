/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the data plane's shell on the main loop: opens it, forwards requests to its thread, and passes its reports on. */
#pragma once

#include "control/meshd/node/meshd.h"
#include "dataplane/report/asked.h"

/* It also opens the features' parts. */
struct network *network_new(struct meshd *m);
const struct node_env *network_env(const struct network *n);
/*
 * Opens the data plane: in a swarm, or when the first standalone container needs it. If the node's data path address
 * or port has changed, closes and reopens it; traffic goes on as over a restart of the daemon. A failure is logged and
 * shown in /info; tasks then fail to attach.
 */
void network_start(struct network *n);
/* Has the address changed that a router translates this node's public one to? Then network_start is due. */
bool network_source_changed(const struct network *n);
/* After leaving a swarm: keeps only the node's own networks, or nothing when no container uses them. */
void network_alone(struct network *n);
void network_free(struct network *n, void (*cb)(void *arg), void *arg);
/* Without a network: removes what an earlier daemon's has in the kernel. Blocks. */
[[nodiscard]] int network_purge(struct meshd *m, struct mesh_err *err);
/* As dp_asked_each. Without a data plane it visits nothing. */
void network_asked_each(struct network *n, const service_id *service, dp_asked_fn fn, void *arg);
/* Changes from the manager. Takes delta. */
void network_submit(struct network *n, struct dp_delta *delta);
/* As dp_set_leaderless, and for the features' parts. */
void network_leaderless(struct network *n, bool leaderless);
/* Changes of this node's own networks. Takes delta. */
void network_local(struct network *n, struct dp_delta *delta);
void network_attach(struct network *n, const struct md_task *t, int pid, int udp_fd, int tcp_fd);
void network_detach(struct network *n, const char *task);
void network_watch_listen(struct network *n, const char *task, const struct dp_port *ports, size_t count);
void network_watch_flows(struct network *n, const char *task);
void network_deliver(struct network *n, const char *task, bool reset);
void network_adopted(struct network *n);
/* Gives the addresses of the cluster to other nodes, for good. machine: it stops too, so its routes are withdrawn. */
void network_resign(struct network *n, bool machine);
#define NETWORK_MARK "mesh" /* prefix of our devices, tables and chains */
const char *network_driver(const struct network *n);
enum cause network_driver_cause(const struct network *n);
const char *network_driver_failure(const struct network *n);
/* Is the port published by a service, or open in a process of the host? Writes which into who. */
bool network_port_taken(const struct network *n, const struct md_port *p, char who[96]);
/* Fails while the data plane is not open. */
[[nodiscard]] int network_prober_open(const struct network *n, struct prober **out);
/* False: the data plane is not open. */
bool network_machine(const struct network *n, struct dp_machine *out);
/* As dp_fills_get; none without a data plane. */
void network_fills(const struct network *n, struct dp_fills *out);
/* Adds the host's addresses, subnets and listening ports, and the driver. */
void network_describe(struct network *n, struct md_node_description *d);
/* An event that matches the watcher's filter. With err set, e is NULL and no more events come. */
typedef void (*network_event_fn)(void *arg, const struct dp_event *e, const struct mesh_err *err);
/* Returns the watcher's number, for network_unwatch. Takes what f holds. fn is called from the loop. */
[[nodiscard]] int network_watch(struct network *n, struct dp_filter *f, network_event_fn fn, void *arg,
                                struct mesh_err *err);
void network_unwatch(struct network *n, int watcher);
struct node_outcomes;
struct node_lookups;
struct dp_recent_calls;
struct dp_given_addresses;
/* These are as their namesakes in dp.h, and find nothing without a data plane. */
void network_outcomes(struct network *n, struct node_outcomes *out);
void network_lookups(struct network *n, struct node_lookups *out);
void network_recent_calls(struct network *n, struct dp_recent_calls *out);
void network_given_addresses(struct network *n, const service_id *service, const char *name, uint16_t port,
                             struct dp_given_addresses *out);
void network_asked_names(struct network *n, const service_id *service, const struct ip_addr *addr,
                         struct str_list *out);
struct refusals_window;
/* As dp_refusals_get. False: no data plane runs. */
bool network_refusals(struct network *n, int64_t since, struct refusals_window *out);
/* False without a data plane. Clear out either way. */
bool network_stats(struct network *n, struct dp_stats *out);
