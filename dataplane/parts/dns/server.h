/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the daemon's side of the resolver (resolver/main.h). It keeps the zones and the tasks' sockets. A thread of its
 *         own starts the resolver and its opener (opener/main.h), and sends them what has changed.
 * Order:  a change is in force when its function returns: the resolver applies it before it answers a question that
 *         comes later. No function but dns_server_settle waits for the resolver.
 * Faults: a resolver that ends, hangs or breaks the rules of messages.h is replaced. Questions wait in the tasks' sockets.
 * Life:   after dns_server_take_over both outlive the daemon, until their tasks end or the next daemon takes over.
 * Thread: one at a time, unless a function says otherwise.
 */
#pragma once

#include "dataplane/parts/dns/table.h"

struct dns_server;

struct dns_server_config {
	const char *resolv_conf; /* has the machine's nameservers; it is read again when it changes */
	/* A task has asked for the name of a service that this wakes. It runs on the server's thread, and must not block. */
	void (*wake)(void *arg, const service_id *service);
	void *arg;
	const char *run_dir; /* The next daemon finds the processes by this directory. It may be NULL. */
};
/* The program is that of confined_use(CONFINED_SHIM). Upstream sockets are in the network namespace of the caller. */
[[nodiscard]] int dns_server_start(const struct dns_server_config *c, struct dns_server **out, struct mesh_err *err);
/* All tasks have been set, so the resolver of an earlier daemon can end. Until then both answer. */
void dns_server_take_over(struct dns_server *s);
/* Ends the resolver too. */
void dns_server_stop(struct dns_server *s);
/* Lets the resolver go on for the tasks that have a process, if it has taken over. */
void dns_server_leave(struct dns_server *s);

/* Takes the zone of a network; NULL: it has none any more. */
void dns_server_set_zone(struct dns_server *s, const char *network, struct dns_zone *zone);
/* Borrows a zone until it is replaced; NULL: there is none. */
const struct dns_zone *dns_server_zone(struct dns_server *s, const char *network);
/* Copies the cluster's records and forwarded domains; NULL: there are none. The caller is in the node's namespace. */
void dns_server_set_table(struct dns_server *s, const struct dp_dns *dns);

struct dns_task {
	task_id id;
	service_id service;
	const struct str_list *nameservers; /* "10.1.1.1", "10.1.1.1#5353"; NULL or none: the machine's */
	const struct str_map *links; /* alias "db" means name "web" for this task alone; lower case; may be NULL */
	network_id networks[DNS_NETWORKS_MAX]; /* in the order of its interfaces; their zones may come later */
	size_t n_networks;
	const struct str_list *options; /* "timeout:1"; may be NULL */
	bool internal;                  /* as in dp_attach */
	pid_t pid;                      /* This process keeps the sockets for the next daemon. It is 0 if none does. */
	bool peer; /* It is a peer of the VPN, whose outside names are forwarded even if all its networks are internal. */
};
/* Serves a task, or changes one that is served. Takes both sockets; -1 keeps those that it has. */
void dns_server_set_task(struct dns_server *s, const struct dns_task *task, int udp, int tcp);
/* The resolver closes the task's sockets soon after. One that keeps them is replaced. */
void dns_server_del_task(struct dns_server *s, const char *task);
/* Waits until the resolver has closed them, but at most a second. */
void dns_server_settle(struct dns_server *s);

/* Takes the ids of the services whose answers with addresses wait for the granter, and of those whose calls a policy limits. */
void dns_server_set_rules(struct dns_server *s, struct map *held, struct map *restricted);
/*
 * The granter puts into force what the service may call of an answer, which leaves when it has returned true. It runs
 * on the server's thread. Until there is one, those answers wait, at most until DNS_RESTART_NS after the start. It gets the
 * answers that have left without it too, age_s later.
 */
typedef bool (*dns_granter)(void *arg, const service_id *service, const struct dns_grant *answer, uint32_t age_s);
void dns_server_set_granter(struct dns_server *s, dns_granter granter, void *arg);

/* Any thread. The times are those of clock_mono_ns. */
void dns_server_unknown(struct dns_server *s, struct dns_unknowns *out);
/* Any thread. */
void dns_server_lookups(struct dns_server *s, struct node_lookups *out);
/* Any thread. */
uint64_t dns_server_count(const struct dns_server *s, enum dns_counter which);
/* The resolver may write to it at any time. Any thread. */
const struct dns_asked *dns_server_asked(const struct dns_server *s);
