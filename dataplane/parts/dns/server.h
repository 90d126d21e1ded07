/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the daemon's side of the resolver (resolver/main.h). It keeps the zones and the tasks' sockets. A thread of its
 *         own starts the resolver, sends it what has changed, and opens its sockets to upstream resolvers.
 * Order:  a change is in force when its function returns: the resolver applies it before it answers a question that
 *         comes later. No function but dns_server_settle and dns_server_stop waits for the resolver.
 * Faults: a resolver that ends, hangs or breaks the rules of messages.h is replaced. Questions wait in the tasks' sockets.
 * Thread: one at a time, unless a function says otherwise.
 */
#pragma once

#include "dataplane/parts/dns/messages.h"

struct dns_server;

struct dns_server_config {
	const char *resolv_conf; /* has the machine's nameservers; it is read again when it changes */
	/* A task has asked for the name of a service that this wakes. It runs on the server's thread, and must not block. */
	void (*wake)(void *arg, const service_id *service);
	void *arg;
};
/* The program is that of confined_use(CONFINED_SHIM). Upstream sockets are in the network namespace of the caller. */
int dns_server_start(const struct dns_server_config *c, struct dns_server **out, struct mesh_err *err) MESH_MUST_CHECK;
/* The resolver has a second to answer the questions that it has read. */
void dns_server_stop(struct dns_server *s);

/* Takes the zone of a network; NULL: it has none any more. */
void dns_server_set_zone(struct dns_server *s, const char *network, struct dns_zone *zone);
/* Borrows a zone until it is replaced; NULL: there is none. */
const struct dns_zone *dns_server_zone(struct dns_server *s, const char *network);

struct dns_task {
	task_id id;
	service_id service;
	const struct str_list *nameservers; /* "10.1.1.1", "10.1.1.1#5353"; NULL or none: the machine's */
	const struct str_map *links; /* alias "db" means name "web" for this task alone; lower case; may be NULL */
	network_id networks[DNS_NETWORKS_MAX]; /* in the order of its interfaces; their zones may come later */
	size_t n_networks;
};
/* Serves a task, or changes one that is served. Takes both sockets; -1 keeps those that it has. */
void dns_server_set_task(struct dns_server *s, const struct dns_task *task, int udp, int tcp);
/* The resolver closes the task's sockets soon after. One that keeps them is replaced. */
void dns_server_del_task(struct dns_server *s, const char *task);
/* Waits until the resolver has closed them, but at most a second. */
void dns_server_settle(struct dns_server *s);

/* Takes the ids of the services whose answers with addresses wait for the granter. */
void dns_server_set_held(struct dns_server *s, struct map *services);
/*
 * The granter puts into force what the service may call of an answer, which leaves when it has returned true. It runs
 * on the server's thread. Until there is one, those answers wait.
 */
typedef bool (*dns_granter)(void *arg, const service_id *service, const struct dns_grant *answer);
void dns_server_set_granter(struct dns_server *s, dns_granter granter, void *arg);

/* Any thread. The times are those of clock_mono_ns. */
void dns_server_unknown(struct dns_server *s, struct dns_unknowns *out);
/* Any thread. */
uint64_t dns_server_count(const struct dns_server *s, enum dns_counter which);
/* The resolver may write to it at any time. Any thread. */
const struct dns_asked *dns_server_asked(const struct dns_server *s);
