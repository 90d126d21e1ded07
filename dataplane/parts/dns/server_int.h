/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what server.c, which changes the state, shares with supervisor.c, whose thread brings it to the resolver. */
#pragma once

#include <pthread.h>

#include "dataplane/parts/dns/server.h"
#include "dataplane/parts/dns/upstream.h"

struct served {
	int udp, tcp;
	uint64_t serial, netns;
	pid_t pid;     /* as in dns_task */
	bool internal; /* as in dp_attach */
	bool peer;     /* as in dns_task */
	service_id service;
	struct dns_upstreams own;
	struct buf links; /* as in struct dns_order_task */
	struct VEC(network_id) networks;
};

/* A network namespace whose last task has gone, and the version with which it did. */
struct left_netns {
	uint64_t netns, version;
};

struct dns_server {
	/* These do not change while the thread runs. */
	struct dns_server_config config;
	pthread_t thread;
	int wake_fd, shared_fd;
	struct dns_shared *shared;
	uint64_t own_netns;
	char *dir; /* It is that of earlier.h. */

	pthread_mutex_t lock; /* for the rest. Nobody waits for the resolver while holding it */
	pthread_cond_t echoed;
	bool stop, leaves; /* With both, the thread ends and the resolver does not. */
	bool takes_over;
	struct dns_upstreams host;
	uint64_t version, echoed_version;
	bool echo_due;
	struct dns_table *table; /* may be NULL */
	struct dns_opener_forwards forwards;
	bool table_due;
	struct map zones;                /* network id -> struct dns_zone */
	struct map tasks;                /* id -> struct served */
	struct map zones_due, tasks_due; /* the keys that the resolver has to hear about */
	struct map past;                 /* ids of the tasks that have gone last */
	struct VEC(struct left_netns) left;
	struct map held, restricted; /* ids of services */
	struct map callers; /* The id of a service, or of a task without one, leads to its struct dns_upstreams. */
	dns_granter granter;
	void *granter_arg;
};

/* The thread; its argument is the server. */
void *dns_supervise(void *server);
/* Copies and checks the names that were not found. The caller has the lock. */
void dns_unknowns_of(struct dns_server *s, struct dns_unknowns *out);

/* Returns the id under which the task's lookups are counted. */
static inline const char *dns_caller_of(const struct served *t, const char *task)
{
	return ID_EMPTY(t->service) ? task : t->service.s;
}
/* These return the keys of tallies. The caller of the node's servers is "". */
uint64_t dns_caller_key(const char *caller);
uint64_t dns_server_key(const char *caller, const struct dns_upstream *u);
